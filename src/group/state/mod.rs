//! The data structures of the state: the store, its indexes, views and persisted items.

mod deadline_queue;
mod dirty;
mod families;
mod group_items;
mod groups;
mod index;
mod items;
mod portable;
mod recent;
mod removed;
mod restrict;
mod shapes;
mod store;
mod subset;
mod usage;
mod view;
mod writers;

pub(crate) use deadline_queue::DeadlineQueue;
pub use dirty::Dirty;
pub(crate) use dirty::DirtyKeys;
pub(crate) use families::{Families, FamilyEntry, FamilyMember, parts, weight};
pub(crate) use group_items::{GroupItem, LoadedFamilies};
pub(crate) use groups::Groups;
pub(crate) use index::SeriesIndex;
pub use items::Item;
pub(crate) use items::{DecodedItem, FamilyItem, LoadedMeta, Totals, decode_item};
pub(crate) use portable::decode_snapshot_item;
pub(crate) use recent::{DedupWindow, RecentEntry, Remembered, Stamp};
pub(crate) use removed::{EntryReport, Removal, RemovalCause};
pub use removed::{RemovedGroups, RemovedKeys};
pub(crate) use shapes::Shapes;
pub use store::GroupStore;
pub(crate) use subset::Subset;
pub use usage::JobUsage;
pub use view::View;
pub(crate) use writers::{Idle, WriterQueue};
