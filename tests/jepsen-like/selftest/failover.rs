//! Self-tests of the checkers `stable_term` and `failover`.

use super::{Failed, verdict_of};
use crate::checkers::{Evidence, Fault, Finding, Guarantee, StatusSample};
use crate::history::{Action, History, Op, OpError, Outcome};

const SECOND: u64 = 1_000_000_000;

pub(super) fn expect(finding: &Finding, passes: bool, case: &str) -> Result<(), Failed> {
    match (finding, passes) {
        (Finding::Pass, true) | (Finding::Fail(_), false) => Ok(()),
        _ => Err(format!("{case}: {finding:?}")),
    }
}

/// Any new term fails, even one without a leader.
pub(super) fn terms() -> Result<(), Failed> {
    for (terms, passes) in [([2, 2, 2], true), ([2, 2, 3], false), ([2, 3, 2], false)] {
        let status_samples =
            terms.map(|term| StatusSample { term, ..StatusSample::default() }).to_vec();
        let guarantee = Some(Guarantee::StableTerm);
        let evidence = Evidence { status_samples, guarantee, ..Evidence::default() };
        let finding = verdict_of(&History::default(), &evidence, "stable_term");
        expect(&finding, passes, &format!("{terms:?}"))?;
    }
    Ok(())
}

/// A write may fail only at the replica that was killed last.
pub(super) fn writes() -> Result<(), Failed> {
    let kill = |replica: &str, second: u64| Fault {
        name: "kill leader".to_owned(),
        on: vec![replica.to_owned()],
        from: second * SECOND,
        to: (second + 3) * SECOND,
    };
    let evidence = Evidence {
        faults: vec![kill("a", 10), kill("b", 20)],
        guarantee: Some(Guarantee::Failover),
        ..Evidence::default()
    };
    for (replica, second, passes) in [
        ("a", 5, false),
        ("a", 9, true),
        ("a", 14, true),
        ("b", 10, false),
        ("a", 20, false),
        ("b", 20, true),
    ] {
        let op = Op {
            id: 0,
            client: 0,
            replica: replica.to_owned(),
            called: second * SECOND,
            returned: second * SECOND + SECOND / 2,
            action: Action::Delete { group: "g".into() },
            key: None,
            outcome: Outcome::Unknown(OpError { status: Some(503), detail: String::new() }),
            scraped: None,
            last: false,
        };
        let history = History { ops: vec![op], ..History::default() };
        let finding = verdict_of(&history, &evidence, "failover");
        expect(&finding, passes, &format!("a failure at {replica} after {second} s"))?;
    }
    Ok(())
}
