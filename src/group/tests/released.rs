//! Entries written by released versions must apply exactly as they did in those versions.
//!
//! Each line of `tests/data/released/entries-*.txt` has the digest after an entry, and the entry as
//! base64 of snappy. They cover everything that a format fixes: all kinds of rejections with texts up
//! to the maximum length, limits, retries and backward clock steps. Changing a rule or a text requires
//! a new format (see `model/format.rs`).
//!
//! `entries-5.txt` also has entries of format 4, because format 5 has rules for the data that they leave,
//! and for an older entry that follows the upgrade. From format 6 on, an empty line starts a new store.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::*;

const RELEASED: &[(BatchFormat, &str)] = &[
    (BatchFormat::V1, include_str!("../../../tests/data/released/entries-1.txt")),
    (BatchFormat::V2, include_str!("../../../tests/data/released/entries-2.txt")),
    (BatchFormat::V3, include_str!("../../../tests/data/released/entries-3.txt")),
    (BatchFormat::V4, include_str!("../../../tests/data/released/entries-4.txt")),
    (BatchFormat::V5, include_str!("../../../tests/data/released/entries-5.txt")),
    (BatchFormat::V6, include_str!("../../../tests/data/released/entries-6.txt")),
    (BatchFormat::V7, include_str!("../../../tests/data/released/entries-7.txt")),
];

#[test]
fn a_release_has_entries_of_its_newest_format() {
    let is_prerelease = env!("CARGO_PKG_VERSION").contains('-');
    let is_frozen = RELEASED.iter().any(|(format, _)| *format == BatchFormat::NEWEST);
    assert!(is_prerelease || is_frozen, "freeze the newest log format: see docs/releasing.md");
}

#[test]
fn released_entries_produce_the_recorded_digests() {
    for (format, entries) in RELEASED {
        let mut store = GroupStore::new(HASH_KEY);
        let mut newest = None;
        for (line, number) in entries.lines().zip(1..) {
            if line.is_empty() {
                assert_index(&std::mem::replace(&mut store, GroupStore::new(HASH_KEY)));
                continue;
            }
            let (digest, entry) = line.split_once(' ').unwrap();
            let entry = STANDARD_NO_PAD.decode(entry).unwrap();
            let entry = snap::raw::Decoder::new().decompress_vec(&entry).unwrap();
            let batch = Batch::decode(entry.into()).unwrap();
            newest = newest.max(Some(batch.terms.format));
            store.apply_entry(store.view().applied_index() + 1, &batch);
            assert_eq!(format!("{:032x}", store.view().digest()), digest, "{format:?}, {number}");
        }
        assert_eq!(newest, Some(*format));
        assert!(entries.lines().count() > 15);
        assert_index(&store);
    }
}
