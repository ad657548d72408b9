//! All replicas have the same state digest at the same index, and reach the same index after healing.

use std::collections::BTreeMap;

use super::Finding;
use super::case::Case;

pub(super) const NAME: &str = "same_digest";

pub(super) fn check(case: &Case<'_>) -> Finding {
    if let Some(fork) = fork(case) {
        return Finding::Fail(fork);
    }
    let digests = &case.evidence.digests;
    let Some(first) = digests.first() else {
        return Finding::Skipped("no digests were collected".to_owned());
    };
    // Replicas at different indexes may differ; at the same one they must not.
    for (at, one) in digests.iter().enumerate() {
        let same = |other: &&super::Digest| other.index == one.index && other.digest != one.digest;
        if let Some(other) = digests.iter().skip(at).find(same) {
            return Finding::Fail(format!(
                "at index {} {} has {}, {} has {}",
                one.index, one.replica, one.digest, other.replica, other.digest
            ));
        }
    }
    if let Some(other) = digests.iter().find(|other| other.index != first.index) {
        return Finding::Undecided(format!(
            "{} is at index {}, {} at {}",
            first.replica, first.index, other.replica, other.index
        ));
    }
    if digests.len() < case.evidence.replicas {
        let (some, all) = (digests.len(), case.evidence.replicas);
        return Finding::Undecided(format!("only {some} of {all} replicas reported a digest"));
    }
    Finding::Pass
}

/// Describes two samples from the run that have different digests at one index.
fn fork(case: &Case<'_>) -> Option<String> {
    // A recovered cluster hashes with another key.
    let mut known: BTreeMap<(&str, u64), (&str, &str)> = BTreeMap::new();
    for sample in &case.evidence.status_samples {
        let checkpoint =
            sample.checkpoint.as_ref().map(|(index, digest)| (*index, digest.as_str()));
        let digests = [(sample.applied, sample.digest.as_str())].into_iter().chain(checkpoint);
        for (index, digest) in digests.filter(|(_, digest)| !digest.is_empty()) {
            let (replica, first) =
                *known.entry((&sample.cluster, index)).or_insert((&sample.replica, digest));
            if first != digest {
                return Some(format!(
                    "at index {index} {replica} had {first}, {} had {digest}",
                    sample.replica
                ));
            }
        }
    }
    None
}
