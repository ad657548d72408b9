//! Finds the baselines of an addition's writers, and records how they move.

use super::series::Effects;
use crate::group::change::{Addition, Source};
use crate::group::combine::{self, CombineError};
use crate::group::model::{Baseline, BatchFormat, Group, RemarkKind, Writer, WriterId};
use crate::time::clock::UnixNanos;

const RETRIED: &str =
    "repeats a push that was not counted in full, and only set baselines; later increases count";
const IS_LISTED: &str = "the stream was found, and each writer has its moves";

/// A writer of the addition, as its group knows it.
#[derive(Clone, Copy)]
pub(super) struct Known<'s> {
    pub(super) started: UnixNanos,
    pub(super) stored: Option<&'s Writer>,
    pub(super) may_be_forgotten: bool,
    /// The number of its baselines, with those that the addition has added so far.
    baselines: u64,
    /// A metric that repeats its baseline, if the writer [has a gap](Writer::has_gap).
    repeated: Option<&'s [u8]>,
}

/// One series of one writer.
#[derive(Clone, Copy)]
pub(super) struct Stream<'s> {
    pub(super) writer: Known<'s>,
    /// The position of that writer in the addition.
    position: usize,
    pub(super) id: u64,
    own: Option<&'s Baseline>,
    /// A baseline under the writer's identity of format 5, and the position of that identity.
    inherited: Option<(usize, &'s Baseline)>,
}

impl<'s> Stream<'s> {
    fn stored(&self) -> impl Iterator<Item = &'s Baseline> {
        self.own.into_iter().chain(self.inherited.map(|it| it.1))
    }

    /// The time and the value of its baseline.
    pub(super) fn baseline(&self) -> Option<(u64, &'s [u8])> {
        let higher = |a: (_, _), b: (_, _)| if combine::is_behind(a.1, b.1) { b } else { a };
        self.stored().map(Baseline::parts).reduce(higher)
    }

    /// Whether its baseline must be stored again, even if it has not changed.
    pub(super) fn is_inherited(&self) -> bool {
        self.inherited.is_some()
    }
}

/// The writers of one addition.
pub(super) struct Baselines<'s> {
    format: BatchFormat,
    writer_bytes: u64,
    most: u64,
    writers: Vec<Known<'s>>,
    /// Those that count the running tasks of forgotten writers.
    pub(super) tasks_left: &'s [Baseline],
}

impl<'s> Baselines<'s> {
    pub(super) fn new(group: Option<&'s Group>, addition: &Addition, format: BatchFormat) -> Self {
        let all = group.and_then(|group| group.writers.as_deref());
        let find = |id: &WriterId| {
            let stored = all.and_then(|all| all.list.get(id)).map(|it| &**it);
            let may_be_forgotten = stored.map_or_else(
                || all.is_some_and(|all| all.may_have_forgotten(*id)),
                |it| it.may_be_forgotten,
            );
            let baselines = stored.map_or(0, |it| it.baselines().len() as u64);
            Known { started: id.started, stored, may_be_forgotten, baselines, repeated: None }
        };
        Baselines {
            format,
            tasks_left: all.map_or(&[], |it| it.forgotten.tasks()),
            writer_bytes: Writer::header_bytes(&addition.key),
            most: addition.sources.as_ref().map_or(0, |it| it.limits.baselines),
            writers: addition.sources.iter().flat_map(|it| &it.writers).map(find).collect(),
        }
    }

    /// A writer continues what it has stored under its identity of format 5.
    pub(super) fn find(&self, source: Source) -> Result<Stream<'s>, CombineError> {
        let ((position, id), former) = source.identities(self.format);
        let position = position as usize;
        let mut writer = *self.writers.get(position).ok_or_else(CombineError::malformed)?;
        let own = writer.stored.and_then(|it| it.baseline(id));
        let inherited = former.and_then(|(position, id)| {
            let former = self.writers.get(position as usize)?.stored?;
            writer.may_be_forgotten =
                writer.stored.get_or_insert(former).may_be_forgotten || former.may_be_forgotten;
            Some((position as usize, former.baseline(id)?))
        });
        Ok(Stream { writer, position, id, own, inherited })
    }

    /// Fails if the stream needs a baseline, and its writer may get no more.
    pub(super) fn require_room(&self, stream: &Stream<'_>) -> Result<(), CombineError> {
        // Such a writer would displace all others, and then itself.
        if stream.stored().next().is_none() && (1..=stream.writer.baselines).contains(&self.most) {
            return Err(CombineError::OverLimit(format!(
                "would give its writer more baselines than the limit of {} (--limits.writer-series)",
                self.most
            )));
        }
        Ok(())
    }

    /// Moves a baseline. With `has_gap`, a part of its value was not counted.
    pub(super) fn set(
        &mut self,
        stream: &Stream<'_>,
        new: Baseline,
        has_gap: bool,
        Effects { moves, writer_bytes, .. }: &mut Effects,
    ) {
        if let Some((position, inherited)) = stream.inherited {
            moves.get_mut(position).expect(IS_LISTED).dropped.insert(inherited.stream);
        }
        let writer = self.writers.get_mut(stream.position).expect(IS_LISTED);
        writer.baselines += u64::from(stream.own.is_none());
        writer_bytes.added += new.state_bytes();
        writer_bytes.removed += stream.stored().map(Baseline::state_bytes).sum::<u64>();
        let moves = moves.get_mut(stream.position).expect(IS_LISTED);
        moves.has_gap |= has_gap;
        moves.may_be_forgotten |= stream.writer.may_be_forgotten;
        moves.baselines.push(new);
    }

    /// Records that a series of the metric `name` leaves its baseline where it is.
    pub(super) fn keep(&mut self, stream: &Stream<'_>, name: &'s [u8]) {
        let writer = self.writers.get_mut(stream.position).expect(IS_LISTED);
        writer.repeated = stream.writer.stored.filter(|it| it.has_gap).map(|_| name);
    }

    /// Accounts for the writers that come or go, and warns those that repeat a push with a gap.
    pub(super) fn finish(self, Effects { moves, writer_bytes, remarks }: &mut Effects) {
        for (known, moves) in self.writers.iter().zip(moves) {
            if !moves.baselines.is_empty() {
                writer_bytes.added += known.stored.map_or(self.writer_bytes, |_| 0);
            } else if known.stored.is_some() && moves.dropped.len() as u64 == known.baselines {
                writer_bytes.removed += self.writer_bytes;
            } else if let Some(name) = known.repeated {
                remarks.add(RemarkKind::Uncounted, 0, name, RETRIED);
            }
        }
    }
}
