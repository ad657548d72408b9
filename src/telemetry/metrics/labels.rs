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
    /// `PUT` and `POST /metrics/job/…`.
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
    pub(super) fn of(method: &str) -> Self {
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
pub(crate) enum Refusal {
    /// The body, raw or decoded, exceeds its size limit: 413.
    BodyTooLarge,
    /// The body arrived too slowly: 408.
    BodyTooSlow,
    /// Too many open connections: the new one is closed.
    Connections,
    /// The disk is nearly full: 507.
    DiskFull,
    /// The limit on stored groups or series is reached: 507.
    Full,
    /// The request headers are too large or arrived too slowly.
    Header,
    /// Too many labels, or a label or name is too long: 400.
    Labels,
    /// No quorum: 503.
    NoQuorum,
    /// Too many concurrent requests: 503.
    Overload,
    /// Timed out waiting for a free parser for a large body: 503.
    Parsing,
    /// More series in one push than allowed: 413.
    Series,
    /// The process is shutting down: 503.
    ShuttingDown,
    /// The state database or the Raft log has failed: 503.
    StorageFailed,
    /// The request timed out: 503.
    Timeout,
}

impl Refusal {
    pub(super) const ALL: [Refusal; 14] = [
        Refusal::BodyTooLarge,
        Refusal::BodyTooSlow,
        Refusal::Connections,
        Refusal::DiskFull,
        Refusal::Full,
        Refusal::Header,
        Refusal::Labels,
        Refusal::NoQuorum,
        Refusal::Overload,
        Refusal::Parsing,
        Refusal::Series,
        Refusal::ShuttingDown,
        Refusal::StorageFailed,
        Refusal::Timeout,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Refusal::BodyTooLarge => "body_too_large",
            Refusal::BodyTooSlow => "body_too_slow",
            Refusal::Connections => "connections",
            Refusal::DiskFull => "disk_full",
            Refusal::Full => "full",
            Refusal::Header => "header",
            Refusal::Labels => "labels",
            Refusal::NoQuorum => "no_quorum",
            Refusal::Overload => "overload",
            Refusal::Parsing => "parsing",
            Refusal::Series => "series",
            Refusal::ShuttingDown => "shutting_down",
            Refusal::StorageFailed => "storage_failed",
            Refusal::Timeout => "timeout",
        }
    }
}

/// A health condition of this replica or its cluster, exposed as `quorumgate_trouble`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    /// This replica's state lags behind the leader's.
    Behind,
    /// Another member has a different state digest at the same log index.
    Disagrees,
    /// This replica has too little free disk space for pushes.
    DiskFull,
    /// This replica has had a fatal error and is exiting.
    Failed,
    /// A replica of another cluster responds at a peer address, or calls this replica.
    ForeignReplica,
    /// This replica cannot reach the leader that other members follow.
    LeaderUnreachable,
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
    /// The cluster is below its target voter count.
    TooFewVoters,
    /// The audit log is required, but cannot be written.
    Unaudited,
}

impl Trouble {
    pub(super) const ALL: [Trouble; 16] = [
        Trouble::Behind,
        Trouble::Disagrees,
        Trouble::DiskFull,
        Trouble::Failed,
        Trouble::ForeignReplica,
        Trouble::LeaderUnreachable,
        Trouble::MemberDown,
        Trouble::MemberRefuses,
        Trouble::NoCluster,
        Trouble::NoLeader,
        Trouble::NoQuorum,
        Trouble::NoRoom,
        Trouble::Removed,
        Trouble::Slow,
        Trouble::TooFewVoters,
        Trouble::Unaudited,
    ];

    /// The `reason` value in metrics, logs and the API.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Trouble::Behind => "behind",
            Trouble::Disagrees => "disagrees",
            Trouble::DiskFull => "disk_full",
            Trouble::Failed => "failed",
            Trouble::ForeignReplica => "foreign_replica",
            Trouble::LeaderUnreachable => "leader_unreachable",
            Trouble::MemberDown => "member_down",
            Trouble::MemberRefuses => "member_refuses",
            Trouble::NoCluster => "no_cluster",
            Trouble::NoLeader => "no_leader",
            Trouble::NoQuorum => "no_quorum",
            Trouble::NoRoom => "no_room",
            Trouble::Removed => "removed",
            Trouble::Slow => "slow",
            Trouble::TooFewVoters => "too_few_voters",
            Trouble::Unaudited => "unaudited",
        }
    }

    /// Whether a replica with this issue accepts no pushes.
    pub(crate) fn is_critical(self) -> bool {
        !matches!(
            self,
            Trouble::Behind
                | Trouble::Disagrees
                | Trouble::DiskFull
                | Trouble::ForeignReplica
                | Trouble::MemberDown
                | Trouble::MemberRefuses
                | Trouble::Slow
                | Trouble::TooFewVoters
        )
    }

    pub(crate) fn severity(self) -> &'static str {
        if self.is_critical() { "critical" } else { "warning" }
    }
}
