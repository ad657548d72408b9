//! `ctl rollout check`: whether the cluster keeps its quorum while its members restart one at a time.

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::args::Rollout;
use super::members::RETRY_PAUSE;
use super::peers::Cluster;
use super::progress::Progress;
use super::{Failure, Output};
use crate::api::cluster::Member;

/// Makes `ctl rollout check` a deployment hook. Its value is the advice that follows a rejection.
///
/// A hook ignores `--help`. The Helm chart passes that flag, so that an older image, which lacks the
/// subcommand, succeeds without any effect.
pub(super) const HOOK_VARIABLE: &str = "QUORUMGATE_ROLLOUT_HOOK";

/// Repeats the check until it passes or `--timeout` ends, because a voter may be about to return.
pub(super) async fn check(args: &Rollout) -> Result<Output, Failure> {
    let names: Vec<&str> = args.names.split(',').map(str::trim).collect();
    let progress = Progress::shown_if(true);
    progress.step("Checking the voters");
    let deadline = Instant::now() + args.remote.timeout;
    let mut rejection = None;
    let failure = loop {
        let failure = match voters(args, &names).await.map(|voters| verdict(&voters)) {
            Ok(Ok(text)) => return Ok(Output::ok(format!("{text}\n"))),
            Ok(Err(why)) => Failure::Local(rejection.insert(why).clone()),
            Err(failure) => failure,
        };
        if Instant::now() >= deadline {
            break failure;
        }
        sleep(RETRY_PAUSE).await;
    };
    let why = rejection.ok_or(failure)?;
    let advice = args.hook_advice.as_deref().unwrap_or_default();
    Ok(Output::with_notice(String::new(), 1, &format!("{why}\n{advice}")))
}

/// The result of a hook that cannot read the cluster status. That must not block a first installation,
/// a repair, or a change of credentials.
pub(super) fn skipped(failure: &Failure) -> Output {
    Output::with_notice(String::new(), 0, &format!("the rollout was not checked: {failure}"))
}

/// The named voters in the order of `names`, according to the endpoint that reaches the most of them:
/// any one endpoint may be partitioned from the others.
async fn voters(args: &Rollout, names: &[&str]) -> Result<Vec<Member>, Failure> {
    let views = args.remote.endpoints.chunks(1).map(|endpoint| async move {
        let members = Cluster::find(endpoint, args.remote.timeout).await?.info.members;
        // A hook's names are generated. They may add members while others are about to be removed.
        if args.hook_advice.is_none() {
            check_spelling(names, &members)?;
        }
        let position = |member: &Member| names.iter().position(|name| *name == member.name);
        let mut voters: Vec<Member> =
            members.into_iter().filter(|it| it.voter && position(it).is_some()).collect();
        voters.sort_by_key(position);
        Ok::<_, Failure>(voters)
    });
    let rank = |view: &Result<Vec<Member>, Failure>| view.as_ref().ok().map(|it| count_up(it));
    let best = join_all(views).await.into_iter().max_by_key(rank).transpose()?;
    let unknown = || Failure::Local("none of the names is a voter; see `ctl status`".to_owned());
    best.filter(|voters| !voters.is_empty()).ok_or_else(unknown)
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

/// Whether a voter responds and replicates.
fn is_up(voter: &Member) -> bool {
    voter.reachable && voter.detail.is_none()
}

fn count_up(voters: &[Member]) -> usize {
    voters.iter().filter(|voter| is_up(voter)).count()
}

/// Why the voters may restart in this order, or why not. Each is up before the next one restarts, so
/// a rollout that begins with the voters that are down repairs the cluster.
fn verdict(voters: &[Member]) -> Result<&'static str, String> {
    let quorum = voters.len() / 2 + 1;
    if count_up(voters) < quorum {
        return Ok("the cluster has no quorum to lose");
    }
    if count_up(voters) == voters.len() && voters.len() == quorum {
        return Ok("with fewer than 3 voters, each restart interrupts the service");
    }
    let mut remaining = voters.iter().skip_while(|voter| !is_up(voter));
    let first = remaining.next().map_or("", |voter| voter.name.as_str());
    let down: Vec<&str> = remaining.filter(|it| !is_up(it)).map(|it| it.name.as_str()).collect();
    if down.is_empty() || voters.len() - down.len() > quorum {
        return Ok("the cluster keeps its quorum during the rollout");
    }
    Err(format!(
        "restarting {first} would lose the quorum of {quorum} voters; first repair the voters that \
         are down ({}).",
        down.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In the order of restarts: `+` is up, `-` unreachable, and `!` reachable but not replicating.
    #[test]
    fn a_rollout_is_rejected_only_if_it_loses_a_quorum_that_it_could_keep() {
        let allowed = ["+", "++", "+-", "+++", "-++", "+--", "++++-", "--+++", "-+++-", "++---"];
        let rejected = ["++-", "+-+", "++!", "+++-", "+++--", "+-+-+"];
        for kinds in allowed.iter().chain(&rejected) {
            let voter = |kind| Member {
                reachable: kind != '-',
                detail: (kind == '!').then(String::new),
                ..Member::default()
            };
            let voters: Vec<Member> = kinds.chars().map(voter).collect();
            assert_eq!(verdict(&voters).is_ok(), allowed.contains(kinds), "{kinds}");
        }
    }
}
