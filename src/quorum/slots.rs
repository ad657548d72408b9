//! Decides whether a caught-up learner is promoted, and which voter it replaces.
//!
//! Every voter raises the quorum size, including one that joined by mistake. So the number of voters is
//! limited to a target: `--cluster.bootstrap-expect`, which `ctl member add` or `promote` raises.

use std::time::Duration;

use super::model::majority;

/// The operator's settings for voters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Policy {
    /// The target voter count (`--cluster.bootstrap-expect`); 0: not set.
    pub(crate) expect: usize,
    /// `--cluster.replace-after`: the downtime after which any learner may replace a voter.
    pub(crate) replace_after: Option<Duration>,
}

/// A voter as another member sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Voter<'a> {
    pub(crate) id: u64,
    pub(crate) name: &'a str,
    /// How long the voter has been unresponsive; `None`: it responds.
    pub(crate) down_for: Option<Duration>,
}

/// The voter slot that a learner is promoted into, highest priority first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum VoterSlot {
    /// The slot of an unresponsive voter with the learner's name.
    SameName,
    /// A vacant slot.
    Vacant,
    /// The slot of this dead voter, which has another name.
    Replacing(u64),
}

/// Why a learner is not promoted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PromotionBlocker {
    #[error("it does not vote, since a voter has the same name")]
    DuplicateName,
    #[error(
        "it does not vote, since the cluster has reached its target voter count ({0}); \
         `quorumgate ctl member promote` raises that"
    )]
    Full(usize),
    #[error("it does not vote yet, since that would raise the quorum while {0} is down")]
    Quorum(String),
    #[error("it replaces {0} once that voter has been down for {1:?}")]
    InReserve(String, Duration),
}

/// Finds a slot for the caught-up learner `name`. `target` is the target voter count; 0: unlimited.
pub(crate) fn slot_for(
    name: &str,
    voters: &[Voter<'_>],
    target: usize,
    replace_after: Option<Duration>,
) -> Result<VoterSlot, PromotionBlocker> {
    let mut same_name = voters.iter().filter(|voter| voter.name == name).peekable();
    if same_name.peek().is_some() {
        let down = same_name.all(|voter| voter.down_for.is_some());
        return if down { Ok(VoterSlot::SameName) } else { Err(PromotionBlocker::DuplicateName) };
    }
    let has_vacancy = target == 0 || voters.len() < target;
    let longest = voters.iter().filter_map(|voter| Some((voter.down_for?, voter)));
    let Some((down_for, down)) = longest.max_by_key(|(down_for, _)| *down_for) else {
        return has_vacancy.then_some(VoterSlot::Vacant).ok_or(PromotionBlocker::Full(target));
    };
    let keeps_quorum = majority(voters.len() + 1) == majority(voters.len());
    if target == 0 || (has_vacancy && keeps_quorum) {
        return Ok(VoterSlot::Vacant);
    }
    match replace_after {
        Some(after) if down_for > after => Ok(VoterSlot::Replacing(down.id)),
        Some(after) => Err(PromotionBlocker::InReserve(down.name.to_owned(), after)),
        None if has_vacancy => Err(PromotionBlocker::Quorum(down.name.to_owned())),
        None => Err(PromotionBlocker::Full(target)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AFTER: Duration = Duration::from_mins(10);

    /// `voters` has one character each: `+` responds, `-` is down, `=` has been down for longer than
    /// [`AFTER`]. Their ids and names are `1`, `2` and so on.
    fn slot(
        voters: &str,
        name: &str,
        target: usize,
        after: Option<Duration>,
    ) -> Result<VoterSlot, PromotionBlocker> {
        let down_for = |how: char| match how {
            '+' => None,
            '-' => Some(Duration::from_secs(2)),
            _ => Some(AFTER * 2),
        };
        let names = ["1", "2", "3", "4", "5"];
        let voters = voters.chars().zip(names).zip(1..);
        let voters = voters.map(|((how, name), id)| Voter { id, name, down_for: down_for(how) });
        slot_for(name, &voters.collect::<Vec<_>>(), target, after)
    }

    #[test]
    fn a_returning_replica_always_takes_its_own_slot() {
        for target in 0..=5 {
            for after in [None, Some(AFTER)] {
                for (voters, expected) in [
                    ("+++", Err(PromotionBlocker::DuplicateName)),
                    ("++-", Err(PromotionBlocker::DuplicateName)),
                    ("-++", Ok(VoterSlot::SameName)),
                    ("=+-", Ok(VoterSlot::SameName)),
                ] {
                    assert_eq!(slot(voters, "1", target, after), expected, "{voters} of {target}");
                }
            }
        }
    }

    #[test]
    fn a_new_replica_is_promoted_within_the_target_and_without_risking_quorum() {
        let (free, full) = (Ok(VoterSlot::Vacant), |target| Err(PromotionBlocker::Full(target)));
        let reserve = |name: &str| Err(PromotionBlocker::InReserve(name.to_owned(), AFTER));
        let quorum = |name: &str| Err(PromotionBlocker::Quorum(name.to_owned()));
        // Voters, target count, and the expected result with and without replacement.
        let table = [
            ("+", 0, free.clone(), free.clone()),
            ("+-", 0, free.clone(), free.clone()),
            ("++=", 0, free.clone(), free.clone()),
            ("+", 1, full(1), full(1)),
            ("+", 3, free.clone(), free.clone()),
            ("++", 3, free.clone(), free.clone()),
            ("+++", 3, full(3), full(3)),
            ("+++", 1, full(1), full(1)),
            ("+++", 5, free.clone(), free.clone()),
            // One voter is down, and a slot is vacant.
            ("+-", 3, free.clone(), free.clone()),
            ("+=", 3, free.clone(), free.clone()),
            ("++-", 5, reserve("3"), quorum("3")),
            ("++=", 5, Ok(VoterSlot::Replacing(3)), quorum("3")),
            ("+++-", 5, free.clone(), free),
            // One voter is down, and no slot is vacant.
            ("++-", 3, reserve("3"), full(3)),
            ("++=", 3, Ok(VoterSlot::Replacing(3)), full(3)),
            ("+++-", 4, reserve("4"), full(4)),
            ("++-", 1, reserve("3"), full(1)),
            // The voter that has been down longest is replaced.
            ("+=-++", 5, Ok(VoterSlot::Replacing(2)), full(5)),
            ("+-=++", 5, Ok(VoterSlot::Replacing(3)), full(5)),
        ];
        for (voters, target, replacing, never) in table {
            assert_eq!(slot(voters, "9", target, Some(AFTER)), replacing, "{voters} of {target}");
            assert_eq!(
                slot(voters, "9", target, None),
                never,
                "{voters} of {target}, no replacing"
            );
        }
    }
}
