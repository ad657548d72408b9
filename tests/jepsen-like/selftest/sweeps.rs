//! A short story of deadlines and selectors that is right, and each way of breaking it.

use super::{Failed, verdict_of};
use crate::checkers::{Evidence, Finding};
use crate::history::History;
use crate::history::sweeps::{Deed, Member, Sweep};

const A: Member = (0, 0);
const B: Member = (0, 1);
const MORTAL: Member = (1, 2);

/// One request every ten nanoseconds.
const STORY: [(Deed, &[Member]); 9] = [
    (Deed::Push(A, None), &[]),
    (Deed::Push(B, None), &[]),
    (Deed::Push(MORTAL, Some(25)), &[]),
    (Deed::Push(MORTAL, Some(25)), &[]),
    (Deed::Delete(0), &[A, B]),
    (Deed::List, &[MORTAL]),
    (Deed::List, &[]),
    (Deed::List, &[]),
    (Deed::LastList, &[]),
];

type Break = fn(&mut [Sweep]);

const BROKEN: [(&str, Break); 9] = [
    ("has gone early", |ops| ops[5].listed = Some([].into())),
    ("has still not expired", |ops| ops[8].listed = Some([MORTAL].into())),
    ("has come back", |ops| ops[7].listed = Some([MORTAL].into())),
    ("two lists differ", |ops| ops[6].index = ops[5].index),
    ("outlived its deletion", |ops| ops[6].listed = Some([A, B].into())),
    ("half a deletion", |ops| (ops[4].index, ops[6].listed) = (None, Some([A].into()))),
    ("more went", |ops| ops[4].listed = Some([A, B, MORTAL].into())),
    ("not among what went", |ops| ops[4].listed = Some([A].into())),
    ("too little", |ops| ops[8].listed = None),
];

fn verdict(change: Break) -> Finding {
    let op = |((deed, listed), at): (&(Deed, &[Member]), u64)| {
        let listed = Some(listed.iter().copied().collect());
        Sweep { deed: *deed, called: 10 * at, returned: 10 * at + 1, index: Some(at), listed }
    };
    let mut sweeps: Vec<_> = STORY.iter().zip(0..).map(op).collect();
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
