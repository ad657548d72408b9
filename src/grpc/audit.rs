//! Audit records for requests that tools and joining replicas send to the peer port.

use tonic::Request;

use crate::pb::v1::change_members_request::Change;
use crate::pb::v1::{ChangeMembersRequest, ChangeMembersResponse, Fault};
use crate::peers::{CallError, Route};
use crate::telemetry::audit::{AuditOutcome, Line, Record};
use crate::telemetry::trace::Context;

/// Starts the audit record of a call.
pub(super) fn begin<T>(verb: &'static str, route: Route, request: &Request<T>) -> Record {
    let address = request.remote_addr().map_or_else(
        || "unix".to_owned(),
        |at| std::net::SocketAddr::new(at.ip().to_canonical(), at.port()).to_string(),
    );
    let trace = Context::from_headers(|name| request.metadata().get(name)?.to_str().ok());
    let mut line = Line::new(verb, address, &trace);
    // All callers share the same credentials, so no more specific principal is known.
    line.set_principal(if route.from == 0 { "cluster:tool" } else { "cluster:replica" });
    Record::new(line)
}

/// Completes an audit record with the result of the call.
pub(super) fn end<T>(record: Record, response: &Result<T, CallError>) {
    record.update(|line| match response {
        Ok(_) => line.result = AuditOutcome::Done,
        Err(err) => line.fail(AuditOutcome::Refused, &err.to_string()),
    });
    drop(record);
}

/// Starts the audit record of a membership change, unless a replica forwarded (and so audited) it.
pub(super) fn begin_change(
    route: Route,
    request: &Request<ChangeMembersRequest>,
) -> Option<Record> {
    let id = |node: &u64| vec![("member", format!("{node:016x}"))];
    let (verb, details) = match request.get_ref().change.as_ref().filter(|_| route.to == 0)? {
        Change::Join(new) => {
            ("member-add", vec![("member", new.name.clone()), ("address", new.address.clone())])
        }
        Change::Promote(node) => ("member-promote", id(node)),
        Change::Remove(node) => ("member-remove", id(node)),
        Change::TransferLeader(0) => ("leader-transfer", Vec::new()),
        Change::TransferLeader(node) => ("leader-transfer", id(node)),
        Change::FinishUpgrade(_) => ("upgrade-finish", Vec::new()),
        Change::Fault(Fault { node_id, silence_ms: None }) => ("member-crash", id(node_id)),
        Change::Fault(Fault { node_id, silence_ms: Some(ms) }) => {
            ("member-silence", [id(node_id), vec![("duration", format!("{ms}ms"))]].concat())
        }
        Change::Unfence(_) => ("unfence", Vec::new()),
        Change::Recover(recover) if recover.dry_run => return None,
        Change::Recover(recover) => ("recover", id(&recover.node_id)),
        Change::WantVoters(count) => ("member-count", vec![("voters", count.to_string())]),
    };
    let record = begin(verb, route, request);
    for (name, value) in details {
        record.update(|line| line.add_detail(name, &value));
    }
    Some(record)
}

/// Completes the audit record of a membership change.
pub(super) fn end_change(
    record: Option<Record>,
    response: &Result<ChangeMembersResponse, CallError>,
) {
    let Some(record) = record else { return };
    match response {
        Ok(ChangeMembersResponse { refused, retry, unconfirmed }) if !refused.is_empty() => {
            // A retryable failure may be a timeout after the change was proposed.
            let result =
                if *retry || *unconfirmed { AuditOutcome::Unknown } else { AuditOutcome::Refused };
            record.update(|line| line.fail(result, refused));
        }
        _ => end(record, response),
    }
}
