//! Checks the path from a body to a packed push.

use crate::exposition::flat::{Copies, FlatBody};
use crate::exposition::media::BodyFormat;
use crate::exposition::{ParseOptions, ParseRules, parse_push};
use crate::group::change::Change;
use crate::group::sanitize::prepare_push;
use crate::group::{GroupingKey, ParsedPush, PushMode, PushRules};
use crate::instrument::peak_memory::measure;
use crate::limits::Limits;

/// What a push may use without a reservation: the first capacity of its lists, and a rejection of
/// 64 KiB, which is copied several times while it is built.
const UNRESERVED_BYTES: usize = 384 << 10;

fn key(others: impl Iterator<Item = String>) -> GroupingKey {
    GroupingKey::new(others.chain(["job".to_owned()]).map(|name| (name, "value".to_owned())))
}

/// Checks that a body gives the same change as the messages that it parses to, which have no plain
/// numbers and no borrowed labels. Returns whether the push is valid.
pub(super) fn check_packing(
    format: BodyFormat,
    body: &[u8],
    parse: &ParseRules,
    push: &PushRules<'_>,
) -> bool {
    let check = |key: GroupingKey| {
        let options = ParseOptions::default();
        let copies = Copies::default();
        let messages = parse_push(format, body, parse, options, &mut |_| true, &copies);
        let messages = messages.map(FlatBody::into_messages).ok()?;
        let expected = prepare_push(key.clone(), PushMode::Merge, messages, push);
        let parsed = parse_push(format, body, parse, options, &mut |_| true, &copies).ok()?;
        let change = ParsedPush::new(key, parsed).into_change(PushMode::Merge, push);
        assert_eq!(change, expected, "{}", body.escape_ascii());
        Some(matches!(change, Change::Push(_)))
    };
    let keys =
        [&[][..], &["instance", "g"]].map(|names| key(names.iter().map(|&it| it.to_owned())));
    keys.map(check) == [Some(true); 2]
}

/// Checks that a push takes no more memory than it reserves of `--limits.inflight-bytes`.
pub(super) fn check_reserved_memory(format: BodyFormat, body: &[u8]) {
    let limits = Limits::default();
    let parse = ParseRules::new(&limits, true);
    let rules = PushRules { labels_max: limits.labels_per_series, own: &[] };
    for labels in [1, limits.labels_per_series / 2] {
        let key = key((1..labels).map(|n| format!("label{n}")));
        let mut reserved = 0;
        let (_, memory) = measure(|| {
            let reserve = &mut |bytes: usize| {
                reserved = bytes.max(reserved);
                true
            };
            let options = ParseOptions::default();
            let copies = Copies::default();
            let parsed = parse_push(format, body, &parse, options, reserve, &copies).ok()?;
            let push = ParsedPush::new(key, parsed);
            reserve(push.memory());
            Some(push.into_change(PushMode::Merge, &rules))
        });
        // While a list doubles, its previous allocation exists too.
        let peak = memory.peak;
        let max = UNRESERVED_BYTES + reserved + reserved / 2;
        assert!(peak <= max, "a push of {} bytes used {peak} and reserved {reserved}", body.len());
    }
}

#[cfg(test)]
mod tests;
