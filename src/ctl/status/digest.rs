//! `ctl digest`: checks that all replicas have the same state. Digests are comparable only at the same
//! applied index, so the endpoints are polled until they report a common one. Under constant writes
//! that may never happen, so each endpoint also reports its digest at an earlier checkpoint index.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::api::cluster::{CLUSTER_PATH, ClusterInfo, StateDigest};
use crate::client;
use crate::ctl::args::Online;
use crate::ctl::progress::Progress;
use crate::ctl::table::{columns, or_dash};
use crate::ctl::{Answer, Failure, table};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Polling rounds after which the command stops waiting for unreachable members and endpoints.
const ROUNDS_MIN: u32 = 8;

/// The digests collected so far.
#[derive(Default)]
pub(crate) struct Samples {
    cluster: Option<String>,
    /// Member names by id.
    names: BTreeMap<String, String>,
    /// The ids of members that at least one endpoint reported as reachable.
    reachable: BTreeSet<String>,
    /// Digests by applied index, then by member id.
    digests: BTreeMap<u64, BTreeMap<String, String>>,
}

/// The result of comparing digests.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Agree,
    /// Digests differ at this index.
    Disagree(u64),
    /// These members were not compared.
    Incomplete(Vec<String>),
}

impl Samples {
    /// Records the digests in one endpoint's cluster status. Fails if it is from another cluster.
    pub(crate) fn add(&mut self, cluster: &ClusterInfo) -> Result<(), String> {
        let id = or_dash(&cluster.cluster_id);
        let first = self.cluster.get_or_insert_with(|| id.clone());
        if *first != id {
            return Err(format!(
                "the endpoints belong to different clusters: {first} and {id}; check --endpoint"
            ));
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
                self.reachable.insert(id);
            }
        }
        Ok(())
    }

    /// Records the digest that member `id` has at `index`.
    fn sample(&mut self, id: &str, index: u64, digest: &str) {
        let digests = self.digests.entry(index).or_default();
        if digests.entry(id.to_owned()).or_insert_with(|| digest.to_owned()) != digest {
            // Two digests from one replica at one index also count as a disagreement.
            digests.insert(format!("{id} again"), digest.to_owned());
        }
    }

    /// The index with the most digests, and those digests. The highest index wins a tie.
    pub(crate) fn best(&self) -> Option<(u64, &BTreeMap<String, String>)> {
        let most = self.digests.iter().max_by_key(|(index, digests)| (digests.len(), **index));
        most.map(|(index, digests)| (*index, digests))
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let differs = |digests: &BTreeMap<String, String>| {
            digests.values().collect::<BTreeSet<_>>().len() > 1
        };
        if let Some((index, _)) = self.digests.iter().find(|(_, digests)| differs(digests)) {
            return Verdict::Disagree(*index);
        }
        let digests = self.best().map(|(_, digests)| digests);
        let compared = |id: &String| digests.is_some_and(|digests| digests.contains_key(id));
        let missing = self.names.iter().filter(|(id, _)| !compared(id));
        let mut missing: Vec<_> = missing.map(|(_, name)| name.clone()).collect();
        missing.sort();
        if missing.is_empty() && !self.names.is_empty() {
            Verdict::Agree
        } else {
            Verdict::Incomplete(missing)
        }
    }

    /// Whether all reachable members have a digest at a common index.
    fn all_reachable_compared(&self) -> bool {
        let digests = self.best().map(|(_, digests)| digests);
        self.reachable.iter().all(|id| digests.is_some_and(|digests| digests.contains_key(id)))
    }
}

pub(in crate::ctl) async fn digest(args: &Online) -> Result<Answer, Failure> {
    let endpoints = &args.remote.endpoints;
    let timeout = args.remote.timeout;
    let deadline = Instant::now() + timeout;
    let mut samples = Samples::default();
    let mut rounds = 0;
    let _progress = Progress::start(args.output, "Comparing the replicas");
    loop {
        let requests = endpoints.iter().map(|e| client::fetch(e, CLUSTER_PATH, timeout));
        let responses = join_all(requests).await;
        let mut errors = Vec::new();
        for result in responses {
            match result {
                Ok(response) => samples.add(&response.data()?).map_err(Failure::Local)?,
                Err(why) => errors.push(why),
            }
        }
        if samples.cluster.is_none() {
            return Err(Failure::NoResponse(errors.join("; ")));
        }
        rounds += 1;
        let verdict = samples.verdict();
        let is_done = match &verdict {
            Verdict::Agree => errors.is_empty() || rounds >= ROUNDS_MIN,
            Verdict::Disagree(_) => true,
            Verdict::Incomplete(_) => rounds >= ROUNDS_MIN && samples.all_reachable_compared(),
        };
        if is_done || Instant::now() + POLL_INTERVAL > deadline {
            return Ok(report(args, &samples, &verdict, &errors));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn report(args: &Online, samples: &Samples, verdict: &Verdict, errors: &[String]) -> Answer {
    let index = match verdict {
        Verdict::Disagree(index) => *index,
        _ => samples.best().map_or(0, |(index, _)| index),
    };
    let digests = samples.digests.get(&index).into_iter().flatten();
    let mut digests: Vec<_> =
        digests.map(|(id, digest)| (samples.names.get(id).unwrap_or(id), id, digest)).collect();
    digests.sort();
    let compared = digests.len();
    let all = samples.names.len();
    let (code, text) = match verdict {
        Verdict::Agree => (0, format!("all {all} replicas agree at index {index}")),
        Verdict::Disagree(_) => {
            (4, format!("replicas disagree at index {index}: keep all of their data directories"))
        }
        Verdict::Incomplete(missing) => {
            let agreement = format!("{compared} of {all} replicas agree at index {index}");
            (3, format!("{agreement}; not compared: {}", missing.join(", ")))
        }
    };
    let out = if args.output.json {
        let row = |(name, id, digest)| json!({ "id": id, "name": name, "digest": digest });
        let rows: Vec<Value> = digests.into_iter().map(row).collect();
        let agree = *verdict == Verdict::Agree;
        table::json(&json!({
            "agree": agree, "index": index, "replicas": rows, "summary": text, "silent": errors,
        }))
    } else {
        let rows = digests
            .into_iter()
            .map(|(name, _, digest)| vec![name.clone(), index.to_string(), digest.clone()]);
        let listed = columns(&["NAME", "INDEX", "DIGEST"], &rows.collect::<Vec<_>>());
        if code == 0 { format!("{listed}\n{text}\n") } else { listed }
    };
    if code == 0 { Answer::ok(out) } else { Answer::with_notice(out, code, &text) }
}
