//! The data structures of the state: the store, its indexes, views and persisted items.

pub(super) mod deadline_queue;
pub(super) mod dirty;
pub(super) mod families;
pub(super) mod index;
pub(super) mod items;
pub(super) mod recent;
pub(super) mod removed;
pub(super) mod store;
pub(super) mod usage;
pub(super) mod view;
