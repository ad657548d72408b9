//! Enums of label values. Variants are sorted by label value, which is the order of series in an
//! exposition.

/// The `handler` label of HTTP metrics, with the Pushgateway's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Handler {
    /// `GET /api/v1/metrics`.
    ApiMetrics,
    /// `OPTIONS /api/v1/…`.
    ApiOptions,
    /// `GET /api/v1/status`.
    ApiStatus,
    /// `DELETE /metrics/job/…`.
    Delete,
    /// `GET /-/healthy`.
    Healthy,
    /// `PUT` and `POST /metrics/job/…`, additions and OTLP exports.
    Push,
    /// `GET /-/ready`.
    Ready,
    /// `GET /static/…`.
    Static,
    /// `GET /` and `/status`.
    Status,
    /// `PUT /api/v1/admin/wipe`.
    Wipe,
}

impl Handler {
    #[cfg(test)]
    pub(super) const ALL: [Handler; 10] = [
        Handler::ApiMetrics,
        Handler::ApiOptions,
        Handler::ApiStatus,
        Handler::Delete,
        Handler::Healthy,
        Handler::Push,
        Handler::Ready,
        Handler::Static,
        Handler::Status,
        Handler::Wipe,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Handler::ApiMetrics => "api/v1/metrics",
            Handler::ApiOptions => "api/v1/options",
            Handler::ApiStatus => "api/v1/status",
            Handler::Delete => "delete",
            Handler::Healthy => "healthy",
            Handler::Push => "push",
            Handler::Ready => "ready",
            Handler::Static => "static",
            Handler::Status => "status",
            Handler::Wipe => "wipe",
        }
    }
}

/// The `method` label. Methods without a route share `Unknown`, to bound cardinality.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Method {
    Delete,
    Get,
    Options,
    Post,
    Put,
    Unknown,
}

impl Method {
    pub(super) fn parse(method: &str) -> Self {
        match method {
            "DELETE" => Method::Delete,
            "GET" => Method::Get,
            "OPTIONS" => Method::Options,
            "POST" => Method::Post,
            "PUT" => Method::Put,
            _ => Method::Unknown,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Method::Delete => "delete",
            Method::Get => "get",
            Method::Options => "options",
            Method::Post => "post",
            Method::Put => "put",
            Method::Unknown => "unknown",
        }
    }
}

/// Why a well-formed request or connection was rejected: a limit, or unavailability.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RejectReason {
    /// The body, raw or decoded, exceeds its size limit: 413.
    BodyTooLarge,
    /// The body arrived too slowly: 408.
    BodyTooSlow,
    /// Too many open connections: the new one is closed.
    Connections,
    /// The disk is nearly full: 507.
    DiskFull,
    /// A limit on the stored groups, series or bytes is reached: 507.
    Full,
    /// The request headers are too large or arrived too slowly.
    Header,
    /// Too many labels, or a label or name is too long: 400.
    Labels,
    /// No quorum, or the replica is still starting or too stale: 503.
    NoQuorum,
    /// Too many concurrent requests: 503.
    Overload,
    /// Timed out waiting for a free parser for a large body: 503.
    Parsing,
    /// More series in one push than allowed: 413.
    Series,
    /// The process is shutting down: 503.
    ShuttingDown,
    /// The replica has had a fatal error, or the required audit log cannot be written: 503.
    StorageFailed,
    /// The request timed out: 503.
    Timeout,
}

impl RejectReason {
    pub(super) const ALL: [RejectReason; 14] = [
        RejectReason::BodyTooLarge,
        RejectReason::BodyTooSlow,
        RejectReason::Connections,
        RejectReason::DiskFull,
        RejectReason::Full,
        RejectReason::Header,
        RejectReason::Labels,
        RejectReason::NoQuorum,
        RejectReason::Overload,
        RejectReason::Parsing,
        RejectReason::Series,
        RejectReason::ShuttingDown,
        RejectReason::StorageFailed,
        RejectReason::Timeout,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            RejectReason::BodyTooLarge => "body_too_large",
            RejectReason::BodyTooSlow => "body_too_slow",
            RejectReason::Connections => "connections",
            RejectReason::DiskFull => "disk_full",
            RejectReason::Full => "full",
            RejectReason::Header => "header",
            RejectReason::Labels => "labels",
            RejectReason::NoQuorum => "no_quorum",
            RejectReason::Overload => "overload",
            RejectReason::Parsing => "parsing",
            RejectReason::Series => "series",
            RejectReason::ShuttingDown => "shutting_down",
            RejectReason::StorageFailed => "storage_failed",
            RejectReason::Timeout => "timeout",
        }
    }
}

/// A health condition of this replica or its cluster, exposed as `quorumgate_trouble`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HealthIssue {
    /// This replica's state lags behind the leader's.
    Behind,
    /// Another member has a different state digest at the same log index.
    Disagrees,
    /// This replica has too little free disk space for pushes.
    DiskFull,
    /// This replica's disk does not complete writes or reads.
    DiskStalled,
    /// This replica has had a fatal error and is exiting.
    Failed,
    /// A replica of another cluster responds at a peer address, or calls this replica.
    ForeignReplica,
    /// This replica cannot reach the leader that other members follow.
    LeaderUnreachable,
    /// Two voters follow the leader, but cannot exchange log entries with each other.
    LinkDown,
    /// A voter is not following the leader, but a quorum remains.
    MemberDown,
    /// Another member follows the leader, but rejects pushes from clients.
    MemberRefuses,
    /// This replica has not joined or formed a cluster yet.
    NoCluster,
    /// A quorum of voters is reachable, but there is no leader.
    NoLeader,
    /// Fewer than a quorum of voters are available.
    NoQuorum,
    /// No voter has enough free disk space for pushes.
    NoRoom,
    /// This replica was removed from its cluster.
    Removed,
    /// Several consecutive commits were slow.
    Slow,
    /// The cluster has fewer voters than it should (`voters_wanted` in the API).
    TooFewVoters,
    /// The audit log is required, but cannot be written.
    Unaudited,
}

impl HealthIssue {
    pub(super) const ALL: [HealthIssue; 18] = [
        HealthIssue::Behind,
        HealthIssue::Disagrees,
        HealthIssue::DiskFull,
        HealthIssue::DiskStalled,
        HealthIssue::Failed,
        HealthIssue::ForeignReplica,
        HealthIssue::LeaderUnreachable,
        HealthIssue::LinkDown,
        HealthIssue::MemberDown,
        HealthIssue::MemberRefuses,
        HealthIssue::NoCluster,
        HealthIssue::NoLeader,
        HealthIssue::NoQuorum,
        HealthIssue::NoRoom,
        HealthIssue::Removed,
        HealthIssue::Slow,
        HealthIssue::TooFewVoters,
        HealthIssue::Unaudited,
    ];

    /// The `reason` value in metrics, logs and the API.
    pub(crate) fn name(self) -> &'static str {
        match self {
            HealthIssue::Behind => "behind",
            HealthIssue::Disagrees => "disagrees",
            HealthIssue::DiskFull => "disk_full",
            HealthIssue::DiskStalled => "disk_stalled",
            HealthIssue::Failed => "failed",
            HealthIssue::ForeignReplica => "foreign_replica",
            HealthIssue::LeaderUnreachable => "leader_unreachable",
            HealthIssue::LinkDown => "link_down",
            HealthIssue::MemberDown => "member_down",
            HealthIssue::MemberRefuses => "member_refuses",
            HealthIssue::NoCluster => "no_cluster",
            HealthIssue::NoLeader => "no_leader",
            HealthIssue::NoQuorum => "no_quorum",
            HealthIssue::NoRoom => "no_room",
            HealthIssue::Removed => "removed",
            HealthIssue::Slow => "slow",
            HealthIssue::TooFewVoters => "too_few_voters",
            HealthIssue::Unaudited => "unaudited",
        }
    }

    /// Whether a replica with this issue accepts no pushes.
    pub(crate) fn is_critical(self) -> bool {
        !matches!(
            self,
            HealthIssue::Behind
                | HealthIssue::Disagrees
                | HealthIssue::DiskFull
                | HealthIssue::DiskStalled
                | HealthIssue::ForeignReplica
                | HealthIssue::LinkDown
                | HealthIssue::MemberDown
                | HealthIssue::MemberRefuses
                | HealthIssue::Slow
                | HealthIssue::TooFewVoters
        )
    }

    pub(crate) fn severity(self) -> &'static str {
        if self.is_critical() { "critical" } else { "warning" }
    }
}
