//! Valid and invalid audits of partial failures.

use std::collections::BTreeMap;
use std::time::Duration;

use super::health_signals::{SECOND, op};
use super::{Failed, verdict_of};
use crate::checkers::{Audit, Defect, Evidence, Finding, StatusSample, View};
use crate::history::{Action, History, Op};

const ALL: [&str; 3] = ["a", "b", "c"];
const AVAILABILITY: &[&str] = &["availability"];
const DIAGNOSIS: &[&str] = &["diagnosis"];
const BOTH: &[&str] = &["availability", "diagnosis"];

struct Record {
    audit: Audit,
    ops: Vec<Op>,
    terms: [u64; 2],
}

impl Record {
    /// Every replica reports the `cause` for all that are `affected`, and those in `ready` serve.
    fn new(defect: Defect, affected: &[&str], cause: Option<&str>, ready: &[&str]) -> Record {
        let affected: Vec<String> = affected.iter().map(ToString::to_string).collect();
        let causes: BTreeMap<_, _> =
            affected.iter().filter_map(|name| Some((name.clone(), cause?.to_owned()))).collect();
        let view = |name: &str| View {
            unready: (!ready.contains(&name)).then(String::new),
            leader: "a".to_owned(),
            tolerance: Some(usize::from(cause.is_none())),
            status: causes.clone(),
            metric: causes.clone(),
            alerts: cause.iter().map(|_| "member_down".to_owned()).collect(),
            rollout_passed: cause.is_none(),
        };
        let views = ALL.map(|name| (name.to_owned(), view(name))).into();
        let (errors, stopped, errors_after_stop) = (Vec::new(), Vec::new(), Vec::new());
        let (from, to) = (0, 12 * SECOND);
        let audit = Audit { defect, affected, from, to, views, errors, stopped, errors_after_stop };
        let both = |at: &&str| {
            [Action::Scrape, Action::Delete { group: "g".into() }]
                .map(|action| op(9 * SECOND, at, action, true))
        };
        Record { audit, ops: ready.iter().flat_map(both).collect(), terms: [1, 1] }
    }

    fn view(&mut self, at: &str) -> &mut View {
        self.audit.views.get_mut(at).unwrap()
    }

    fn fail_push(&mut self, second: u64, at: &str) {
        let push = Action::Put { group: "g".into(), cells: [].into() };
        self.ops.push(op(second * SECOND, at, push, false));
    }

    fn fail_after_stop(&mut self) -> &mut Record {
        self.audit.errors_after_stop.push("503".to_owned());
        self
    }
}

fn slow() -> Record {
    Record::new(Defect::SlowSync(Duration::from_secs(2)), &ALL, None, &ALL)
}

fn hung() -> Record {
    Record::new(Defect::HungSync, &["c"], Some("disk"), &["a", "b"])
}

fn all_hung() -> Record {
    Record::new(Defect::HungSync, &ALL, Some("disk"), &[])
}

fn all_full() -> Record {
    Record::new(Defect::FullDisk, &ALL, Some("space"), &ALL)
}

/// A valid record, a change to it, and exactly the checkers that must then fail.
type Row = (fn() -> Record, fn(&mut Record), &'static [&'static str]);

const ROWS: &[Row] = &[
    (slow, |_| (), &[]),
    (slow, |it| it.terms = [1, 2], AVAILABILITY),
    (slow, |it| _ = it.fail_after_stop(), BOTH),
    (slow, |it| it.view("b").rollout_passed = false, DIAGNOSIS),
    (slow, |it| it.view("b").tolerance = Some(0), DIAGNOSIS),
    (hung, |it| it.terms = [1, 2], &[]),
    (hung, |it| it.fail_push(8, "a"), &[]),
    (hung, |it| it.fail_push(11, "c"), &[]),
    (hung, |it| it.fail_push(11, "a"), AVAILABILITY),
    (hung, |it| it.ops[0].returned = 11 * SECOND, AVAILABILITY),
    (hung, |it| it.ops[3].returned = 11 * SECOND, AVAILABILITY),
    (hung, |it| it.audit.errors.push("503".to_owned()), AVAILABILITY),
    (hung, |it| it.view("c").unready = None, DIAGNOSIS),
    (hung, |it| it.view("b").tolerance = None, DIAGNOSIS),
    (hung, |it| it.view("b").status.clear(), DIAGNOSIS),
    (hung, |it| it.view("b").alerts.clear(), DIAGNOSIS),
    (hung, |it| drop(it.view("a").metric.insert("c".to_owned(), "link".to_owned())), DIAGNOSIS),
    (hung, |it| drop(it.view("c").status.insert("b".to_owned(), "disk".to_owned())), DIAGNOSIS),
    (hung, |it| it.fail_after_stop().view("c").rollout_passed = true, DIAGNOSIS),
    (all_hung, |it| it.fail_after_stop().view("c").rollout_passed = true, &[]),
    (all_hung, |it| it.fail_after_stop().view("c").tolerance = Some(1), DIAGNOSIS),
    (all_full, |it| it.fail_push(11, "a"), &[]),
    (all_full, |it| _ = it.fail_after_stop(), AVAILABILITY),
    (all_full, |it| it.view("a").unready = Some(String::new()), DIAGNOSIS),
];

pub(super) fn each_violation_is_caught() -> Result<(), Failed> {
    for (number, (valid, change, caught_by)) in ROWS.iter().enumerate() {
        let mut record = valid();
        change(&mut record);
        let status_samples =
            record.terms.map(|term| StatusSample { term, ..StatusSample::default() });
        let (audits, status_samples) = (vec![record.audit], status_samples.into());
        let evidence = Evidence { audits, status_samples, ..Evidence::default() };
        let history = History { ops: record.ops, ..History::default() };
        for checker in BOTH {
            match (verdict_of(&history, &evidence, checker), caught_by.contains(checker)) {
                (Finding::Pass, false) | (Finding::Fail(_), true) => {}
                (finding, _) => return Err(format!("row {number}, {checker}: {finding:?}")),
            }
        }
    }
    Ok(())
}
