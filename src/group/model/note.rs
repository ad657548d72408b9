//! Series notes: what an addition records about a series beside its value, from log format 5 on.
//!
//! A note precedes the value, as a protobuf field that `Metric` does not have. So it is stored, copied
//! and hashed with the value. Scrapes and the accounted size omit it.

use super::stable_hash;
use crate::exposition::wire::{put_delimited, take_delimited};
use crate::time::clock::UnixNanos;

/// The encoded keys of the length-delimited fields 13 to 15.
const ADDED_SINCE: u8 = 0x6a;
const REPLACED: u8 = 0x72;
const ADDED: u8 = 0x7a;

/// A bucket bound that the last push lacked, and when a push last had it. Both are little endian.
pub(crate) type IdleBound = [[u8; 8]; 2];

/// How a series got its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Note<'a> {
    /// From an ordinary push, an import or an older format. Only OTLP gives replaced gauges a note.
    Unknown,
    /// It is a total. A histogram lists its idle bounds, ascending.
    Added(&'a [IdleBound], Option<Start<'a>>),
    /// It was stored as pushed; by this stream, if it is a writer's own total. A gauge has its origin, and
    /// from log format 7 on the time of its point, or 0.
    Replaced(Option<u64>, u64),
}

/// How a total began, from log format 7 on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start<'a> {
    /// It counts running tasks since this time.
    Tasks(UnixNanos),
    /// It continues a value that a writer has stored as pushed at this time. It keeps that writer's stream
    /// and value until they have become a baseline.
    Replaced(UnixNanos, Option<(u64, &'a [u8])>),
}

impl<'a> Note<'a> {
    /// Splits a stored value into its note and the fields that scrapes show.
    #[inline]
    pub(crate) fn split(stored: &'a [u8]) -> (Note<'a>, &'a [u8]) {
        let [key @ (ADDED_SINCE | ADDED | REPLACED), rest @ ..] = stored else {
            return (Note::Unknown, stored);
        };
        take_delimited(rest)
            .and_then(|(note, value)| Some((Note::read(*key, note)?, value)))
            .unwrap_or((Note::Unknown, stored))
    }

    #[inline]
    fn read(key: u8, note: &'a [u8]) -> Option<Note<'a>> {
        let bounds = |bytes: &'a [u8]| bytes.as_chunks().0.as_chunks().0;
        if key == ADDED {
            return Some(Note::Added(bounds(note), None));
        }
        if key == REPLACED {
            let mut numbers = note.as_chunks().0.iter().copied().map(u64::from_le_bytes);
            return Some(Note::Replaced(numbers.next(), numbers.next().unwrap_or(0)));
        }
        let (idle, start) = take_delimited(note)?;
        let (at, rest) = start.split_first_chunk()?;
        let at = UnixNanos(i64::from_le_bytes(*at));
        let start = match rest.split_first_chunk() {
            None => Start::Tasks(at),
            Some((stream, value)) => {
                let kept = (!value.is_empty()).then_some((u64::from_le_bytes(*stream), value));
                Start::Replaced(at, kept)
            }
        };
        Some(Note::Added(bounds(idle), Some(start)))
    }

    pub(crate) fn write(self, out: &mut Vec<u8>) {
        let mut put = |key, note: &[u8]| {
            out.push(key);
            put_delimited(out, note);
        };
        match self {
            Note::Unknown => {}
            Note::Added(bounds, None) => put(ADDED, bounds.as_flattened().as_flattened()),
            Note::Added(bounds, Some(start @ (Start::Tasks(at) | Start::Replaced(at, _)))) => {
                let mut note = Vec::new();
                put_delimited(&mut note, bounds.as_flattened().as_flattened());
                note.extend(at.0.to_le_bytes());
                if let Start::Replaced(_, kept) = start {
                    let (stream, value) = kept.unwrap_or_default();
                    note.extend(stream.to_le_bytes().iter().chain(value));
                }
                put(ADDED_SINCE, &note);
            }
            Note::Replaced(None, _) => put(REPLACED, &[]),
            Note::Replaced(Some(stream), 0) => put(REPLACED, &stream.to_le_bytes()),
            Note::Replaced(Some(origin), time) => {
                put(REPLACED, [origin, time].map(u64::to_le_bytes).as_flattened());
            }
        }
    }
}

/// Who has set an OTLP gauge: three hashes of 21 bits, for the place where it runs, for the process, and
/// for the process before that. Successive runs in one place are meant to replace each other's value.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GaugeOrigin(pub(crate) u64);

impl GaugeOrigin {
    const MASK: u64 = (1 << 21) - 1;

    pub(crate) fn new(place: u64, process: u64) -> GaugeOrigin {
        GaugeOrigin(place << 42 | (process & Self::MASK).max(1) << 21)
    }

    /// The origin of the process that started at this time.
    pub(crate) fn started(self, start: u64) -> GaugeOrigin {
        GaugeOrigin::new(self.0 >> 42, stable_hash(self.0, &start.to_le_bytes()))
    }

    fn parts(bits: u64) -> [u64; 3] {
        [42, 21, 0].map(|shift| bits >> shift & Self::MASK)
    }

    /// The note of the gauge, given its `stored` one.
    pub(crate) fn after(self, stored: Option<u64>) -> u64 {
        let [[_, own, _], [_, last, before]] = [self.0, stored.unwrap_or(0)].map(Self::parts);
        self.0 | if own == last { before } else { last }
    }

    /// Whether the stored value is from this process.
    pub(crate) fn has_set(self, stored: u64) -> bool {
        self.0 >> 21 == stored >> 21
    }

    /// Whether the stored value is from another place, or from a process that runs at the same time.
    pub(crate) fn competes_with(self, stored: u64) -> bool {
        let [[here, own, _], [there, last, before]] = [self.0, stored].map(Self::parts);
        own != last && (here != there || own == before)
    }
}
