//! A short valid history of expiry and deletion by selector, and each way of breaking it.

use super::{Failed, verdict_of};
use crate::checkers::{Evidence, Finding};
use crate::history::History;
use crate::history::sweeps::{GroupId, SweepAction, SweepOp};

const A: GroupId = (0, 0);
const B: GroupId = (0, 1);
const EXPIRING: GroupId = (1, 2);

/// One request every ten nanoseconds.
const VALID: [(SweepAction, &[GroupId]); 9] = [
    (SweepAction::Push(A, None), &[]),
    (SweepAction::Push(B, None), &[]),
    (SweepAction::Push(EXPIRING, Some(25)), &[]),
    (SweepAction::Push(EXPIRING, Some(25)), &[]),
    (SweepAction::Delete(0), &[A, B]),
    (SweepAction::List, &[EXPIRING]),
    (SweepAction::List, &[]),
    (SweepAction::List, &[]),
    (SweepAction::LastList, &[]),
];

type Break = fn(&mut [SweepOp]);

const BROKEN: [(&str, Break); 9] = [
    ("expired early", |ops| ops[5].listed = Some([].into())),
    ("has still not expired", |ops| ops[8].listed = Some([EXPIRING].into())),
    ("reappeared", |ops| ops[7].listed = Some([EXPIRING].into())),
    ("two lists differ", |ops| ops[6].index = ops[5].index),
    ("survived its deletion", |ops| ops[6].listed = Some([A, B].into())),
    ("partial deletion", |ops| (ops[4].index, ops[6].listed) = (None, Some([A].into()))),
    ("deleted more", |ops| ops[4].listed = Some([A, B, EXPIRING].into())),
    ("not listed as deleted", |ops| ops[4].listed = Some([A].into())),
    ("too few", |ops| ops[8].listed = None),
];

fn verdict(change: Break) -> Finding {
    let op = |((action, listed), at): (&(SweepAction, &[GroupId]), u64)| {
        let listed = Some(listed.iter().copied().collect());
        SweepOp { action: *action, called: 10 * at, returned: 10 * at + 1, index: Some(at), listed }
    };
    let mut sweeps: Vec<_> = VALID.iter().zip(0..).map(op).collect();
    change(&mut sweeps);
    verdict_of(&History::default(), &Evidence { sweeps, ..Evidence::default() }, "sweeps")
}

pub(super) fn each_fault_is_named() -> Result<(), Failed> {
    for (expected, change) in BROKEN {
        let found = verdict(change);
        if !matches!(&found, Finding::Fail(text) if text.contains(expected)) {
            return Err(format!("{expected}: {found:?}"));
        }
    }
    let right = verdict(|_| {});
    if right == Finding::Pass { Ok(()) } else { Err(format!("{right:?}")) }
}
