//! A push that is combined with the stored series of its group, series by series.

use std::time::Duration;

use crate::group::model::{
    BatchFormat, GroupingKey, MixedTypes, PackedFamilies, Rule, Schedule, WriterId, millis,
};
use crate::pb::v1;
use crate::time::clock::UnixNanos;

/// The kind of request that an [`Addition`] comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddMode {
    /// `/add`: marks the group as aggregated, so that it rejects ordinary pushes.
    Add,
    /// `/set`: leaves that mark as it is.
    Set,
}

/// The receiving replica's limits on the result of an [`Addition`]; 0 means unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct AddLimits {
    /// The most series in one family of the group.
    pub(crate) family_series: u64,
    /// The most buckets in one histogram.
    pub(crate) buckets: u64,
    /// `--add.writer-retention`, which also limits how long a bucket bound stays without a push.
    pub(crate) retention: Duration,
}

/// A push that changes only the series that it names.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Addition {
    pub(crate) key: GroupingKey,
    pub(crate) mode: AddMode,
    /// The series of each family are in the order of exposition.
    pub(crate) families: PackedFamilies,
    /// One for each series of `families`, in their order.
    pub(crate) rules: Vec<Rule>,
    pub(crate) limits: AddLimits,
    pub(crate) schedule: Schedule,
    /// Set for `/sum` and OTLP.
    pub(crate) sources: Option<Sources>,
    /// For the result of a run: how long ago the command ended.
    pub(crate) age_ms: u64,
    pub(crate) mixed_types: MixedTypes,
}

impl Addition {
    /// Whether an entry of this log format can have it.
    pub(crate) fn is_valid_in(&self, format: BatchFormat) -> bool {
        let is_new = |rule: &Rule| rule.number() >= Rule::Cumulative.number();
        let has_writers = || self.sources.is_some() || self.rules.iter().any(is_new);
        (format >= BatchFormat::V5 || format == BatchFormat::V4 && !has_writers())
            && self.key.is_exposable()
    }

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
    /// that the series has there. 0 for a value that is not a writer's total, except that an OTLP
    /// gauge has its [`GaugeOrigin`](crate::group::GaugeOrigin).
    pub(crate) stream: u64,
    /// The number of OTLP points that the value stands for.
    pub(crate) points: u32,
    /// The bits of the client's created time in seconds, which sort like the time; 0 without one.
    pub(crate) created: u64,
    /// The writer and the stream without the attributes that collectors add, and for running tasks without
    /// the start time. The stream is 0 if that makes no difference.
    pub(crate) stable: (u32, u64),
    /// Whether the value counts running tasks, so that a lower one is no late request. From format 7 on.
    pub(crate) may_fall: bool,
    /// For such a value and for a gauge: the time of its OTLP point in nanoseconds, or 0. From format 7 on.
    pub(crate) time: u64,
}

impl Source {
    /// Whether this is its stream in any format.
    pub(crate) fn has_stream(self, stream: u64) -> bool {
        [self.stream, self.stable.1].contains(&stream)
    }

    /// Whether its point is known to be older than one with this time.
    pub(crate) fn is_before(self, time: u64) -> bool {
        (1..time).contains(&self.time)
    }

    /// Its writer and stream in this format, and those of format 5 if they differ.
    pub(crate) fn identities(self, format: BatchFormat) -> ((u32, u64), Option<(u32, u64)>) {
        let exact = (self.writer, self.stream);
        if format >= BatchFormat::V6 && self.stable.1 != 0 {
            (self.stable, Some(exact))
        } else {
            (exact, None)
        }
    }
}

impl Default for Source {
    fn default() -> Source {
        Source {
            writer: 0,
            stream: 0,
            points: 1,
            created: 0,
            stable: (0, 0),
            may_fall: false,
            time: 0,
        }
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
        let [created, stable, _, timed] = self.with_optional_fields().map(<[_]>::len);
        16 * (1 + self.writers.len() + self.series.len()) + 8 * (created + timed) + 12 * stable
    }

    /// The series up to the last that has a created time, a stable identity, running tasks, or a time.
    fn with_optional_fields(&self) -> [&[Source]; 4] {
        let fields: [fn(&Source) -> bool; 4] =
            [|it| it.created != 0, |it| it.stable.1 != 0, |it| it.may_fall, |it| it.time != 0];
        let count = |has| self.series.iter().rposition(has).map_or(0, |it| it + 1);
        fields.map(|has| self.series.split_at(count(has)).0)
    }

    pub(super) fn to_pb(&self) -> v1::Sources {
        let [created, stable, falling, timed] = self.with_optional_fields().map(<[_]>::iter);
        v1::Sources {
            created: created.map(|it| it.created).collect(),
            stable_writers: stable.clone().map(|it| it.stable.0).collect(),
            stable_streams: stable.map(|it| it.stable.1).collect(),
            writer_starts: self.writers.iter().map(|it| it.started.0).collect(),
            writer_hashes: self.writers.iter().map(|it| it.hash).collect(),
            writers: self.series.iter().map(|it| it.writer).collect(),
            streams: self.series.iter().map(|it| it.stream).collect(),
            points: self.series.iter().map(|it| it.points).collect(),
            may_fall: falling.map(|it| it.may_fall).collect(),
            times: timed.map(|it| it.time).collect(),
            is_export: self.is_export,
            retention_ms: millis(self.limits.retention),
            baselines_max: self.limits.baselines,
        }
    }

    pub(super) fn from_pb(pb: v1::Sources) -> Sources {
        let writers = pb.writer_starts.into_iter().map(UnixNanos).zip(pb.writer_hashes);
        let series = pb.writers.into_iter().zip(pb.streams).zip(pb.points);
        let mut may_fall = pb.may_fall.into_iter();
        let mut times = pb.times.into_iter();
        let mut created = pb.created.into_iter();
        let mut stable = pb.stable_writers.into_iter().zip(pb.stable_streams);
        let retention = Duration::from_millis(pb.retention_ms);
        Sources {
            writers: writers.map(|(started, hash)| WriterId { started, hash }).collect(),
            series: series
                .map(|((writer, stream), points)| Source {
                    writer,
                    stream,
                    points,
                    created: created.next().unwrap_or_default(),
                    stable: stable.next().unwrap_or_default(),
                    may_fall: may_fall.next().unwrap_or_default(),
                    time: times.next().unwrap_or_default(),
                })
                .collect(),
            is_export: pb.is_export,
            limits: WriterLimits { retention, baselines: pb.baselines_max },
        }
    }
}
