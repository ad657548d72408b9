//! Enums of label values. Variants are sorted by label value, which is the order of series in an
//! exposition.

/// An enum whose variants are the values of a label.
pub(super) trait Label: Sized + 'static {
    const ALL: &[Self];
}

/// Declares a [`Label`] from one list of its variants and their values.
macro_rules! label_values {
    ($(#[$doc:meta])* $vis:vis enum $label:ident {
        $($(#[$variant_doc:meta])* $variant:ident = $value:literal,)*
    }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        $vis enum $label { $($(#[$variant_doc])* $variant,)* }

        impl Label for $label {
            const ALL: &[Self] = &[$(Self::$variant),*];
        }

        impl $label {
            /// The value in metrics, logs and the API.
            $vis fn name(self) -> &'static str {
                match self { $(Self::$variant => $value,)* }
            }
        }
    };
}

label_values! {
    /// The `handler` label of HTTP metrics, with the Pushgateway's values.
    pub(crate) enum Handler {
        /// `GET /api/v1/metrics`.
        ApiMetrics = "api/v1/metrics",
        /// `OPTIONS /api/v1/…`.
        ApiOptions = "api/v1/options",
        /// `GET /api/v1/status`.
        ApiStatus = "api/v1/status",
        /// `DELETE /metrics/job/…`.
        Delete = "delete",
        /// `GET /-/healthy`.
        Healthy = "healthy",
        /// `PUT` and `POST /metrics/job/…`, additions and OTLP exports.
        Push = "push",
        /// `GET /-/ready`.
        Ready = "ready",
        /// `GET /static/…`.
        Static = "static",
        /// `GET /` and `/status`.
        Status = "status",
        /// `PUT /api/v1/admin/wipe`.
        Wipe = "wipe",
    }
}

label_values! {
    /// The `method` label. Methods without a route share `Unknown`, to bound cardinality.
    pub(super) enum Method {
        Delete = "delete",
        Get = "get",
        Options = "options",
        Post = "post",
        Put = "put",
        Unknown = "unknown",
    }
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
}

label_values! {
    /// Why a well-formed request or connection was rejected: a limit, or unavailability.
    pub(crate) enum RejectReason {
        /// The body, raw or decoded, exceeds its size limit: 413.
        BodyTooLarge = "body_too_large",
        /// The body arrived too slowly: 408.
        BodyTooSlow = "body_too_slow",
        /// Too many open connections: the new one is closed.
        Connections = "connections",
        /// The disk is nearly full: 507.
        DiskFull = "disk_full",
        /// A limit on the stored groups, series or bytes is reached: 507.
        Full = "full",
        /// The request headers are too large or arrived too slowly.
        Header = "header",
        /// Too many labels, or a label or name is too long: 400.
        Labels = "labels",
        /// No quorum, or the replica is still starting or too stale: 503.
        NoQuorum = "no_quorum",
        /// Too many concurrent requests: 503.
        Overload = "overload",
        /// Timed out waiting for a free parser for a large body: 503.
        Parsing = "parsing",
        /// More series in one push than allowed: 413.
        Series = "series",
        /// The process is shutting down: 503.
        ShuttingDown = "shutting_down",
        /// The replica has had a fatal error, or the required audit log cannot be written: 503.
        StorageFailed = "storage_failed",
        /// The request timed out: 503.
        Timeout = "timeout",
    }
}

label_values! {
    /// Why pushed values were lost, other than by status 400 or a [`RejectReason`].
    pub(crate) enum Loss {
        Denied = "denied",
        Late = "late",
        Overwritten = "overwritten",
        Rejected = "rejected",
        Uncounted = "uncounted",
    }
}

label_values! {
    /// A health condition of this replica or its cluster, exposed as `quorumgate_trouble`.
    pub(crate) enum HealthIssue {
        /// This replica's state lags behind the leader's.
        Behind = "behind",
        /// Another member has a different state digest at the same log index.
        Disagrees = "disagrees",
        /// This replica has too little free disk space for pushes.
        DiskFull = "disk_full",
        /// This replica's disk does not complete writes or reads.
        DiskStalled = "disk_stalled",
        /// This replica has had a fatal error and is exiting.
        Failed = "failed",
        /// A replica of another cluster responds at a peer address, or calls this replica.
        ForeignReplica = "foreign_replica",
        /// This replica cannot reach the leader that other members follow.
        LeaderUnreachable = "leader_unreachable",
        /// Two voters follow the leader, but cannot exchange log entries with each other.
        LinkDown = "link_down",
        /// A voter is not following the leader, but a quorum remains.
        MemberDown = "member_down",
        /// Another member follows the leader, but rejects pushes from clients.
        MemberRefuses = "member_refuses",
        /// The stored groups take most of the memory that the smallest voter has for them.
        MemoryLow = "memory_low",
        /// This replica has not joined or formed a cluster yet.
        NoCluster = "no_cluster",
        /// A quorum of voters is reachable, but there is no leader.
        NoLeader = "no_leader",
        /// Fewer than a quorum of voters are available.
        NoQuorum = "no_quorum",
        /// No voter has enough free disk space for pushes.
        NoRoom = "no_room",
        /// The web port requires credentials since a reload, and the peer port does not.
        PeerPortOpen = "peer_port_open",
        /// This replica was removed from its cluster.
        Removed = "removed",
        /// Several changes in a row were slow.
        Slow = "slow",
        /// The cluster has fewer voters than it should (`voters_wanted` in the API).
        TooFewVoters = "too_few_voters",
        /// The audit log is required, but cannot be written.
        Unaudited = "unaudited",
    }
}

impl HealthIssue {
    /// Whether a replica with this issue accepts no pushes.
    pub(crate) fn is_critical(self) -> bool {
        match self {
            Self::Failed
            | Self::LeaderUnreachable
            | Self::NoCluster
            | Self::NoLeader
            | Self::NoQuorum
            | Self::NoRoom
            | Self::Removed
            | Self::Unaudited => true,
            Self::Behind
            | Self::Disagrees
            | Self::DiskFull
            | Self::DiskStalled
            | Self::ForeignReplica
            | Self::LinkDown
            | Self::MemberDown
            | Self::MemberRefuses
            | Self::MemoryLow
            | Self::PeerPortOpen
            | Self::Slow
            | Self::TooFewVoters => false,
        }
    }

    pub(crate) fn severity(self) -> &'static str {
        if self.is_critical() { "critical" } else { "warning" }
    }
}
