//! Properties that hold for every sequence of changes.

use std::collections::BTreeSet;

use proptest::prelude::*;
use prost::Message;

use super::generate::batches;
use super::model::{Model, contents};
use super::*;
use crate::pb::client::LabelPair;

fn apply_all(store: &mut GroupStore, first: u64, batches: &[Batch]) -> Vec<Vec<Outcome>> {
    batches.iter().zip(first..).map(|(batch, index)| store.apply_entry(index, batch)).collect()
}

/// Parses a text exposition into families, without sorting their metrics.
fn parse_back(text: &[u8]) -> Vec<MetricFamily> {
    parse_text(text, &ParseRules::new(&Limits::default(), true)).unwrap()
}

fn assert_no_series_twice(families: &[MetricFamily]) {
    let mut names = BTreeSet::new();
    for family in families {
        assert!(names.insert(family.name()), "{} comes twice", family.name());
        let mut seen = BTreeSet::new();
        for metric in &family.metric {
            let labels: Vec<_> = metric.label.iter().map(|l| (l.name(), l.value())).collect();
            assert!(seen.insert(labels), "{} {:?}", family.name(), metric.label);
        }
    }
}

/// Label names that collide after escaping would make Prometheus reject the scrape. Series of different
/// groups may collide: Prometheus keeps the first.
fn assert_readable(text: &[u8]) {
    for metric in parse_back(text).iter().flat_map(|family| &family.metric) {
        let names: BTreeSet<&str> = metric.label.iter().map(LabelPair::name).collect();
        assert_eq!(names.len(), metric.label.len(), "{:?}", metric.label);
    }
}

fn decode_delimited(mut bytes: &[u8]) -> Vec<MetricFamily> {
    let mut families = Vec::new();
    while !bytes.is_empty() {
        families.push(MetricFamily::decode_length_delimited(&mut bytes).unwrap());
    }
    families
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn a_naive_model_behaves_the_same(batches in batches(1..30)) {
        let (mut store, mut model) = (GroupStore::new(HASH_KEY), Model::default());
        for (batch, index) in batches.iter().zip(1..) {
            prop_assert_eq!(store.apply_entry(index, batch), model.apply(batch));
            prop_assert_eq!(contents(&store.view()), model.contents());
        }
        assert_index(&store);
    }

    #[test]
    fn the_same_entries_make_the_same_state_and_bytes(
        batches in batches(1..30),
        reads in prop::collection::vec(0..4_u8, 30),
    ) {
        let (mut unread, mut observed) = (GroupStore::new(HASH_KEY), GroupStore::new(HASH_KEY));
        let outcomes = apply_all(&mut unread, 1, &batches);
        let mut views = Vec::new();
        for (((batch, index), read), expected) in batches.iter().zip(1..).zip(reads).zip(outcomes) {
            let batch = Batch::decode(batch.encode()).unwrap();
            prop_assert_eq!(observed.apply_entry(index, &batch), expected);
            match read {
                0 => drop(observed.take_dirty()),
                1 => views.push((observed.view(), all_bodies(&observed.view(), &[]))),
                2 => drop(all_bodies(&observed.view(), &[])),
                _ => {}
            }
        }
        prop_assert_eq!(unread.view().digest(), observed.view().digest());
        prop_assert_eq!(all_bodies(&unread.view(), &[]), all_bodies(&observed.view(), &[]));
        for (view, bodies) in views {
            prop_assert_eq!(all_bodies(&view, &[]), bodies);
        }
    }

    #[test]
    fn every_state_can_be_scraped(batches in batches(1..30)) {
        let mut store = GroupStore::new(HASH_KEY);
        for (batch, index) in batches.iter().zip(1..) {
            store.apply_entry(index, batch);
            let view = store.view();
            let text = view.exposition(&[], TEXT, false).to_vec();
            let families = parse_back(&text);
            assert_no_series_twice(&families);
            for escaping in [Escaping::Underscores, Escaping::Dots, Escaping::Values] {
                let format = Format { escaping, ..TEXT };
                assert_readable(&view.exposition(&[], format, false).to_vec());
            }
            let format = Format { encoding: Encoding::ProtoDelimited, ..TEXT };
            let proto = decode_delimited(&view.exposition(&[], format, false).to_vec());
            assert_no_series_twice(&proto);
            let names = |families: &[MetricFamily]| -> Vec<(String, usize)> {
                families.iter().map(|f| (f.name().to_owned(), f.metric.len())).collect()
            };
            prop_assert_eq!(names(&families), names(&proto));
            let exposed: usize = proto.iter().map(|family| family.metric.len()).sum();
            prop_assert_eq!(exposed as u64, view.series_count());
        }
        all_bodies(&store.view(), &[]);
    }

    #[test]
    fn batches_may_be_split(batches in batches(1..20)) {
        let (mut unsplit, mut split) = (GroupStore::new(HASH_KEY), GroupStore::new(HASH_KEY));
        let mut index = 0;
        for (batch, n) in batches.iter().zip(1..) {
            let mut outcomes = Vec::new();
            for mutation in &batch.mutations {
                let part = Batch { mutations: vec![mutation.clone()], ..batch.clone() };
                index += 1;
                outcomes.append(&mut split.apply_entry(index, &part));
            }
            if !batch.mutations.is_empty() {
                prop_assert_eq!(unsplit.apply_entry(n, batch), outcomes);
            }
        }
        prop_assert_eq!(all_bodies(&unsplit.view(), &[]), all_bodies(&split.view(), &[]));
        prop_assert_eq!(contents(&unsplit.view()), contents(&split.view()));
    }
}
