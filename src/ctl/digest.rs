//! Whether all replicas have the same state: digests can be compared at the same applied index only,
//! so everybody is asked until they have met at one. Where writes go on they may never do so when they
//! are asked; therefore each endpoint also tells of an earlier index that all of them pass.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::invocation::Invocation;
use super::table::{columns, or_dash};
use super::{Done, Failure, client, table};
use crate::api::cluster::{CLUSTER_PATH, ClusterInfo, StateDigest};

const PAUSE: Duration = Duration::from_millis(250);
/// Rounds after which nobody waits any more for a member that does not answer anybody.
const ROUNDS_MIN: u32 = 8;

/// What is known so far.
#[derive(Default)]
pub(crate) struct Samples {
    cluster: Option<String>,
    /// By id.
    names: BTreeMap<String, String>,
    /// Members that answer somebody.
    there: BTreeSet<String>,
    /// By applied index, then by id.
    digests: BTreeMap<u64, BTreeMap<String, String>>,
}

/// What comparing came to.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Agree,
    /// At this index.
    Disagree(u64),
    /// These members were not compared.
    Incomplete(Vec<String>),
}

impl Samples {
    /// Takes what one endpoint tells.
    pub(crate) fn add(&mut self, cluster: &ClusterInfo) -> Result<(), String> {
        let id = or_dash(&cluster.cluster_id);
        let first = self.cluster.get_or_insert_with(|| id.clone());
        if *first != id {
            return Err(format!("the endpoints belong to different clusters: {first} and {id}"));
        }
        let mut reporters = cluster.members.iter().filter(|member| member.name == cluster.replica);
        if let (Some(reporter), None) = (reporters.next(), reporters.next()) {
            // The top-level digest is at least as new as the reporter's entry in the member list.
            let id = format!("{:016x}", reporter.id);
            self.sample(&id, cluster.applied_index, &cluster.digest);
            if let Some(StateDigest { applied_index, digest }) = &cluster.checkpoint {
                self.sample(&id, *applied_index, digest);
            }
        }
        for member in &cluster.members {
            let id = format!("{:016x}", member.id);
            self.names.insert(id.clone(), member.name.clone());
            if member.reachable {
                if let Some(StateDigest { applied_index, digest }) = &member.applied {
                    self.sample(&id, *applied_index, digest);
                }
                self.there.insert(id);
            }
        }
        Ok(())
    }

    fn sample(&mut self, id: &str, index: u64, digest: &str) {
        let digests = self.digests.entry(index).or_default();
        if digests.entry(id.to_owned()).or_insert_with(|| digest.to_owned()) != digest {
            // Two digests from one replica at one index also count as a disagreement.
            digests.insert(format!("{id} again"), digest.to_owned());
        }
    }

    /// The index at which most have met, the newest of several.
    pub(crate) fn best(&self) -> Option<(u64, &BTreeMap<String, String>)> {
        let most = self.digests.iter().max_by_key(|(index, met)| (met.len(), **index));
        most.map(|(index, met)| (*index, met))
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let differs =
            |met: &BTreeMap<String, String>| met.values().collect::<BTreeSet<_>>().len() > 1;
        if let Some((index, _)) = self.digests.iter().find(|(_, met)| differs(met)) {
            return Verdict::Disagree(*index);
        }
        let met = self.best().map(|(_, met)| met);
        let compared = |id: &String| met.is_some_and(|met| met.contains_key(id));
        let missing = self.names.iter().filter(|(id, _)| !compared(id));
        let mut missing: Vec<_> = missing.map(|(_, name)| name.clone()).collect();
        missing.sort();
        if missing.is_empty() && !self.names.is_empty() {
            Verdict::Agree
        } else {
            Verdict::Incomplete(missing)
        }
    }

    /// Whether all that answer anybody have met.
    fn only_silent_missing(&self) -> bool {
        let met = self.best().map(|(_, met)| met);
        self.there.iter().all(|id| met.is_some_and(|met| met.contains_key(id)))
    }
}

pub(super) async fn digest(asked: &Invocation) -> Result<Done, Failure> {
    let deadline = Instant::now() + asked.timeout;
    let mut samples = Samples::default();
    let mut rounds = 0;
    loop {
        let asking = asked.endpoints.iter().map(|e| client::fetch(e, CLUSTER_PATH, asked.timeout));
        let answers = join_all(asking).await;
        let mut silent = Vec::new();
        for answer in answers {
            match answer {
                Ok(response) => samples.add(&response.data()?).map_err(Failure::Here)?,
                Err(why) => silent.push(why),
            }
        }
        if samples.cluster.is_none() {
            return Err(Failure::NoAnswer(silent.join("; ")));
        }
        rounds += 1;
        let verdict = samples.verdict();
        let over = match &verdict {
            Verdict::Agree => silent.is_empty() || rounds >= ROUNDS_MIN,
            Verdict::Disagree(_) => true,
            Verdict::Incomplete(_) => rounds >= ROUNDS_MIN && samples.only_silent_missing(),
        };
        if over || Instant::now() + PAUSE > deadline {
            return Ok(told(asked, &samples, &verdict, &silent));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn told(asked: &Invocation, samples: &Samples, verdict: &Verdict, silent: &[String]) -> Done {
    let met = match verdict {
        Verdict::Disagree(index) => samples.digests.get_key_value(index).map(|(i, met)| (*i, met)),
        _ => samples.best(),
    };
    let (index, met) = met.map_or((0, BTreeMap::new()), |(index, met)| (index, met.clone()));
    let name = |id: &str| samples.names.get(id).cloned().unwrap_or_else(|| id.to_owned());
    let mut met: Vec<(String, String, String)> =
        met.into_iter().map(|(id, digest)| (name(&id), id, digest)).collect();
    met.sort();
    let (code, text) = match verdict {
        Verdict::Agree => {
            (0, format!("all {} replicas agree at index {index}", samples.names.len()))
        }
        Verdict::Disagree(index) => {
            (4, format!("replicas disagree at index {index}: keep all of their folders"))
        }
        Verdict::Incomplete(missing) => (
            3,
            format!(
                "{} of {} replicas agree at index {index}; not compared: {}",
                met.len(),
                samples.names.len(),
                missing.join(", ")
            ),
        ),
    };
    let out = if asked.json {
        let rows: Vec<Value> = met
            .iter()
            .map(|(name, id, digest)| json!({ "id": id, "name": name, "digest": digest }))
            .collect();
        let agree = *verdict == Verdict::Agree;
        let document = json!({
            "agree": agree, "index": index, "replicas": rows, "summary": text, "silent": silent,
        });
        table::json(&document)
    } else {
        let rows: Vec<Vec<String>> = met
            .iter()
            .map(|(name, _, digest)| vec![name.clone(), index.to_string(), digest.clone()])
            .collect();
        let listed = columns(&["NAME", "INDEX", "DIGEST"], &rows);
        if code == 0 { format!("{listed}\n{text}\n") } else { listed }
    };
    if code == 0 { Done::well(out) } else { Done::but(out, code, &text) }
}
