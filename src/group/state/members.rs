//! The members of a metric name: the groups that have it, in chunks that are rendered and cached together.

use std::cmp;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use super::Groups;
use crate::group::chunked::{Chunk, Chunked, Entry, Hint};
use crate::group::model::{Group, GroupFamily, GroupingKey, Slot, decode_kind};
use crate::group::render_cache::RenderCache;
use crate::pb::client::MetricType;

/// The weight of a part of a chunk: the bytes of its packed values, about 12 per sample line. A part is
/// the unit of rendering and compression: smaller parts mean less work after a change, larger ones
/// compress better.
const PART_WEIGHT: u16 = 24 * 12;
/// The average weight of a chunk.
pub(super) const CHUNK_WEIGHT: u16 = 2 * PART_WEIGHT;
/// The average number of groups in a chunk or a part, at least: most repetition is between groups.
const MEMBERS_MIN: u16 = 8;
/// The bytes of packed values from which one group's family is a chunk of its own.
const OWN_CHUNK_BYTES: usize = 16 << 10;

/// The weight of one group's family. It is 0 only if the family has no series.
pub(crate) fn weight(values: &[u8]) -> u16 {
    match u16::try_from(values.len()) {
        Ok(bytes) if values.len() < OWN_CHUNK_BYTES => bytes.min(CHUNK_WEIGHT / MEMBERS_MIN),
        _ => CHUNK_WEIGHT,
    }
}

/// Whether an entry with this hash and weight starts a chunk. The probability is proportional to the
/// weight, so chunks average [`CHUNK_WEIGHT`] whatever the size of their entries.
pub(super) fn opens_chunk(mark: u32, weight: u64) -> bool {
    u64::from(mark % u32::from(CHUNK_WEIGHT)) < weight
}

/// Splits the members of a chunk into parts of equal length. The lengths of chunks vary widely, and a
/// change is most likely to hit a long one.
pub(crate) fn parts(members: &[FamilyMember]) -> impl Iterator<Item = &[FamilyMember]> {
    let weights = members.iter().map(|it| usize::from(it.weight().min(PART_WEIGHT / MEMBERS_MIN)));
    let count = (weights.sum::<usize>() + usize::from(PART_WEIGHT / 2)) / usize::from(PART_WEIGHT);
    members.chunks(members.len().div_ceil(count.max(1)).max(1))
}

/// The group of a family that is added to the index. It need not be in its slot.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Owner<'g> {
    pub(crate) key: &'g Arc<GroupingKey>,
    pub(crate) slot: Slot,
    /// The hash of the key that decides chunk boundaries.
    pub(crate) mark: u32,
}

impl Owner<'_> {
    pub(crate) fn of(group: &Group) -> Owner<'_> {
        Owner { key: &group.key, slot: group.slot, mark: group.mark }
    }

    /// Compares a member with this group. `key_of` returns the key of another member's group.
    #[inline]
    pub(crate) fn order<'k>(
        self,
        key_of: impl Fn(Slot) -> Option<&'k GroupingKey>,
    ) -> impl Fn(&FamilyMember) -> cmp::Ordering {
        move |member| {
            if member.slot == self.slot {
                return cmp::Ordering::Equal;
            }
            key_of(member.slot).expect("a member's group is stored").cmp(self.key)
        }
    }
}

/// One group that has a metric name. Members are sorted by grouping key, which only their groups have.
#[derive(Debug)]
pub(crate) struct FamilyMember {
    pub(crate) slot: Slot,
    /// Where the family was last found among those of the group.
    pub(super) position: AtomicU16,
    /// The weight, the type and two flags. They are packed because a deletion may copy all members.
    pub(super) bits: u16,
}

impl FamilyMember {
    const KIND: u16 = 1 << 11;
    const OPENS_CHUNK: u16 = 1 << 14;
    const NEEDS_ESCAPING: u16 = 1 << 15;

    pub(super) fn new(family: &GroupFamily, Owner { key, slot, mark }: Owner<'_>) -> FamilyMember {
        let weight = weight(family.content.values());
        let bits = weight
            + Self::KIND * family.kind() as u16
            + Self::OPENS_CHUNK * u16::from(opens_chunk(mark, weight.into()))
            + Self::NEEDS_ESCAPING * u16::from(family.needs_escaping(key));
        FamilyMember { slot, position: AtomicU16::new(0), bits }
    }

    pub(crate) fn weight(&self) -> u16 {
        self.bits % Self::KIND
    }

    pub(crate) fn kind(&self) -> MetricType {
        decode_kind((self.bits % Self::OPENS_CHUNK / Self::KIND).into()).unwrap_or_default()
    }

    /// Whether a metric or label name is outside the legacy character set.
    pub(crate) fn needs_escaping(&self) -> bool {
        self.bits & Self::NEEDS_ESCAPING != 0
    }

    /// The member's group and its family, given its name and the groups of the same state.
    #[inline]
    pub(crate) fn family<'g>(
        &self,
        name: &str,
        groups: &'g Groups,
    ) -> Option<(&'g Group, &'g GroupFamily)> {
        let group = groups.at(self.slot)?;
        let guess = self.position.load(Ordering::Relaxed) as usize;
        let position = group.position(name.as_bytes(), guess)?;
        if position != guess {
            self.position.store(u16::try_from(position).unwrap_or(0), Ordering::Relaxed);
        }
        Some((group, group.families.get(position)?))
    }
}

impl Clone for FamilyMember {
    fn clone(&self) -> Self {
        let position = AtomicU16::new(self.position.load(Ordering::Relaxed));
        FamilyMember { position, ..*self }
    }
}

impl Entry for FamilyMember {
    type Cache = RenderCache;

    fn opens_chunk(&self) -> bool {
        self.bits & Self::OPENS_CHUNK != 0
    }

    fn fills_chunk(&self) -> bool {
        self.weight() == CHUNK_WEIGHT
    }
}

/// The groups that have a metric name. Many names have only one, and a list would double their memory.
#[derive(Debug, Clone)]
pub(crate) enum Members {
    /// It is too small for a cache of its own.
    One(FamilyMember),
    List(Chunked<FamilyMember>),
}

impl Members {
    pub(crate) fn len(&self) -> usize {
        match self {
            Members::One(_) => 1,
            Members::List(list) => list.len(),
        }
    }

    /// None unless there is a list, which a large family always has.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &Chunk<FamilyMember>> {
        let list = if let Members::List(list) = self { Some(list) } else { None };
        list.into_iter().flat_map(Chunked::chunks)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &FamilyMember> {
        let one = if let Members::One(one) = self { Some(one) } else { None };
        one.into_iter().chain(self.chunks().flat_map(Chunk::entries))
    }

    /// Returns the member that it replaces.
    pub(super) fn insert(
        &mut self,
        member: FamilyMember,
        hint: &mut Hint,
        order: impl Fn(&FamilyMember) -> cmp::Ordering,
    ) -> Option<FamilyMember> {
        match self {
            Members::One(one) if one.slot == member.slot && !member.fills_chunk() => {
                Some(std::mem::replace(one, member))
            }
            _ => self.list_mut().insert_near(member, hint, order),
        }
    }

    /// Adds sorted members that are new, and whose groups are in `groups`.
    pub(super) fn extend(&mut self, members: Vec<FamilyMember>, groups: &Groups) {
        let list = self.list_mut();
        let order = |member: &FamilyMember| {
            let group = groups.at(member.slot).expect("a member's group is stored");
            Owner::of(group).order(|slot| groups.key_at(slot))
        };
        if members.first().zip(list.last()).is_none_or(|(first, last)| order(first)(last).is_lt()) {
            return list.append(members);
        }
        for member in members {
            let order = order(&member);
            list.insert_near(member, &mut Hint::default(), order);
        }
    }

    /// The members as a list, which they stay.
    pub(super) fn list_mut(&mut self) -> &mut Chunked<FamilyMember> {
        match self {
            Members::List(list) => list,
            Members::One(one) => {
                *self = Members::List(Chunked::from_sorted([one.clone()]));
                self.list_mut()
            }
        }
    }
}
