//! How a replica without a cluster gets one: it looks at its peers until it may join or form one.
//!
//! No replica is special. A cluster that exists is joined, always. One is formed only when exactly
//! the expected number of replicas are there, all of them without a cluster and all seeing each
//! other; then the one with the lowest name begins, and the others find it to be the cluster's.
//! In every other case a replica waits and says what for.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::raft::peers::discovery::{Round, Seen};
use crate::storage::NO_CLUSTER;

use super::case::{Verdict, Why};
use super::trust;

/// A cluster that no quorum has led for longer has no leader.
const LED_WITHIN: Duration = Duration::from_secs(5);

/// What to do after a look around. `cluster`: the one that it has found before, or none.
pub(super) fn decide(
    me: &Seen,
    round: &Round,
    cluster: [u8; 16],
    invited_to: Option<[u8; 16]>,
) -> Verdict {
    // Two new disks may be copies of one as well.
    if !round.twins.is_empty() || trust::has_forgotten(round) {
        return Verdict::BeginAnew(Why::Forgotten);
    }
    match cluster_of(me, round, invited_to) {
        Err(reason) => Verdict::Wait(reason),
        // It may have voted in the one that it found before.
        Ok(Some(found)) if ![NO_CLUSTER, found].contains(&cluster) => {
            Verdict::BeginAnew(Why::Forgotten)
        }
        Ok(Some(found)) => Verdict::Join(found),
        Ok(None) => form(me, round),
    }
}

/// The cluster to join, if there is one; or why it is not to be told yet.
fn cluster_of(
    me: &Seen,
    round: &Round,
    invited_to: Option<[u8; 16]>,
) -> Result<Option<[u8; 16]>, String> {
    let there = || round.seen.values().filter(|seen| seen.initialized);
    // One that is just being formed has no leader before its voters have joined.
    let counting = there().find(|seen| seen.membership.get_node(&me.node).is_some());
    if let Some(cluster) = counting.map(|seen| seen.cluster).or(invited_to) {
        return Ok(Some(cluster));
    }
    let led: BTreeSet<_> =
        there().filter(|s| s.is_led_within(LED_WITHIN)).map(|seen| seen.cluster).collect();
    match (led.first(), there().next()) {
        (Some(_), _) if led.len() > 1 => {
            Err("the peers belong to different clusters; correct --cluster.join".to_owned())
        }
        (Some(cluster), _) => Ok(Some(*cluster)),
        (None, None) => Ok(None),
        // Whoever joined it now would wait for it, even when nobody has anything of it any more.
        (None, Some(Seen { member, .. })) => Err(format!(
            "{0} belongs to a cluster that has no leader: start its other members, with their disks; if those \
             are gone for good, `quorumgate recover` goes on from the disk of {0}; only to start afresh, \
             without any of its pushes, empty its folder, too",
            member.name
        )),
    }
}

/// Forms a cluster, if it is this replica's turn.
fn form(me: &Seen, round: &Round) -> Verdict {
    let all = match may_form(me, round) {
        Err(reason) => return Verdict::Wait(reason),
        // Nobody has anything of the cluster that it waited for.
        Ok(_) if me.adopted => return Verdict::BeginAnew(Why::Forgotten),
        Ok(all) => all,
    };
    // Its node id changes, and a cluster with the old one among its voters would lack it.
    if let Some(other) = all.iter().find(|seen| seen.adopted) {
        return Verdict::Wait(format!(
            "waiting for {} to form the cluster or to begin anew; if that lasts, empty its folder",
            other.member.name
        ));
    }
    let first = all.iter().min_by_key(|seen| &seen.member.name);
    match first.filter(|first| first.node != me.node) {
        Some(first) => {
            Verdict::Wait(format!("waiting for {} to form the cluster", first.member.name))
        }
        None => Verdict::Form(all.iter().map(|seen| (seen.node, seen.member.clone())).collect()),
    }
}

/// Everybody who forms the cluster, or why nobody does yet.
fn may_form<'a>(me: &'a Seen, round: &'a Round) -> Result<Vec<&'a Seen>, String> {
    let all: Vec<&Seen> = std::iter::once(me).chain(round.seen.values()).collect();
    let names: BTreeSet<&str> = all.iter().map(|seen| seen.member.name.as_str()).collect();
    let here = names.iter().copied().collect::<Vec<_>>().join(", ");
    let rest = match (round.silent.is_empty(), round.seen.is_empty()) {
        (false, _) => format!("no answer: {}", round.silent.join("; ")),
        (true, true) => "--cluster.join leads to this replica only".to_owned(),
        (true, false) => "--cluster.join leads to no others".to_owned(),
    };
    if me.expect == 0 {
        return Err(format!(
            "no peer belongs to a cluster to join, and without --cluster.bootstrap-expect none is \
             formed; {rest}"
        ));
    }
    if names.len() < all.len() {
        let members = || all.iter().map(|seen| &seen.member);
        let alike = members().filter(|one| members().filter(|m| m.name == one.name).count() > 1);
        let alike: Vec<_> = alike.map(|one| format!("{} at {}", one.name, one.address)).collect();
        let alike = alike.join(", ");
        return Err(format!(
            "several replicas have the same name (--cluster.name): {alike}; a folder keeps its first \
             name, so give another one together with a new folder"
        ));
    }
    if all.len() < me.expect {
        let (count, expect) = (all.len(), me.expect);
        return Err(format!("{count} of {expect} replicas are here: {here}; {rest}"));
    }
    if let Some(other) = all.iter().find(|seen| seen.expect != me.expect) {
        let (name, theirs, ours) = (&other.member.name, other.expect, me.expect);
        return Err(format!(
            "{name} expects {theirs} replicas (--cluster.bootstrap-expect), not {ours}"
        ));
    }
    if all.len() > me.expect {
        let (count, expect) = (all.len(), me.expect);
        return Err(format!(
            "{count} replicas are here, not {expect}: {here}. Stop who does not belong, or correct \
             --cluster.bootstrap-expect"
        ));
    }
    if !round.silent.is_empty() {
        return Err(format!("no answer: {}", round.silent.join("; ")));
    }
    let everybody: BTreeSet<u64> = all.iter().map(|seen| seen.node).collect();
    match all.iter().find(|seen| seen.node != me.node && seen.sees != everybody) {
        Some(blind) => Err(format!("{} does not see all the others yet", blind.member.name)),
        None => Ok(all),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::Member;

    fn seen(node: u64, name: &str, sees: &[u64]) -> Seen {
        let (name, address) = (name.to_owned(), format!("{name}:1"));
        let member = Member { name, address, ..Member::default() };
        Seen { sees: sees.iter().copied().collect(), ..Seen::blank(node, member, 3) }
    }

    fn look(me: &Seen, round: &Round) -> Verdict {
        decide(me, round, NO_CLUSTER, None)
    }

    fn round(seen: impl IntoIterator<Item = Seen>) -> Round {
        let seen = seen.into_iter().map(|seen| (seen.node, seen)).collect();
        Round { seen, ..Round::default() }
    }

    fn waits(me: &Seen, round: &Round, text: &str) {
        match look(me, round) {
            Verdict::Wait(reason) => assert!(reason.contains(text), "{reason}"),
            other => panic!("{other:?}"),
        }
    }

    const ALL: &[u64] = &[1, 2, 3];

    #[test]
    fn the_lowest_name_forms_a_cluster_of_all_that_see_each_other() {
        let (a, b, c) = (seen(3, "a", ALL), seen(2, "b", ALL), seen(1, "c", ALL));
        let Verdict::Form(members) = look(&a, &round([b.clone(), c.clone()])) else { panic!() };
        assert_eq!(members.keys().copied().collect::<Vec<_>>(), ALL);
        assert_eq!(members[&2].name, "b");
        waits(&b, &round([a.clone(), c.clone()]), "waiting for a");
        waits(&c, &round([a, b]), "waiting for a");
    }

    #[test]
    fn an_existing_cluster_is_joined_whatever_else_is_seen() {
        let me = seen(1, "a", ALL);
        let there = Seen { cluster: [7; 16], initialized: true, led: true, ..seen(2, "b", &[]) };
        let both = round([there.clone(), seen(3, "c", ALL)]);
        assert_eq!(look(&me, &both), Verdict::Join([7; 16]));
        // Adopting an id is not belonging to the cluster.
        let adopted = Seen { initialized: false, ..there.clone() };
        waits(&me, &round([adopted]), "2 of 3 replicas");
        // Whoever joined one that nobody leads might wait for a disk that is emptied next.
        let leaderless = Seen { led: false, ..there.clone() };
        waits(
            &me,
            &round([leaderless, seen(3, "c", ALL)]),
            "b belongs to a cluster that has no leader",
        );
        let other = Seen { node: 4, cluster: [8; 16], ..there.clone() };
        waits(&me, &round([there, other]), "different clusters");
    }

    /// Power was cut while a first cluster was being formed, and nothing of it is left but its id.
    #[test]
    fn who_waited_for_another_cluster_begins_anew_before_one_is_formed() {
        let (a, b, c) = (seen(1, "a", ALL), seen(2, "b", ALL), seen(3, "c", ALL));
        let adopted = Seen { adopted: true, ..b };
        waits(&a, &round([adopted.clone(), c.clone()]), "b to form the cluster or to begin anew");
        assert_eq!(
            look(&adopted, &round([a.clone(), c.clone()])),
            Verdict::BeginAnew(Why::Forgotten)
        );
        // As long as one is missing, it may be the one that has something of that cluster.
        waits(&adopted, &round([a.clone()]), "2 of 3 replicas");
        let first = Seen { adopted: true, ..a };
        assert_eq!(look(&first, &round([adopted, c])), Verdict::BeginAnew(Why::Forgotten));
    }

    #[test]
    fn whoever_is_unsure_waits_and_says_why() {
        let (a, b, c) = (seen(1, "a", ALL), seen(2, "b", ALL), seen(3, "c", ALL));
        let silent = Round { silent: vec!["c:1: gone".to_owned()], ..round([b.clone()]) };
        waits(&a, &silent, "2 of 3 replicas are here: a, b; no answer: c:1: gone");
        let one_more = Round { silent: silent.silent, ..round([b.clone(), c.clone()]) };
        waits(&a, &one_more, "no answer: c:1");
        let blind = Seen { sees: BTreeSet::from([1, 3]), ..c.clone() };
        waits(&a, &round([b.clone(), blind]), "c does not see all");
        waits(&a, &round([b.clone(), c.clone(), seen(4, "d", ALL)]), "4 replicas are here, not 3");
        waits(&a, &round([b.clone(), Seen { expect: 5, ..c.clone() }]), "c expects 5");
        let namesake = Seen { member: a.member.clone(), ..b.clone() };
        waits(&a, &round([namesake, c.clone()]), "the same name");
        let never = Seen { expect: 0, ..a };
        waits(&never, &round([b, c]), "--cluster.bootstrap-expect");
    }

    #[test]
    fn a_replica_that_expects_no_other_begins_alone() {
        let me = Seen { expect: 1, ..seen(1, "a", &[1]) };
        assert!(matches!(look(&me, &round([])), Verdict::Form(members) if members.len() == 1));
    }
}
