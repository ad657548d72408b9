//! `ctl rollout check`: whether the cluster keeps its quorum while its members restart one at a time.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, sleep, timeout};

use crate::api::cluster::{ClusterInfo, Member};
use crate::ctl::args::Rollout;
use crate::ctl::progress::Progress;
use crate::ctl::remote::failover::RETRY_PAUSE;
use crate::ctl::status::cluster::describe_unsteady;
use crate::ctl::status::survey::{STRAGGLER_WAIT, Survey, survey};
use crate::ctl::table::cell;
use crate::ctl::{Answer, Environment, Failure};
use crate::quorum::{Ability, Fault, STEADY_AFTER, majority};

/// Makes `ctl rollout check` a deployment hook. Its value is the advice that follows a rejection.
///
/// A hook ignores `--help`. The Helm chart of 0.5.0 passes that flag, and would otherwise skip the check.
pub(in crate::ctl) const HOOK_VARIABLE: &str = "QUORUMGATE_ROLLOUT_HOOK";
/// The advice of a hook that cannot read the cluster status.
const UNCHECKED_VARIABLE: &str = "QUORUMGATE_ROLLOUT_UNCHECKED";

/// A cluster with a working majority has a leader again within this time.
const FAILOVER_MAX: Duration = Duration::from_secs(10);

/// The result of one attempt.
enum Verdict {
    Allowed(&'static str),
    Rejected(String),
    /// Too few voters can be following a leader. If that lasts, the rollout may be the repair.
    Outage,
}

/// Repeats the check until it passes or `--timeout` ends, because a voter may be about to return.
pub(in crate::ctl) async fn check(args: &Rollout) -> Result<Answer, Failure> {
    let names: Vec<&str> = args.names.split(',').map(str::trim).collect();
    let progress = Progress::shown_if(true);
    progress.step("Checking the voters");
    repeat(args.remote.timeout, args.hook_advice.as_deref(), || attempt(args, &names)).await
}

async fn repeat<F: Future<Output = Result<Verdict, Failure>>>(
    limit: Duration,
    hook_advice: Option<&str>,
    attempt: impl Fn() -> F,
) -> Result<Answer, Failure> {
    let is_hook = hook_advice.is_some();
    let start = Instant::now();
    let mut rejection = None;
    let mut outage_since = start;
    let mut rejected_at = None;
    let failure = loop {
        let verdict = attempt().await;
        let now = Instant::now();
        // Replicas in a crash loop alternate between no leader and no response. A hook allows both.
        let is_outage = matches!(verdict, Ok(Verdict::Outage)) || (is_hook && verdict.is_err());
        if !is_outage {
            outage_since = now;
        }
        let has_lasted = is_outage && now - outage_since >= FAILOVER_MAX.min(limit);
        if !matches!(verdict, Ok(Verdict::Allowed(_))) {
            rejected_at = (verdict.is_ok() || rejected_at.is_some()).then_some(now);
        } else if rejected_at.is_some_and(|at| now - at < STEADY_AFTER) {
            // A voter whose health alternates must not pass on one good sample.
            sleep(RETRY_PAUSE).await;
            continue;
        }
        let mut reject = |why: String| Failure::Local(rejection.insert(why).clone());
        let failure = match verdict {
            Ok(Verdict::Allowed(text)) => return Ok(Answer::ok(format!("{text}\n"))),
            Ok(Verdict::Outage) if has_lasted => {
                return Ok(Answer::ok("the cluster has no quorum to lose\n".to_owned()));
            }
            Ok(Verdict::Outage) => {
                reject("the cluster has just lost its leader; repeat the check.".to_owned())
            }
            Ok(Verdict::Rejected(why)) => reject(why),
            Err(failure) if has_lasted && now - start >= limit => return Err(failure),
            Err(failure) => failure,
        };
        // A hook runs only once, so it waits to see whether an outage lasts.
        if now - start >= limit && !(is_hook && is_outage) {
            break failure;
        }
        sleep(RETRY_PAUSE).await;
    };
    let why = rejection.ok_or(failure)?;
    let advice = hook_advice.unwrap_or_default();
    Ok(Answer::with_notice(String::new(), 1, &format!("{why}\n{advice}")))
}

/// The result of a hook that cannot read the cluster status. That must not block a first installation,
/// a repair, or a change of credentials.
pub(in crate::ctl) fn skipped(failure: &Failure, environment: &Environment) -> Answer {
    let advice = environment.get(UNCHECKED_VARIABLE).ok().flatten().unwrap_or_default();
    Answer::with_notice(
        String::new(),
        0,
        &format!("the rollout was not checked: {failure}\n{advice}"),
    )
}

async fn attempt(args: &Rollout, names: &[&str]) -> Result<Verdict, Failure> {
    let survey = survey(&args.remote).await?;
    let info = &survey.best.info;
    let url = &survey.best.response.endpoint;
    if info.known_members().is_empty() {
        return Err(Failure::NoCluster(format!("{url}: {}", cell(info.waits_for.as_ref()))));
    }
    if let Err(why) = info.check_version() {
        return Ok(Verdict::Rejected(format!("{url}: {why}.")));
    }
    // A hook's names are generated. They may add members while others are about to be removed.
    if args.hook_advice.is_none() {
        check_spelling(names, info.known_members())?;
    }
    let position = |member: &&Member| names.iter().position(|name| *name == member.name);
    let mut order: Vec<&Member> = info.voters().filter(|it| position(it).is_some()).collect();
    order.sort_by_key(position);
    if order.is_empty() {
        return Err(Failure::Local("none of the names is a voter; see `ctl status`".to_owned()));
    }
    Ok(if info.members.iter().any(|it| it.name == info.leader && it.reachable) {
        judge(info, &order)
    } else if shows_outage(&survey, order.len()).await {
        Verdict::Outage
    } else {
        Verdict::Rejected(format!(
            "{} reaches no leader, but the other voters may have a quorum; the check needs an \
             --endpoint for each voter, and a network path to it.",
            info.replica
        ))
    })
}

/// Whether no quorum is left beside the voters that have no leader or do not run. A replica cannot
/// tell a partition from the death of its peers, so each view counts only for its own replica.
async fn shows_outage(Survey { best, others, silent }: &Survey<'_>, named: usize) -> bool {
    let views = || others.iter().chain([best]).map(|view| &view.info);
    let hears_leader =
        |view: &ClusterInfo| !view.leader.is_empty() || view.has_issue("leader_unreachable");
    if views().any(hears_leader) {
        return false;
    }
    let has_view = |voter: &&Member| views().any(|view| view.replica == voter.name);
    let leaderless = best.info.voters().filter(has_view).count();
    let needed = best.info.voter_count() + 1 - majority(best.info.voter_count());
    // The names behind silent endpoints are unknown, so these count only if no voter is left out.
    let silent: BTreeSet<&str> = silent.iter().map(|it| it.authority.as_str()).collect();
    leaderless >= needed
        || (leaderless + silent.len() >= needed.max(named)
            && !join_all(silent.into_iter().map(is_vacant)).await.contains(&false))
}

/// Whether nothing runs at an address: it refuses connections, or has no DNS record, like a deleted
/// pod. A timeout proves nothing, because this tool may be on the wrong side of a partition.
async fn is_vacant(authority: &str) -> bool {
    let probe = async {
        let addresses = match lookup_host(authority).await {
            Ok(addresses) => addresses,
            // A DNS outage proves nothing either. Only the text tells it apart: glibc's, or musl's.
            Err(err) => {
                return !["Temporary", "Try again"].iter().any(|it| err.to_string().contains(it));
            }
        };
        let result = TcpStream::connect(&*addresses.collect::<Vec<_>>()).await;
        result.is_err_and(|err| err.kind() == ErrorKind::ConnectionRefused)
    };
    timeout(STRAGGLER_WAIT, probe).await.unwrap_or(false)
}

/// Rejects an unknown name beside an omitted voter: with a typo, the cluster would look smaller.
fn check_spelling(names: &[&str], members: &[Member]) -> Result<(), Failure> {
    let unknown = names.iter().find(|name| members.iter().all(|it| it.name != **name));
    let omitted = members.iter().find(|it| it.voter && !names.contains(&it.name.as_str()));
    unknown.zip(omitted).map_or(Ok(()), |(unknown, omitted)| {
        let omitted = &omitted.name;
        Err(Failure::Local(format!(
            "{unknown} is not a member, and the voter {omitted} is not named; check the names"
        )))
    })
}

/// Judges a cluster that has a leader. Each voter is up before the next one in `order` restarts.
fn judge(info: &ClusterInfo, order: &[&Member]) -> Verdict {
    let quorum = info.quorum();
    // Once pushes are rejected, only scrapes and deletes can be lost, and full disks still serve those.
    let is_full = info.has_issue("no_room");
    let needed = if is_full { Ability::Commit } else { Ability::AcceptPushes };
    let issues =
        info.troubles.iter().map(|issue| issue.text.clone()).chain(describe_unsteady(info));
    let stopping = info
        .voters()
        .filter(|it| it.reachable && quorum.member(it.id).is_some_and(|it| it.is_stopping));
    let issues = issues.chain(stopping.map(|voter| format!("{} is stopping", voter.name)));
    let why: String = issues.flat_map(|text| ["; ".to_owned(), text]).collect();
    let unsafe_now = Verdict::Rejected(format!("the cluster may not survive a restart{why}."));
    if quorum.reliable().ability() < needed {
        return unsafe_now;
    }
    let ids: Vec<u64> = order.iter().map(|voter| voter.id).collect();
    let Some(first) = quorum.first_unsafe_restart(&ids) else {
        return Verdict::Allowed(if is_full {
            "the cluster keeps its quorum for scrapes and deletes, but has no disk space for pushes"
        } else {
            "the cluster keeps its quorum during the rollout"
        });
    };
    let mut remaining = order.iter().skip_while(|voter| voter.id != first);
    let first = remaining.next().map_or("", |voter| voter.name.as_str());
    let is_down = |id| {
        quorum
            .member(id)
            .and_then(|it| quorum.fault_of(it))
            .is_some_and(|it| !is_full || it != Fault::Space)
    };
    let down: Vec<&str> =
        remaining.filter(|it| is_down(it.id)).map(|it| it.name.as_str()).collect();
    match (down.is_empty(), order.len()) {
        (true, ..3) => {
            Verdict::Allowed("with fewer than 3 voters, each restart interrupts the service")
        }
        (true, _) => unsafe_now,
        (false, voters) => Verdict::Rejected(format!(
            "restarting {first} would lose the quorum of {} voters; first repair the voters that are down ({}).",
            majority(voters),
            down.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::cluster::{Evidence, Issue};

    /// In the order of restarts: `+` is up, `-` unreachable, `!` not replicating, and `f` full.
    fn allows(kinds: &str, has_room: bool) -> bool {
        let voter = |(kind, id)| {
            let faults = [('-', "unreachable"), ('!', "stopped"), ('f', "space")];
            let fault = faults.iter().find(|it| it.0 == kind).map(|it| it.1.to_owned());
            let evidence = Some(Evidence { fault, disk_full: !has_room, ..Evidence::default() });
            Member { id, voter: true, reachable: kind != '-', evidence, ..Member::default() }
        };
        // Low memory must not affect the verdict: the rollout may raise the limit.
        let reason = if has_room { "memory_low" } else { "no_room" };
        let info = ClusterInfo {
            members: kinds.chars().zip(0..).map(voter).collect(),
            troubles: vec![Issue { reason: reason.to_owned(), ..Issue::default() }],
            ..ClusterInfo::default()
        };
        matches!(judge(&info, &info.voters().collect::<Vec<_>>()), Verdict::Allowed(_))
    }

    /// One verdict for each 3 s, and the last one stays: `o` is an outage, `r` a rejection, `a` allowed,
    /// and `-` no response.
    #[tokio::test(start_paused = true)]
    async fn a_hook_allows_the_repair_of_a_crash_loop_but_waits_out_a_failover() {
        for (cases, code) in
            [("o - -o o- o-o- -ro- rro ar rra", 0), ("r oor --r rrroor rrr-r rarar raaar", 1)]
        {
            for kinds in cases.split_whitespace() {
                let start = Instant::now();
                let attempt = || {
                    let at = usize::try_from(start.elapsed().as_secs() / 3).unwrap();
                    std::future::ready(match kinds.chars().take(at + 1).last() {
                        Some('o') => Ok(Verdict::Outage),
                        Some('a') => Ok(Verdict::Allowed("")),
                        Some('r') => Ok(Verdict::Rejected(String::new())),
                        _ => Err(Failure::Local(String::new())),
                    })
                };
                let result = repeat(FAILOVER_MAX, Some(""), attempt).await;
                assert_eq!(
                    result.unwrap_or_else(|it| skipped(&it, &Environment::default())).code,
                    code,
                    "{kinds}"
                );
            }
        }
    }

    #[test]
    fn a_rollout_is_rejected_only_if_it_loses_a_quorum_that_it_could_keep() {
        for (has_room, allowed, rejected) in [
            (
                true,
                "+ ++ +++ -++ f++ +++++ ++++- --+++ -+++-",
                "++- +-+ ++! ++f --+ !!! +++- +++-- +-+-+",
            ),
            (false, "+++ +ff fff -ff", "ff- +f!"),
        ] {
            for (cases, expected) in [(allowed, true), (rejected, false)] {
                for kinds in cases.split_whitespace() {
                    assert_eq!(allows(kinds, has_room), expected, "{kinds} {has_room}");
                }
            }
        }
    }
}
