//! Derives request ids from `Idempotency-Key` or an OTLP body, so that a retry is applied only once.

use std::hash::Hasher as _;
use std::num::NonZeroU64;

use http::request::Parts;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use super::schedule;
use crate::auth::Principal;
use crate::group::change::{Change, Mutation};
use crate::group::{BatchFormat, GroupingKey, JOB, KeyedBody, RequestId, stable_hash};
use crate::telemetry::audit;

pub(crate) const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// The id of a push or delete. Equal only for the same principal, idempotency key, group and mode,
/// however the path spells the group. `format` gives the newest log format of the state.
pub(crate) fn for_group_change(
    head: &Parts,
    principal: &Principal,
    group: &GroupingKey,
    mode: Option<&str>,
    format: impl FnOnce() -> Option<BatchFormat>,
) -> RequestId {
    // Released versions hash the path, so a sorted, plain path keeps its id during an upgrade.
    let mut labels = Vec::new();
    if idempotency_key(head).is_some() {
        for text in group.labels().filter(|it| it.0 != JOB).flat_map(<[&str; 2]>::from) {
            labels.push(b'/');
            // UTF-8 never has the byte 0xff.
            labels.extend(text.bytes().map(|byte| if byte == b'/' { 0xff } else { byte }));
        }
    }
    let job = group.job().as_bytes();
    match mode {
        Some(mode) => {
            assign_id(head, principal, &[method(head), mode.as_bytes(), b"", job, &labels])
        }
        // From format 7 on, all methods share the id, so that any of them shows that a key is reused.
        None if idempotency_key(head).is_some()
            && format().is_none_or(|it| it >= BatchFormat::V7) =>
        {
            assign_id(head, principal, &[b"PUT", b"", job, &labels])
        }
        None => assign_id(head, principal, &[method(head), b"", job, &labels]),
    }
}

/// The request ids of an OTLP export, which depend on its principal and its decompressed body.
///
/// `Idempotency-Key` is ignored: an SDK's headers are constant, and a proxy's differ at each retry.
#[derive(Clone, Copy)]
pub(crate) struct ExportIds(SipHasher13);

impl ExportIds {
    pub(crate) fn new(principal: &Principal, body: &[u8]) -> ExportIds {
        let mut hasher = SipHasher13::new();
        // The input of no other id starts with the length 4 and "otlp".
        for part in [b"otlp", principal.identity().as_bytes(), body] {
            hasher.write(&(part.len() as u64).to_le_bytes());
            hasher.write(part);
        }
        ExportIds(hasher)
    }

    /// Ids that no other export has, for one that cannot be distinguished from its retry.
    pub(crate) fn random() -> ExportIds {
        ExportIds(SipHasher13::new_with_key(&rand::random()))
    }

    /// The id of the addition of the resource at `position`.
    pub(crate) fn addition(self, position: usize) -> RequestId {
        self.finish(position, b"add")
    }

    /// The id of the failure that is recorded for the resource at `position`.
    pub(crate) fn failure(self, position: usize) -> RequestId {
        self.finish(position, b"fail")
    }

    fn finish(mut self, position: usize, kind: &[u8]) -> RequestId {
        self.0.write(&(position as u64).to_le_bytes());
        self.0.write(kind);
        RequestId(self.0.finish128().as_bytes())
    }
}

/// The client's `Idempotency-Key`. An empty one counts as none.
pub(crate) fn idempotency_key(head: &Parts) -> Option<&[u8]> {
    head.headers.get(IDEMPOTENCY_KEY).map(http::HeaderValue::as_bytes).filter(|key| !key.is_empty())
}

/// What a push with an `Idempotency-Key` has beside its body, as the start of the hash for [`KeyedBody`].
pub(crate) fn hash_of_headers(head: &Parts) -> Option<u64> {
    idempotency_key(head)?;
    let values =
        [schedule::TTL, schedule::EXPECT_EVERY].map(|name| head.headers.get(name)).into_iter();
    Some(values.fold(stable_hash(0, method(head)), |hash, value| {
        stable_hash(hash, value.map_or(&[], |it| it.as_bytes()))
    }))
}

/// The mutation of a request that has no body.
pub(crate) fn without_body(head: &Parts, id: RequestId, change: Change) -> Mutation {
    let body = KeyedBody { hash: NonZeroU64::MIN, is_increment: false };
    Mutation { id, change, body: idempotency_key(head).map(|_| body) }
}

pub(crate) fn for_wipe(head: &Parts, principal: &Principal) -> RequestId {
    // Cannot collide with a group change, whose second part is a mode or empty.
    assign_id(head, principal, &[method(head), b"wipe"])
}

/// The id of a `DELETE /api/v1/groups`, which also depends on its query.
pub(crate) fn for_selection(head: &Parts, principal: &Principal) -> RequestId {
    assign_id(
        head,
        principal,
        &[method(head), b"selection", head.uri.query().unwrap_or_default().as_bytes()],
    )
}

/// Computes the id of a change that is about to be proposed, and adds it to the audit line.
fn assign_id(head: &Parts, principal: &Principal, target: &[&[u8]]) -> RequestId {
    let id = compute_id(head, principal, target);
    audit::update_current(|line| line.set_id(id.0));
    id
}

fn method(head: &Parts) -> &[u8] {
    head.method.as_str().as_bytes()
}

/// Hashes principal, `target` and idempotency key. Without a key, the id is random.
fn compute_id(head: &Parts, principal: &Principal, target: &[&[u8]]) -> RequestId {
    let Some(key) = idempotency_key(head) else {
        return RequestId(rand::random());
    };
    // Every replica must compute the same id, so the hash is not keyed.
    let mut hasher = SipHasher13::new();
    // An anonymous principal is not hashed, because stored ids were computed without it.
    if *principal != Principal::Anonymous {
        hasher.write_usize(usize::MAX);
        hasher.write(principal.identity().as_bytes());
        hasher.write_u8(0xff);
    }
    for part in target.iter().chain([&key]) {
        hasher.write_usize(part.len());
        hasher.write(part);
    }
    RequestId(hasher.finish128().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: &str, key: &[&str]) -> Parts {
        let mut request = http::Request::builder().method(method);
        for key in key {
            request = request.header(IDEMPOTENCY_KEY, *key);
        }
        request.body(()).unwrap().into_parts().0
    }

    fn id(method: &str, job: &str, key: &[&str]) -> RequestId {
        id_in(None, method, job, key)
    }

    fn id_in(mode: Option<&str>, method: &str, job: &str, key: &[&str]) -> RequestId {
        let group = crate::group::tests::key(job);
        for_group_change(&request(method, key), &Principal::Anonymous, &group, mode, || {
            Some(BatchFormat::V6)
        })
    }

    #[test]
    fn a_sorted_plain_path_keeps_its_released_id() {
        let target: [&[u8]; 5] = [b"PUT", b"add", b"", b"j", b"/a/1/z/2"];
        let released = compute_id(&request("PUT", &["k"]), &Principal::Anonymous, &target);
        assert_eq!(id_in(Some("add"), "PUT", "j/z=2/a=1", &["k"]), released);
    }

    #[test]
    fn only_a_retry_gets_the_same_id() {
        let wipe = |key: &[&str]| for_wipe(&request("PUT", key), &Principal::Anonymous);
        assert_eq!(id("PUT", "a", &["k"]), id("PUT", "a", &["k"]));
        assert_eq!(wipe(&["k"]), wipe(&["k"]));
        let others = [
            id("PUT", "a", &["k"]),
            id("PUT", "a", &["l"]),
            id("PUT", "b", &["k"]),
            id("POST", "a", &["k"]),
            id_in(Some("add"), "PUT", "a", &["k"]),
            id_in(Some("set"), "PUT", "a", &["k"]),
            id("PUT", "a", &[]),
            id("PUT", "a", &[]),
            id("PUT", "a", &[""]),
            id("PUT", "wipe", &["k"]),
            id("PUT", "", &["k"]),
            wipe(&["k"]),
            wipe(&["l"]),
            wipe(&[]),
            wipe(&[]),
        ];
        for (at, one) in others.iter().enumerate() {
            assert!(others[at + 1..].iter().all(|other| other != one));
        }
    }
}
