//! What the middleware in `http::layers` needs to know about a route.

use crate::telemetry::Handler;

/// What a client must be allowed to do to use a route, if `--auth.config.file` is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum Permission {
    /// Nothing: the route neither shows nor changes stored data.
    Public,
    /// `read` for all groups.
    Read,
    /// `read` for any groups. The handler shows only those, as `AppState::read` returns them.
    ReadGroups,
    /// `push` for the job in the path. The handler checks the grouping key.
    PushJob,
    /// `push` for any job. The handler checks the groups that the body names.
    PushNamed,
    /// `delete` for the job in the path. The handler checks the grouping key.
    DeleteJob,
    /// `delete` for any job. The handler checks the groups that the selectors name.
    DeleteSelected,
    Admin,
}

/// When a request holds one of the `--limits.concurrent-requests` slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum Slot {
    /// While its handler runs.
    Handler,
    /// Until the response is sent; for a response that is produced while it is sent.
    Response,
    /// Never. Probes must get a response under load, and a push takes a slot when it reads its body.
    None,
}

/// The permission of a route, and how its requests are admitted, audited and observed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent options of a route")]
pub(in crate::http) struct RouteSpec {
    pub(in crate::http) permission: Permission,
    pub(in crate::http) slot: Slot,
    /// The `handler` label of `pushgateway_http_requests_total`. None: not counted there.
    pub(in crate::http) handler_label: Option<Handler>,
    /// Whether an error counts as a failed scrape.
    pub(in crate::http) is_scrape: bool,
    /// The `verb` of its audit log lines.
    pub(in crate::http) audit_verb: Option<&'static str>,
    /// Whether `--audit.required` applies. False for the routes that repair a cluster.
    pub(in crate::http) changes_groups: bool,
    /// Whether its requests get a named span. Other reads are traced only if the client asks.
    pub(in crate::http) traced: bool,
    /// Whether errors are JSON documents instead of plain text.
    pub(in crate::http) json_errors: bool,
}

impl RouteSpec {
    /// The spec of requests that match no route.
    pub(in crate::http) const UNMATCHED: RouteSpec =
        RouteSpec { slot: Slot::None, ..RouteSpec::new(Permission::Public) };

    pub(in crate::http) const fn new(permission: Permission) -> RouteSpec {
        RouteSpec {
            permission,
            slot: Slot::Handler,
            handler_label: None,
            is_scrape: false,
            audit_verb: None,
            changes_groups: false,
            traced: false,
            json_errors: false,
        }
    }

    /// Whether the path names a group.
    pub(in crate::http) fn has_group(&self) -> bool {
        matches!(self.permission, Permission::PushJob | Permission::DeleteJob)
    }

    pub(in crate::http) fn slot(self, slot: Slot) -> RouteSpec {
        RouteSpec { slot, ..self }
    }

    pub(in crate::http) fn counted(self, label: Handler) -> RouteSpec {
        RouteSpec { handler_label: Some(label), ..self }
    }

    pub(in crate::http) fn audited(self, verb: &'static str) -> RouteSpec {
        RouteSpec { audit_verb: Some(verb), ..self }
    }

    /// Marks a route that changes groups, which implies audited and traced.
    pub(in crate::http) fn changes(self, audit_verb: &'static str) -> RouteSpec {
        RouteSpec { changes_groups: true, ..self.audited(audit_verb).traced() }
    }

    pub(in crate::http) fn traced(self) -> RouteSpec {
        RouteSpec { traced: true, ..self }
    }

    pub(in crate::http) fn json_errors(self) -> RouteSpec {
        RouteSpec { json_errors: true, ..self }
    }
}
