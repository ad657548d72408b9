//! The table of subcommands, with their flags, help texts and examples.

/// What a subcommand does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Action {
    #[default]
    Status,
    /// Queries the health endpoint at this path.
    Health(&'static str),
    Metrics,
    /// Pushes a test group and reads it back.
    Check,
    Members,
    /// Removes all members except the named ones.
    Keep,
    /// Removes one member.
    Remove,
    /// Requests a membership or leadership change.
    Change(ClusterChange),
    /// Checks that a rolling restart keeps the quorum.
    CheckRollout,
    /// Ends the time in which a rollback is possible (`--storage.downgrade-window`).
    FinishUpgrade,
    /// Lets replicas run Raft again that were stopped (fenced) to prevent a split brain.
    Unfence,
    /// Compares the state hashes of all replicas.
    Digest,
    /// Pushes the groups that another gateway has stored.
    Import,
    ListGroups,
    DeleteGroups,
    Save,
    Inspect,
    Restore,
    Recover,
    /// Like `Recover`, but the surviving replica does the work itself.
    RecoverRunning,
    Certs,
    Secret,
    Token,
    Password,
}

/// The kind of a cluster change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangeKind {
    Add,
    Remove,
    Promote,
    TransferLeader,
    FinishUpgrade,
    Unfence,
}

/// A change to the cluster, with its admin API request and its success message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ClusterChange {
    pub(super) kind: ChangeKind,
    pub(super) path: &'static str,
    /// The query parameter that carries the operand.
    pub(super) parameter: &'static str,
    /// The success message; `{}` stands for the operand.
    pub(super) message: &'static str,
    /// The success message if there is no operand.
    pub(super) message_without_operand: &'static str,
}

pub(super) const TRANSFER_LEADER: ClusterChange = ClusterChange {
    kind: ChangeKind::TransferLeader,
    path: "/api/v1/admin/leader/transfer",
    parameter: "member",
    message: "{} leads",
    message_without_operand: "another voter leads",
};

pub(super) const REMOVE: ClusterChange = ClusterChange {
    kind: ChangeKind::Remove,
    path: "/api/v1/admin/member/remove",
    parameter: "member",
    message: "removed {}",
    message_without_operand: "",
};

pub(super) const FINISH_UPGRADE: ClusterChange = ClusterChange {
    kind: ChangeKind::FinishUpgrade,
    path: "/api/v1/admin/upgrade/finish",
    parameter: "",
    message: "",
    message_without_operand: "the upgrade has finished",
};

pub(super) const UNFENCE: ClusterChange = ClusterChange {
    kind: ChangeKind::Unfence,
    path: "/api/v1/admin/unfence",
    parameter: "",
    message: "",
    message_without_operand: "",
};

/// A subcommand: its words (such as `ctl member add`), operand, flags and help.
pub(super) struct Subcommand {
    pub(super) words: &'static str,
    pub(super) operand: Operand,
    pub(super) flags: &'static [&'static str],
    pub(super) help: &'static str,
    pub(super) examples: &'static [&'static str],
    pub(super) action: Action,
}

impl Subcommand {
    /// Whether it accepts `flag`. `--endpoint` implies the TLS and authentication flags.
    pub(super) fn accepts(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
            || self.flags.contains(&"--endpoint") && super::credentials::has_flag(flag)
    }
}

/// The positional argument of a subcommand, with its placeholder in `--help`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operand {
    None,
    Required(&'static str),
    Optional(&'static str),
}

const ONLINE_FLAGS: &[&str] = &["--endpoint", "--timeout", "--output"];
/// The flags of subcommands that print a replica's response unchanged.
const PASSTHROUGH_FLAGS: &[&str] = &["--endpoint", "--timeout"];

/// All subcommands, in the order of `--help`.
pub(super) static SUBCOMMANDS: &[Subcommand] = &[
    Subcommand {
        words: "ctl status",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--output", "--check"],
        help: "Show the cluster status as one replica sees it, with advice for each health issue. \
               Exits with code 3 if the cluster is not healthy, meaning that it accepts no pushes.",
        examples: &[
            "ctl status",
            "ctl status --endpoint http://a:9091,http://b:9091 -o json",
            "ctl status --check",
        ],
        action: Action::Status,
    },
    Subcommand {
        words: "ctl healthy",
        operand: Operand::None,
        flags: PASSTHROUGH_FLAGS,
        help: "Check that the process and its disk work, like a liveness probe. Exits with code 1 \
               if they do not.",
        examples: &["ctl healthy"],
        action: Action::Health("/-/healthy"),
    },
    Subcommand {
        words: "ctl ready",
        operand: Operand::None,
        flags: PASSTHROUGH_FLAGS,
        help: "Check that the replica is ready for requests, like a readiness probe. Prints the \
               reason and exits with code 1 if it is not.",
        examples: &["ctl ready"],
        action: Action::Health("/-/ready"),
    },
    Subcommand {
        words: "ctl metrics",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--own"],
        help: "Print the pushed metrics as Prometheus scrapes them, or the replica's self-metrics.",
        examples: &["ctl metrics", "ctl metrics --own"],
        action: Action::Metrics,
    },
    Subcommand {
        words: "ctl check",
        operand: Operand::None,
        flags: ONLINE_FLAGS,
        help: "Push a test group to the first endpoint, read it back from every endpoint, and delete \
               it. Exits with code 3 if an endpoint does not return it.",
        examples: &["ctl check", "ctl check --endpoint http://gate:9091,http://gate-1:9091"],
        action: Action::Check,
    },
    Subcommand {
        words: "ctl member list",
        operand: Operand::None,
        flags: ONLINE_FLAGS,
        help: "List the cluster's members.",
        examples: &["ctl member list"],
        action: Action::Members,
    },
    Subcommand {
        words: "ctl member add",
        operand: Operand::Required("ADDRESS"),
        flags: ONLINE_FLAGS,
        help: "Add the replica that is waiting to join at ADDRESS (its --cluster.advertise-address). \
               It is promoted to voter automatically once it has caught up.",
        examples: &["ctl member add gate-4:9092"],
        action: Action::Change(ClusterChange {
            kind: ChangeKind::Add,
            path: "/api/v1/admin/member/add",
            parameter: "address",
            message: "added {}: it becomes a voter once it has caught up",
            message_without_operand: "",
        }),
    },
    Subcommand {
        words: "ctl member remove",
        operand: Operand::Required("NAME-OR-ID"),
        flags: &["--endpoint", "--timeout", "--dry-run", "--force", "--output"],
        help: "Remove a member, whether or not it is running. Fails if the remaining voters would \
               have no quorum. Needs --force if the member is a reachable voter, another voter is \
               down, and one more failure would then lose the quorum. The target voter count stays \
               the same; to scale down, use `ctl member keep`.",
        examples: &["ctl member remove gate-3 --dry-run", "ctl member remove 5a0c6ae1f3b2d907"],
        action: Action::Remove,
    },
    Subcommand {
        words: "ctl member keep",
        operand: Operand::Required("NAME,..."),
        flags: &[
            "--endpoint",
            "--timeout",
            "--drain",
            "--allow-absent",
            "--dry-run",
            "--force",
            "--output",
        ],
        help: "Set the target voter count to the number of names, and remove all other members. Run \
               it before scaling up or down. Before their removal, members report that they are not \
               ready and keep serving for --drain, so that clients see no errors. Needs --force if it \
               would remove a reachable voter and fewer than a majority of the names are members.",
        examples: &[
            "ctl member keep gate-1,gate-2,gate-3 --dry-run",
            "ctl member keep gate-1,gate-2,gate-3,gate-4,gate-5",
        ],
        action: Action::Keep,
    },
    Subcommand {
        words: "ctl member promote",
        operand: Operand::Required("NAME-OR-ID"),
        flags: ONLINE_FLAGS,
        help: "Promote a learner to voter now. Fails if it is unreachable or has not caught up.",
        examples: &["ctl member promote gate-4"],
        action: Action::Change(ClusterChange {
            kind: ChangeKind::Promote,
            path: "/api/v1/admin/member/promote",
            parameter: "member",
            message: "{} is a voter",
            message_without_operand: "",
        }),
    },
    Subcommand {
        words: "ctl leader transfer",
        operand: Operand::Optional("NAME-OR-ID"),
        flags: ONLINE_FLAGS,
        help: "Transfer leadership to the given voter, or to the most up-to-date one.",
        examples: &["ctl leader transfer", "ctl leader transfer gate-1"],
        action: Action::Change(TRANSFER_LEADER),
    },
    Subcommand {
        words: "ctl rollout check",
        operand: Operand::Required("NAME,..."),
        flags: &["--endpoint", "--timeout"],
        help: "Check that restarting the members one at a time, in this order, keeps the quorum. Name \
               all members that stay. Exits with code 1 if a voter that the quorum would need is \
               still down after --timeout. Succeeds if the quorum is already lost.",
        examples: &["ctl rollout check gate-3,gate-2,gate-1"],
        action: Action::CheckRollout,
    },
    Subcommand {
        words: "ctl upgrade finish",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--dry-run", "--output"],
        help: "End the downgrade window now: the cluster starts to write the newest log format, and the \
               previous version can no longer open its data. Fails unless every member runs this \
               version. `ctl status` shows the format in use and the end of the window.",
        examples: &["ctl upgrade finish --dry-run", "ctl upgrade finish"],
        action: Action::FinishUpgrade,
    },
    Subcommand {
        words: "ctl unfence",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--dry-run", "--output"],
        help: "Lift a mistaken fence on the first fenced endpoint. Other members that the same \
               cluster fenced are unfenced too. The cluster then serves its own data again, so stop \
               the other cluster first if clients can reach both. Use a replica's own address, not a \
               load balancer's.",
        examples: &["ctl unfence --dry-run", "ctl unfence --endpoint http://gate-1:9091"],
        action: Action::Unfence,
    },
    Subcommand {
        words: "ctl recover",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--force-new-cluster", "--dry-run", "--output"],
        help: "Recover from a permanently lost quorum without stopping the survivor. The endpoint's \
               replica becomes the only member of a new cluster, which the empty replicas then join. \
               Fails unless all other voters respond, too many of them have new disks, and this \
               replica has the newest log. Pushes that only the lost disks had are lost. Without \
               --force-new-cluster, only checks and exits with code 2 (0 with --dry-run).",
        examples: &["ctl recover --dry-run", "ctl recover --force-new-cluster"],
        action: Action::RecoverRunning,
    },
    Subcommand {
        words: "ctl group list",
        operand: Operand::Optional("SELECTOR"),
        flags: &[
            "--endpoint",
            "--timeout",
            "--match",
            "--older-than",
            "--keep-scheduled",
            "--output",
        ],
        help: "List groups with their last push, expiry time (X-Pushgateway-TTL) and next expected \
               push (X-Pushgateway-Expect-Every). SELECTOR is a Prometheus label selector, matched \
               against the grouping key.",
        examples: &[
            "ctl group list",
            r#"ctl group list '{job=~"ci-.*"}' --older-than 7d --keep-scheduled"#,
        ],
        action: Action::ListGroups,
    },
    Subcommand {
        words: "ctl group delete",
        operand: Operand::Optional("SELECTOR"),
        flags: &[
            "--endpoint",
            "--timeout",
            "--match",
            "--older-than",
            "--keep-scheduled",
            "--dry-run",
            "--output",
        ],
        help: "Delete all matching groups at once, and list them. Needs a selector, --older-than or \
               both. There is no confirmation prompt: preview with --dry-run.",
        examples: &[
            r#"ctl group delete '{job="ci",instance=~"runner-.*"}' --dry-run"#,
            "ctl group delete --older-than 7d --keep-scheduled",
        ],
        action: Action::DeleteGroups,
    },
    Subcommand {
        words: "ctl group import",
        operand: Operand::Required("SOURCE"),
        flags: &["--endpoint", "--timeout", "--replace", "--dry-run", "--output"],
        help: "Import the groups of another gateway into the cluster. SOURCE is the data directory \
               of a stopped replica, a file from `ctl snapshot save`, or a Pushgateway persistence \
               file; it is not modified. Groups that already exist are skipped. Groups keep their TTL \
               and expected interval, both counted from the import. push_time_seconds becomes the \
               time of the import, and push_failure_time_seconds starts at 0. Temporary errors are \
               retried for --timeout. Exits with code 3 if some groups were rejected; the others are \
               still imported.",
        examples: &[
            "ctl group import /var/lib/quorumgate --endpoint http://gate-1:9091",
            "ctl group import backup.snapshot --dry-run",
        ],
        action: Action::Import,
    },
    Subcommand {
        words: "ctl snapshot save",
        operand: Operand::Required("FILE"),
        flags: &[
            "--endpoint",
            "--timeout",
            "--keep",
            "--stale",
            "--storage.path",
            "--dry-run",
            "--force",
            "--output",
        ],
        help: "Save a snapshot that includes every push acknowledged so far. The file is verified \
               before it is renamed into place. If FILE is a directory, the snapshot gets a \
               timestamped name in it; `-` is standard output. A device or pipe is written directly, \
               and only the snapshot's end is checked. Without a quorum, use --stale for a running \
               replica or --storage.path for a stopped one. Without --force, a Pushgateway \
               persistence file is never replaced, and an empty snapshot neither replaces nor deletes \
               a backup that holds groups of another cluster.",
        examples: &[
            "ctl snapshot save backup.snapshot",
            "ctl snapshot save /backup/ --keep 7",
            "ctl snapshot save -",
            "ctl snapshot save survivor.snapshot --stale",
            "ctl snapshot save survivor.snapshot --storage.path data",
        ],
        action: Action::Save,
    },
    Subcommand {
        words: "ctl snapshot inspect",
        operand: Operand::Required("FILE"),
        flags: &["--output"],
        help: "Verify an entire snapshot file and show a summary of its contents.",
        examples: &["ctl snapshot inspect backup.snapshot -o json"],
        action: Action::Inspect,
    },
    Subcommand {
        words: "ctl snapshot restore",
        operand: Operand::Required("FILE"),
        flags: &[
            "--storage.path",
            "--cluster.name",
            "--dry-run",
            "--force",
            "--if-new",
            "--replace-cluster",
            "--output",
        ],
        help: "Restore a snapshot into an empty data directory, as a new one-member cluster. Start \
               the replica with the usual flags, then let others join. FILE may also be a Pushgateway \
               persistence file, or a directory, whose newest timestamped snapshot is used. If the \
               data directory holds data, the command fails; --force moves that data to set-aside-N \
               inside it. For disaster recovery, add --replace-cluster.",
        examples: &[
            "ctl snapshot restore backup.snapshot --storage.path data",
            "ctl snapshot restore /backup/ --storage.path data --replace-cluster",
        ],
        action: Action::Restore,
    },
    Subcommand {
        words: "ctl digest",
        operand: Operand::None,
        flags: ONLINE_FLAGS,
        help: "Compare the state of all replicas at the same applied index. Exits with code 4 if \
               any two disagree, and 3 if some could not be compared within --timeout. One endpoint \
               is enough for an idle cluster; while clients push, list all replicas.",
        examples: &["ctl digest", "ctl digest --endpoint http://a:9091,http://b:9091"],
        action: Action::Digest,
    },
    Subcommand {
        words: "ctl certs",
        operand: Operand::Required("DIR"),
        flags: &["--server", "--client", "--days", "--dry-run", "--force", "--output"],
        help: "Create a certificate and key, and a CA if DIR has none. Without --server or --client, \
               creates the peer certificate that all replicas of a cluster share; use a separate \
               directory for each cluster. --force renews a certificate, but never changes the CA.",
        examples: &[
            "ctl certs pki",
            "ctl certs pki --server gate.example.com,10.0.0.7",
            "ctl certs pki --client backup --days 90",
        ],
        action: Action::Certs,
    },
    Subcommand {
        words: "ctl secret",
        operand: Operand::None,
        flags: &[],
        help: "Print a new secret for --cluster.secret-file.",
        examples: &["ctl secret"],
        action: Action::Secret,
    },
    Subcommand {
        words: "ctl token",
        operand: Operand::None,
        flags: &["--output"],
        help: "Print a new bearer token, and its hash for --auth.config.file.",
        examples: &["ctl token", "ctl token -o json"],
        action: Action::Token,
    },
    Subcommand {
        words: "ctl password",
        operand: Operand::None,
        flags: &["--password-file"],
        help: "Print the bcrypt hash of a password, for --web.config.file. Reads the password from \
               --password-file, or else from a pipe on standard input.",
        examples: &["ctl password --password-file password.txt"],
        action: Action::Password,
    },
    Subcommand {
        words: "recover",
        operand: Operand::None,
        flags: &["--storage.path", "--force-new-cluster", "--dry-run", "--output"],
        help: "Recover from a permanently lost quorum: turn one stopped replica's data directory \
               into a new one-member cluster, with everything in its log. Pushes that only the other \
               replicas had are lost, and some unacknowledged pushes may appear. Without \
               --force-new-cluster, only prints the plan and exits with code 2 (0 with --dry-run).",
        examples: &[
            "recover --storage.path data --dry-run",
            "recover --force-new-cluster --storage.path data",
        ],
        action: Action::Recover,
    },
];
