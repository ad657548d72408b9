use proptest::prelude::*;

use super::*;

const FILE: &[u8] = include_bytes!("../../tests/data/persistence/pushgateway-1.11.2.data");
const RULES: PushRules<'_> = PushRules { labels_max: usize::MAX, own: &[] };

/// What a change is about, e.g. `j a,b` for a push of two families, and `j -` for a failed one.
fn shown(change: &Change) -> String {
    match change {
        Change::Push { key, families, .. } => {
            let names: Vec<&str> = families.iter().map(|family| &*family.name).collect();
            format!("{} {}", key.job(), names.join(","))
        }
        Change::FailedPush { key, .. } => format!("{} -", key.job()),
        other => format!("{other:?}"),
    }
}

#[test]
fn of_a_quantile_or_bucket_that_was_stored_twice_the_first_stays() {
    let parsed = |text: &str| {
        crate::exposition::parse_text(text.as_bytes(), &ParseRules::UNLIMITED).unwrap().remove(0)
    };
    for (kind, series) in [("summary", "s{quantile=\"1\"}"), ("histogram", "s_bucket{le=\"1\"}")] {
        let once = format!("# TYPE s {kind}\n{series} 1\n");
        let twice = parsed(&format!("{once}{series} 2\n"));
        assert_eq!(family_of(&twice.encode_to_vec()), Ok(parsed(&once)));
    }
}

#[test]
fn a_file_of_the_original_is_read() {
    assert!(is_persistence_file(FILE));
    let past = read(FILE, &RULES).unwrap();
    assert_eq!(past.left_out, Vec::<String>::new());
    let mut changes: Vec<String> = past.changes.iter().map(|(_, change)| shown(change)).collect();
    // Those of one push have one time, and come in no order.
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
    let at = past.changes.iter().map(|(at, _)| at.0);
    // To the nanosecond, as its API has told them.
    assert_eq!(at.clone().nth(4), Some(1_797_487_643_960_526_027));
    assert!(at.is_sorted());
    let Some((_, Change::Push { key, .. })) = past.changes.last() else { panic!("{past:?}") };
    let labels: Vec<_> = key.labels().collect();
    assert_eq!(labels, [("job", "utf8"), ("x", "é/ "), ("y", "")]);
}

#[test]
fn damage_is_told_with_its_place() {
    let told = |file: &[u8]| read(file, &RULES).unwrap_err().to_string();
    let shape = "it is no whole persistence file of a Pushgateway: ";
    assert_eq!(told(b""), format!("{shape}it ends too early at byte 0"));
    assert_eq!(told(&FILE[..2000]), format!("{shape}it ends too early at byte 1467"));
    assert_eq!(told(b"something else"), format!("{shape}it does not begin like one at byte 0"));
}

/// A power cut leaves the length that a file had, and zeros for what the disk never got.
#[test]
fn a_part_of_a_file_is_not_taken_for_all_of_it() {
    let told = |file: &[u8]| read(file, &RULES).unwrap_err().to_string();
    let shape = "it is no whole persistence file of a Pushgateway: ";
    let zeros = "nothing but zeros, as a power cut leaves them, at byte";
    assert_eq!(told(&[0; 4096]), format!("{shape}{zeros} 0"));
    assert_eq!(told(&[&[0; 4096], &FILE[..900]].concat()), format!("{shape}{zeros} 0"));
    assert_eq!(told(&[FILE, &[0; 9000]].concat()), format!("{shape}{zeros} 4096"));
    assert_eq!(told(&[0; 20]), format!("{shape}it does not begin like one at byte 0"));
    assert_eq!(
        told(&[FILE, FILE].concat()),
        format!("{shape}something follows its last group at byte {}", FILE.len())
    );
    // Whatever number of groups is lost within a page, from wherever on.
    let groups = FILE.windows(4).position(|bytes| bytes == b"job\xff").unwrap();
    for from in (groups - 3..FILE.len() - 20).step_by(3) {
        let mut file = FILE.to_vec();
        file[from..].fill(0);
        assert!(read(&file, &RULES).is_err(), "zeros from byte {from} on");
    }
}

#[test]
fn what_no_scrape_could_show_is_left_out() {
    // The label `y` of one group becomes one that is not UTF-8, in its key as well.
    let mut file = FILE.to_vec();
    for (found, at) in [(b"\xffy\xff".as_slice(), 1), (b"\x01y\x00", 1)] {
        let place = FILE.windows(found.len()).position(|bytes| bytes == found).unwrap();
        file[place + at] = 0xfe;
    }
    let past = read(&file, &RULES).unwrap();
    assert_eq!(past.left_out, ["a group whose labels are not UTF-8"]);
    assert_eq!(past.changes.len(), 9);
}

proptest! {
    #[test]
    fn reading_is_total(
        changes in prop::collection::vec((0..FILE.len(), any::<u8>()), 1..4),
        len in 0..=FILE.len(),
        noise in prop::collection::vec(any::<u8>(), 0..200),
    ) {
        let mut file = FILE.to_vec();
        for (at, byte) in changes {
            file[at] = byte;
        }
        drop(read(&file, &RULES));
        drop(read(&file[..len], &RULES));
        drop(read(&noise, &RULES));
    }
}
