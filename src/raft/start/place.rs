//! From what a disk holds to a place in a cluster: looks around, and does what is judged.

use std::collections::BTreeSet;
use std::io;

use tokio::time::{Duration, Instant};

use crate::raft::error::Error;
use crate::raft::leader::format::new_cluster_id;
use crate::raft::peers::discovery::{Round, Seen, look};
use crate::raft::peers::incarnations;
use crate::raft::recovery::recovered::Recovered;
use crate::raft::recovery::standing::Standing;
use crate::raft::runtime::blocking;
use crate::raft::runtime::random::random;
use crate::raft::types::Membership;
use crate::storage::{Claim, Identity, NO_CLUSTER, Notes, RaftLog};
use crate::trials::{self, Bug};

use super::judge::case::{Case, Disk, Verdict, Why};
use super::judge::{judge, twin_in_use, unasked_for};
use super::options::ClusterOptions;
use super::starting::{First, Starting, close};

/// How often a replica without a place looks around.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a copy of this disk that was seen is taken to be there still.
const TWIN_LATELY: Duration = Duration::from_secs(10);
/// A leader that a quorum has followed so lately is none of the past.
const LED_WITHIN: Duration = Duration::from_secs(1);

/// What the disk holds.
enum Held {
    Blank,
    Whole(Box<Recovered>, Standing),
    Damaged(String),
}

/// What is known while a place is looked for.
struct Search<'a> {
    starting: &'a Starting,
    cluster: &'a ClusterOptions,
    held: Held,
    notes: Notes,
    began: Instant,
    /// When a copy of this disk was last seen in use, and where.
    twin: Option<(Instant, String)>,
    /// Not empty: why the new cluster on this disk has no place.
    unasked_for: String,
}

/// Looks around until there is a place, and starts Raft there. Tells whether this replica is certain to
/// have been a member.
pub(super) async fn find(
    starting: &Starting,
    identity: &mut Identity,
    cluster: &ClusterOptions,
) -> Result<bool, Error> {
    let (held, notes) = (open(starting, identity).await?, starting.folder.notes(identity)?);
    let (began, unasked_for) = (Instant::now(), String::new());
    let mut search = Search { starting, cluster, held, notes, began, twin: None, unasked_for };
    search.take_stock(identity);
    loop {
        let (verdict, me, round) = search.look(identity).await?;
        match verdict {
            Verdict::Wait(why) | Verdict::StandBack(why) => {
                starting.wait_for(why);
                tokio::time::sleep(LOOK_INTERVAL).await;
            }
            Verdict::Replaced(why) => {
                search.notes.replaced = why;
                starting.folder.note(identity, &search.notes)?;
            }
            Verdict::Distrust(why) | Verdict::End(why) => return Err(Error::Untrusted(why)),
            Verdict::BeginAnew(why) => search.begin_anew(identity, &why).await?,
            Verdict::GoOn => {
                let Held::Whole(recovered, standing) = search.held else {
                    return Err(Error::Untrusted("there is no log to go on with".to_owned()));
                };
                let claim = claim_of(identity.cluster, &me.claim, &round);
                settle(starting, identity, claim, &round)?;
                let alone = standing.is_alone(identity.node);
                let first = if alone { First::LeadAlone } else { First::Follow };
                starting.begin(*recovered, first).await?;
                return Ok(standing.was_member);
            }
            Verdict::Join(id) => {
                starting.wait_for("joining the cluster".to_owned());
                let claim = claim_of(id, &Claim::default(), &round);
                become_member(starting, identity, id, claim, &round, First::Follow).await?;
                return Ok(false);
            }
            Verdict::Form(members) => {
                starting.wait_for(format!("forming a cluster of {}", members.len()));
                let (id, claim) = (new_cluster_id(), Claim::default());
                become_member(starting, identity, id, claim, &round, First::Form(members)).await?;
                return Ok(false);
            }
        }
    }
}

async fn become_member(
    starting: &Starting,
    identity: &mut Identity,
    cluster: [u8; 16],
    claim: Claim,
    round: &Round,
    first: First,
) -> Result<(), Error> {
    identity.cluster = cluster;
    starting.folder.identify(identity)?;
    settle(starting, identity, claim, round)?;
    starting.begin(starting.recover(identity).await?, first).await
}

impl Search<'_> {
    /// Looks around once, has it judged, and tells peers what was seen.
    async fn look(&mut self, identity: &Identity) -> Result<(Verdict, Seen, Round), Error> {
        let (starting, asked) = (self.starting, Instant::now());
        let (me, addresses) = (starting.replica.lobby().me, self.addresses());
        let mut round = look(&*starting.run.transport, &addresses, &me).await;
        if let Held::Whole(recovered, _) = &self.held {
            note_contradictions(&recovered.log, &me, &mut round)
                .map_err(|source| Error::Decode { what: "a log entry", source })?;
        }
        let case = Case {
            me: &me,
            disk: match &self.held {
                Held::Blank => Disk::Blank {
                    cluster: identity.cluster,
                    invited_to: starting.replica.lobby().invited_to,
                },
                Held::Whole(_, standing) => Disk::Whole(standing),
                Held::Damaged(why) => Disk::Damaged(why),
            },
            path: &starting.storage.path,
            asks_for: asked - self.began,
            replaced: &self.notes.replaced,
            unasked_for: &self.unasked_for,
            twin_lately: self.twin.as_ref().filter(|t| t.0.elapsed() < TWIN_LATELY).map(|t| &*t.1),
            joins: !self.cluster.join.is_empty(),
            rejoins: self.cluster.rejoins(),
        };
        let verdict = match &self.held {
            // With the mistake nobody is asked.
            Held::Whole(..) if trials::bug(Bug::WipedNodeVotes) => Verdict::GoOn,
            _ => judge(&case, &round),
        };
        let (twin, unasked_for) = (twin_in_use(&case, &round), unasked_for(&case, &round));
        self.twin = twin.map(|twin| (Instant::now(), twin)).or_else(|| self.twin.take());
        self.unasked_for = unasked_for.unwrap_or_else(|| std::mem::take(&mut self.unasked_for));
        starting.replica.change_lobby(|lobby| {
            let blank = round.seen.values().filter(|seen| !seen.initialized);
            lobby.me.sees = blank.map(|seen| seen.node).chain([lobby.me.node]).collect();
            lobby.me.rivals = rivals(&round, &me);
            lobby.me.distrusted = match &verdict {
                Verdict::StandBack(why) | Verdict::Replaced(why) => why.clone(),
                _ => String::new(),
            };
            let told = told(&round, &me);
            if !told.is_empty() {
                lobby.told = told;
            }
        });
        Ok((verdict, me, round))
    }

    /// Begins anew under another node id: this one has been told to others.
    async fn begin_anew(&mut self, identity: &mut Identity, why: &Why) -> Result<(), Error> {
        if let Held::Whole(recovered, _) = std::mem::replace(&mut self.held, Held::Blank) {
            close(*recovered).await?;
        }
        tracing::warn!("this replica begins anew: {why}");
        // Nobody knows a new disk by its name yet, and that of a copy is another one's.
        let is_new = matches!(why, Why::Forgotten);
        let name = if is_new { self.starting.storage.name.clone() } else { identity.name.clone() };
        let aside = self.starting.renew(identity, &name)?;
        if matches!(why, Why::Removed(_)) {
            self.starting.folder.set_aside_as_removed(&aside)?;
        }
        self.notes = Notes::default();
        self.unasked_for.clear();
        self.take_stock(identity);
        Ok(())
    }

    /// Tells peers what the disk holds.
    fn take_stock(&self, identity: &Identity) {
        self.starting.replica.change_lobby(|lobby| {
            lobby.me.cluster = identity.cluster;
            lobby.me.claim = self.notes.claim.clone();
            lobby.me.lives = self.notes.incarnation;
            // Whoever has nothing of a cluster that can be trusted confirms nobody's disk.
            lobby.witness = None;
            lobby.standing = None;
            lobby.me.initialized = false;
            lobby.me.last_index = 0;
            lobby.me.committed = None;
            match &self.held {
                Held::Blank => {}
                Held::Damaged(why) => lobby.me.distrusted.clone_from(why),
                Held::Whole(_, standing) => {
                    lobby.me.initialized = true;
                    lobby.me.last_index = standing.last_index;
                    lobby.me.committed = standing.committed;
                    if !lobby.me.claim.settled {
                        lobby.me.claim.settled = standing.had_others();
                        lobby.me.claim.name.clone_from(&identity.name);
                        lobby.me.claim.groups = standing.groups;
                    }
                    lobby.standing = Some(standing.clone());
                }
            }
        });
    }

    /// Where others may be.
    fn addresses(&self) -> Vec<String> {
        let mut all: BTreeSet<String> = self.cluster.join.iter().cloned().collect();
        if let Held::Whole(_, standing) = &self.held {
            let lobby = self.starting.replica.lobby();
            all.extend(addresses_in(&standing.membership, &lobby.me));
            all.extend(lobby.told);
        }
        all.into_iter().collect()
    }
}

async fn open(starting: &Starting, identity: &Identity) -> Result<Held, Error> {
    if identity.cluster == NO_CLUSTER {
        return Ok(Held::Blank);
    }
    starting.wait_for("the state is read from the disk".to_owned());
    match starting.recover(identity).await {
        Err(err) if err.is_distrust() => {
            tracing::error!(err = %err, "this replica's disk cannot be trusted");
            Ok(Held::Damaged(err.to_string()))
        }
        Err(err) => Err(err),
        // Nothing of a cluster yet, though one may have been found already.
        Ok(blank) if !blank.initialized() => {
            close(blank).await?;
            Ok(Held::Blank)
        }
        Ok(recovered) => {
            let standing = blocking::in_place(|| Standing::of(&recovered, &starting.folder))?;
            Ok(Held::Whole(Box::new(recovered), standing))
        }
    }
}

/// Where the members are, by one's own list and as the others have it; a copy of this replica's disk may
/// have told them another address.
pub(super) fn told(round: &Round, me: &Seen) -> BTreeSet<String> {
    let of_cluster = round.seen.values().filter(|seen| seen.cluster == me.cluster);
    of_cluster.flat_map(|seen| addresses_in(&seen.membership, me)).collect()
}

pub(super) fn addresses_in(membership: &Membership, me: &Seen) -> impl Iterator<Item = String> {
    let others = membership.nodes().map(|(_, member)| member.address.clone());
    others.filter(|address| !address.is_empty() && *address != me.member.address)
}

/// The clusters beside one's own.
pub(super) fn rivals(round: &Round, me: &Seen) -> BTreeSet<[u8; 16]> {
    let others = round.seen.values().filter(|seen| seen.initialized && seen.cluster != me.cluster);
    others.map(|seen| seen.cluster).collect()
}

/// Compares what the others have committed with the log here, where that is not purged.
pub(super) fn note_contradictions(log: &RaftLog, me: &Seen, round: &mut Round) -> io::Result<()> {
    let committed = me.committed.map_or(0, |newest| newest.id.index);
    for seen in round.seen.values_mut().filter(|seen| seen.cluster == me.cluster) {
        // A leader has all that is committed, or an old copy of a disk has helped to elect it.
        seen.contradicts |=
            seen.leads && seen.is_led_within(LED_WITHIN) && seen.last_index < committed;
        if let Some(theirs) = seen.committed {
            seen.contradicts |= blocking::in_place(|| theirs.is_contradicted_by(log))?;
        }
    }
    Ok(())
}

/// The claim of a cluster: the members of one that a released version has formed may each have another.
fn claim_of(cluster: [u8; 16], mine: &Claim, round: &Round) -> Claim {
    let theirs = round.seen.values().filter(|seen| seen.cluster == cluster);
    let all = theirs.map(|seen| &seen.claim).chain([mine]);
    let best =
        all.max_by_key(|claim| (claim.settled, claim.replaces.len(), claim.groups, &claim.name));
    best.cloned().unwrap_or_default()
}

/// Notes that this replica goes on with this cluster, and as which life of its disk.
fn settle(
    starting: &Starting,
    identity: &Identity,
    claim: Claim,
    round: &Round,
) -> Result<(), Error> {
    let mut notes = starting.folder.notes(identity)?;
    let name = if claim.name.is_empty() { identity.name.clone() } else { claim.name };
    notes.claim = Claim { settled: true, name, ..claim };
    let of_cluster = round.seen.values().filter(|seen| seen.cluster == identity.cluster);
    let met = of_cluster.map(|seen| seen.incarnation_met).max().unwrap_or(0);
    notes.incarnation = incarnations::next(notes.incarnation.max(met), random());
    starting.folder.note(identity, &notes)?;
    starting.replica.change_lobby(|lobby| {
        lobby.me.cluster = identity.cluster;
        lobby.me.claim = notes.claim;
        lobby.me.incarnation = notes.incarnation;
        (lobby.me.adopted, lobby.me.lives) = (true, notes.incarnation);
    });
    Ok(())
}
