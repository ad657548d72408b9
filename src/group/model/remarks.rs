//! What the client of an applied change must know about some of its series.

use super::shorten;
use crate::exposition::goquote::quote;
pub(crate) use crate::pb::v1::{Remark, remark::Kind as RemarkKind};

/// The deduplication window keeps remarks, so their texts are short.
const NAME_BYTES_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 400;

/// Collects the remarks on one change: one of each kind.
#[derive(Debug, Clone, Default)]
pub(crate) struct Remarks(pub(crate) Vec<Remark>);

impl Remarks {
    /// Counts series of the metric `name`. `what` continues a sentence that begins with the metric.
    #[cold]
    pub(crate) fn add(&mut self, kind: RemarkKind, count: u32, name: &[u8], what: &str) {
        if let Some(earlier) = self.0.iter_mut().find(|it| it.kind() == kind) {
            earlier.count += u64::from(count);
            return;
        }
        let name = quote(shorten(&String::from_utf8_lossy(name), NAME_BYTES_MAX).as_bytes());
        let text = format!("metric {name} {}", shorten(what, TEXT_BYTES_MAX));
        self.0.push(Remark { kind: kind.into(), count: count.into(), text });
    }
}
