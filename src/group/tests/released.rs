//! Entries that released versions have written are applied as these versions apply them.
//!
//! Each line of `tests/data/released/entries-*.txt` is the digest of the state after an entry, and the
//! entry: base64 of snappy. They stand for all that a format decides: refusals of every kind with texts
//! up to their longest, limits, retries, and clocks that go back. A rule or a text that has to change
//! needs a format of its own (see [`crate::group::format`]).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::*;

const RELEASED: &[(BatchFormat, &str)] = &[
    (BatchFormat::V1, include_str!("../../../tests/data/released/entries-1.txt")),
    (BatchFormat::V2, include_str!("../../../tests/data/released/entries-2.txt")),
    (BatchFormat::V3, include_str!("../../../tests/data/released/entries-3.txt")),
];

#[test]
fn entries_lead_to_the_state_that_they_led_to() {
    for (format, entries) in RELEASED {
        let mut store = GroupStore::new(HASH_KEY);
        for (line, index) in entries.lines().zip(1..) {
            let (digest, entry) = line.split_once(' ').unwrap();
            let entry = STANDARD_NO_PAD.decode(entry).unwrap();
            let entry = snap::raw::Decoder::new().decompress_vec(&entry).unwrap();
            let batch = Batch::decode(entry.clone().into()).unwrap();
            assert_eq!(batch.terms.format, *format);
            assert_eq!(batch.encode(), entry, "entry {index} is written as it was");
            store.apply(index, &batch);
            assert_eq!(format!("{:032x}", store.view().digest()), digest, "{format:?}, {index}");
        }
        assert!(store.view().applied_index() > 15);
        assert_index(&store);
    }
}
