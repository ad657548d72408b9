//! A push that is combined with the stored series of its group, series by series.

use std::time::Duration;

use crate::group::model::{
    GroupingKey, MixedTypes, PackedFamilies, Rule, Schedule, WriterId, millis,
};
use crate::pb::internal::v1;
use crate::time::clock::UnixNanos;

/// The kind of request that an [`Addition`] comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddMode {
    /// `/add`: marks the group as aggregated, so that it rejects ordinary pushes.
    Add,
    /// `/set`: leaves that mark as it is.
    Set,
}

/// The receiving replica's limits on the result of an [`Addition`]; 0 means unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AddLimits {
    /// The most series in one family of the group.
    pub family_series: u64,
    /// The most buckets in one histogram.
    pub buckets: u64,
}

/// A push that changes only the series that it names. Needs log format 4.
#[derive(Debug, Clone, PartialEq)]
pub struct Addition {
    pub(crate) key: GroupingKey,
    pub(crate) mode: AddMode,
    /// The series of each family are in the order of exposition.
    pub(crate) families: PackedFamilies,
    /// One for each series of `families`, in their order.
    pub(crate) rules: Vec<Rule>,
    pub(crate) limits: AddLimits,
    pub(crate) schedule: Schedule,
    /// Set for `/sum` and OTLP. Needs log format 5.
    pub(crate) sources: Option<Sources>,
    /// For the result of a run: how long ago the command ended.
    pub(crate) age_ms: u64,
    pub(crate) mixed_types: MixedTypes,
}

impl Addition {
    /// See [`Sources::is_export`].
    pub(crate) fn is_export(&self) -> bool {
        self.sources.as_ref().is_some_and(|it| it.is_export)
    }
}

/// Where the series of an addition come from.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Sources {
    /// Each writer once.
    pub(crate) writers: Vec<WriterId>,
    /// One for each series, in their order. No two cumulative ones have the same writer and stream.
    pub(crate) series: Vec<Source>,
    /// Whether the addition is part of an OTLP export. Then a series may occur several times in a row,
    /// and one that cannot be stored is rejected alone.
    pub(crate) is_export: bool,
    pub(crate) limits: WriterLimits,
}

/// Where one pushed value comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Source {
    /// For [`Rule::Cumulative`]: a position in [`Sources::writers`].
    pub(crate) writer: u32,
    /// For that rule and [`Rule::Latest`]: a stable hash of the writer, and of the type, name and labels
    /// that the series has there. 0 for a value that is not a writer's total.
    pub(crate) stream: u64,
    /// The number of OTLP points that the value stands for.
    pub(crate) points: u32,
}

impl Default for Source {
    fn default() -> Source {
        Source { writer: 0, stream: 0, points: 1 }
    }
}

/// When writers are forgotten; 0 means never.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct WriterLimits {
    /// `--add.writer-retention`.
    pub(crate) retention: Duration,
    /// `--limits.writer-series`.
    pub(crate) baselines: u64,
}

impl Sources {
    /// Estimates the bytes in a log entry.
    pub(super) fn encoded_len(&self) -> usize {
        size_of_val(&*self.writers) + size_of_val(&*self.series) + size_of::<WriterLimits>()
    }

    pub(super) fn to_pb(&self) -> v1::Sources {
        v1::Sources {
            writer_starts: self.writers.iter().map(|it| it.started.0).collect(),
            writer_hashes: self.writers.iter().map(|it| it.hash).collect(),
            writers: self.series.iter().map(|it| it.writer).collect(),
            streams: self.series.iter().map(|it| it.stream).collect(),
            points: self.series.iter().map(|it| it.points).collect(),
            is_export: self.is_export,
            retention_ms: millis(self.limits.retention),
            baselines_max: self.limits.baselines,
        }
    }

    pub(super) fn from_pb(pb: v1::Sources) -> Sources {
        let writers = pb.writer_starts.into_iter().map(UnixNanos).zip(pb.writer_hashes);
        let series = pb.writers.into_iter().zip(pb.streams).zip(pb.points);
        let retention = Duration::from_millis(pb.retention_ms);
        Sources {
            writers: writers.map(|(started, hash)| WriterId { started, hash }).collect(),
            series: series
                .map(|((writer, stream), points)| Source { writer, stream, points })
                .collect(),
            is_export: pb.is_export,
            limits: WriterLimits { retention, baselines: pb.baselines_max },
        }
    }
}
