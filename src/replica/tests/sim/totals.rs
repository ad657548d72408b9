//! The increments of the counter workloads, and the rules for their totals. `tests/jepsen-like`
//! includes this file too, so it uses nothing of the crate.
//!
//! Each increment adds 1 to a hexadecimal digit of its own, so a total shows how often each was
//! counted. A series has 13 digits, which keeps its total below 2^53 and therefore exact.

use std::collections::BTreeSet;

const DIGIT_BITS: u64 = 4;
const DIGITS: u64 = 13;

/// The series of the increment with this number, and the value that it adds.
pub(crate) fn series_and_value(number: u64) -> (u64, u64) {
    (number / DIGITS, 1 << (number % DIGITS * DIGIT_BITS))
}

/// The total of each series, by its number. A missing series is 0.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Totals(Vec<u64>);

impl Totals {
    pub(crate) fn add(&mut self, series: u64, value: u64) {
        let series = usize::try_from(series).unwrap();
        self.0.resize(self.0.len().max(series + 1), 0);
        self.0[series] = self.0[series].saturating_add(value);
    }

    /// How often the increment with this number was counted.
    pub(crate) fn count(&self, number: u64) -> u64 {
        let (series, value) = series_and_value(number);
        let total = self.0.get(usize::try_from(series).unwrap());
        total.map_or(0, |total| total / value % (1 << DIGIT_BITS))
    }
}

/// The combined result of all attempts at an increment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    /// The first successful attempt ended at this time.
    Acknowledged(u64),
    /// It may have been counted, or may be counted later.
    Unknown,
    /// Every attempt was reported to have had no effect.
    Rejected,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Increment {
    pub(crate) number: u64,
    /// When the first attempt began.
    pub(crate) sent: u64,
    pub(crate) answer: Answer,
}

/// A successful linearizable scrape.
#[derive(Debug, Clone)]
pub(crate) struct Scrape<'a> {
    pub(crate) name: String,
    pub(crate) started: u64,
    pub(crate) ended: u64,
    pub(crate) totals: &'a Totals,
}

/// Checks that the totals consist of increments that were sent and not rejected, each at most once.
/// That holds even if the cluster lost data.
pub(crate) fn check_at_most_once(
    increments: &[Increment],
    scrapes: &[Scrape<'_>],
) -> Result<(), String> {
    let known: BTreeSet<u64> = increments.iter().map(|increment| increment.number).collect();
    for Scrape { name, ended, totals, .. } in scrapes {
        if let Some(total) = totals.0.iter().find(|total| **total >> (DIGITS * DIGIT_BITS) > 0) {
            return Err(format!("{name} shows {total}, which is no sum of increments"));
        }
        let mut numbers = 0..totals.0.len() as u64 * DIGITS;
        if let Some(number) = numbers.find(|it| totals.count(*it) > 0 && !known.contains(it)) {
            return Err(format!("{name} counts increment {number}, which was never sent"));
        }
        for Increment { number, sent, answer } in increments {
            let wrong = match totals.count(*number) {
                1 if *answer == Answer::Rejected => "although it was rejected".to_owned(),
                1 if ended < sent => "before it was sent".to_owned(),
                0 | 1 => continue,
                count => format!("{count} times"),
            };
            return Err(format!("{name} counts increment {number} {wrong}"));
        }
    }
    Ok(())
}

/// Checks that a scrape has each increment that was acknowledged or scraped before it began.
pub(crate) fn check_none_lost(
    increments: &[Increment],
    scrapes: &[Scrape<'_>],
) -> Result<(), String> {
    for Increment { number, answer, .. } in increments {
        let has = |scrape: &&Scrape<'_>| scrape.totals.count(*number) > 0;
        let last_without = scrapes.iter().filter(|it| !has(it)).max_by_key(|it| it.started);
        let Some(Scrape { name, started, .. }) = last_without else { continue };
        if matches!(answer, Answer::Acknowledged(at) if at < started) {
            return Err(format!("{name} lacks increment {number}, which was acknowledged before"));
        }
        if let Some(earlier) = scrapes.iter().find(|it| it.ended < *started && has(it)) {
            let earlier = &earlier.name;
            return Err(format!("a total fell: {name} lacks increment {number} of {earlier}"));
        }
    }
    Ok(())
}
