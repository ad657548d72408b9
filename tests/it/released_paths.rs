//! Public items that were moved or renamed since they were released still compile under their old paths.

#![expect(deprecated, reason = "these are the deprecated names")]

use quorumgate::exposition::media::BodyFormat;
use quorumgate::exposition::{ParseRules, Room, Understood, understand};
use quorumgate::group::{Change, GroupStore, Schedule, Swept};
#[expect(unused_imports, reason = "it is enough that these paths exist")]
use quorumgate::{
    bench::Log,
    clock::Clock,
    group::{Gone, Terms, Wish, is_showable},
    persistence::{Damaged, Past},
    service_manager, signals,
    telemetry::settle,
    terminal,
    trials::begin,
};

#[test]
fn former_names_still_work() {
    let room: Room<'_> = &mut |_| true;
    let parsed = understand(BodyFormat::Text, b"a 1\n", &ParseRules::UNLIMITED, room);
    let Understood { families, .. } = parsed.unwrap();
    assert_eq!(families.len(), 1);
    assert_eq!(Change::Wipe.sweeps(), Change::Wipe.is_bulk());
    assert!(!Schedule::default().is_asked_for());
    let mut store = GroupStore::new([0; 16]);
    let _removed: Swept = store.take_swept();
    assert_eq!(store.refusal(quorumgate::clock::UnixNanos(0), &Change::Wipe), None);
    assert_eq!(None.map(quorumgate::group::Selector::is_open), None);
}
