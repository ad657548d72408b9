use proptest::prelude::*;

use super::*;

const FILE: &[u8] = include_bytes!("../../tests/data/persistence/pushgateway-1.11.2.data");
const RULES: PushRules<'_> = PushRules { labels_max: usize::MAX, own: &[] };

/// Summarizes a change, e.g. `j a,b` for a push of two families, and `j -` for a failed one.
fn summary(change: &Change) -> String {
    match change {
        Change::Push(push) => {
            let (key, families) = (&push.key, push.unpack());
            let names: Vec<&str> = families.iter().map(|family| &*family.name).collect();
            format!("{} {}", key.job(), names.join(","))
        }
        Change::FailedPush { key, .. } => format!("{} -", key.job()),
        other => format!("{other:?}"),
    }
}

#[test]
fn first_of_duplicate_quantiles_or_buckets_is_kept() {
    let parsed = |text: &str| {
        crate::exposition::parse_text(text.as_bytes(), &ParseRules::UNLIMITED).unwrap().remove(0)
    };
    for (kind, series) in [("summary", "s{quantile=\"1\"}"), ("histogram", "s_bucket{le=\"1\"}")] {
        let once = format!("# TYPE s {kind}\n{series} 1\n");
        let twice = parsed(&format!("{once}{series} 2\n"));
        assert_eq!(decode_family(&twice.encode_to_vec()), Ok(parsed(&once)));
    }
}

#[test]
fn a_pushgateway_file_is_read() {
    assert!(is_persistence_file(FILE));
    let contents = parse(FILE, &RULES).unwrap();
    assert_eq!(contents.left_out, Vec::<String>::new());
    let mut changes: Vec<String> =
        contents.changes.iter().map(|(_, change)| summary(change)).collect();
    // The changes of one push share a time, so their order is arbitrary.
    changes[..2].sort();
    changes[2..4].sort();
    changes[6..8].sort();
    changes[9..].sort();
    assert_eq!(
        changes,
        [
            "first a",
            "first h",
            "first ",
            "first b",
            "empty ",
            "refused -",
            "later ",
            "later c",
            "later -",
            "utf8 ",
            "utf8 d.e"
        ]
    );
    let at = contents.changes.iter().map(|(at, _)| at.0);
    // Exactly the time that the Pushgateway's API reported.
    assert_eq!(at.clone().nth(4), Some(1_797_487_643_960_526_027));
    assert!(at.is_sorted());
    let key = contents.changes.last().unwrap().1.key().unwrap();
    let labels: Vec<_> = key.labels().collect();
    assert_eq!(labels, [("job", "utf8"), ("x", "é/ "), ("y", "")]);
}

#[test]
fn corruption_is_reported_with_its_offset() {
    let error = |file: &[u8]| parse(file, &RULES).unwrap_err().to_string();
    let prefix = "corrupt or not a Pushgateway persistence file: ";
    assert_eq!(error(b""), format!("{prefix}unexpected end of file at byte 0"));
    assert_eq!(error(&FILE[..2000]), format!("{prefix}unexpected end of file at byte 1467"));
    assert_eq!(error(b"something else"), format!("{prefix}unrecognized header at byte 0"));
}

/// After a power loss, a file keeps its length but has zeros where writes were lost.
#[test]
fn partially_written_files_are_rejected() {
    let error = |file: &[u8]| parse(file, &RULES).unwrap_err().to_string();
    let prefix = "corrupt or not a Pushgateway persistence file: ";
    let zeros = "zeroed page (typical after a power loss) at byte";
    assert_eq!(error(&[0; 4096]), format!("{prefix}{zeros} 0"));
    assert_eq!(error(&[&[0; 4096], &FILE[..900]].concat()), format!("{prefix}{zeros} 0"));
    assert_eq!(error(&[FILE, &[0; 9000]].concat()), format!("{prefix}{zeros} 4096"));
    assert_eq!(error(&[0; 20]), format!("{prefix}unrecognized header at byte 0"));
    assert_eq!(
        error(&[FILE, FILE].concat()),
        format!("{prefix}unexpected data after the last group at byte {}", FILE.len())
    );
    // Zeros from any offset within a page are detected, however many groups they cover.
    let groups = FILE.windows(4).position(|bytes| bytes == b"job\xff").unwrap();
    for from in (groups - 3..FILE.len() - 20).step_by(3) {
        let mut file = FILE.to_vec();
        file[from..].fill(0);
        assert!(parse(&file, &RULES).is_err(), "zeros from byte {from} on");
    }
}

#[test]
fn groups_with_invalid_labels_are_skipped() {
    // Make one group's label name `y` invalid UTF-8, also in its key.
    let mut file = FILE.to_vec();
    for (found, at) in [(b"\xffy\xff".as_slice(), 1), (b"\x01y\x00", 1)] {
        let offset = FILE.windows(found.len()).position(|bytes| bytes == found).unwrap();
        file[offset + at] = 0xfe;
    }
    let contents = parse(&file, &RULES).unwrap();
    assert_eq!(contents.left_out, ["a group whose labels are not UTF-8"]);
    assert_eq!(contents.changes.len(), 9);
}

proptest! {
    #[test]
    fn reading_never_panics(
        changes in prop::collection::vec((0..FILE.len(), any::<u8>()), 1..4),
        len in 0..=FILE.len(),
        noise in prop::collection::vec(any::<u8>(), 0..200),
    ) {
        let mut file = FILE.to_vec();
        for (at, byte) in changes {
            file[at] = byte;
        }
        drop(parse(&file, &RULES));
        drop(parse(&file[..len], &RULES));
        drop(parse(&noise, &RULES));
    }
}
