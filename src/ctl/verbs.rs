//! The table of subcommands, with their flags, help texts and examples.

/// What a subcommand does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Status,
    /// Queries the health endpoint at this path.
    Health(&'static str),
    Metrics,
    Check,
    Members,
    /// Removes all members except the named ones.
    Keep,
    /// Removes one member.
    Remove,
    /// Requests a membership or leadership change.
    Change(Change),
    /// Ends the downgrade window.
    FinishUpgrade,
    Unfence,
    Digest,
    /// Pushes the groups that another gateway has stored.
    Import,
    ListGroups,
    DeleteGroups,
    Save,
    Inspect,
    Restore,
    Recover,
    Certs,
    Secret,
    Token,
    Password,
}

/// The kind of a cluster change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum What {
    Add,
    Remove,
    Promote,
    Lead,
    FinishUpgrade,
    Unfence,
}

/// A change to the cluster, with its admin API request and its success message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) what: What,
    pub(super) path: &'static str,
    /// The query parameter that carries the operand.
    pub(super) parameter: &'static str,
    /// The success message; `{}` stands for the operand.
    pub(super) done: &'static str,
    /// The success message if there is no operand.
    pub(super) done_bare: &'static str,
}

/// Transfers leadership.
pub(super) const LEAD: Change = Change {
    what: What::Lead,
    path: "/api/v1/admin/leader/transfer",
    parameter: "member",
    done: "{} leads",
    done_bare: "another voter leads",
};

/// Removes a member.
pub(super) const REMOVE: Change = Change {
    what: What::Remove,
    path: "/api/v1/admin/member/remove",
    parameter: "member",
    done: "removed {}",
    done_bare: "",
};

/// Ends the downgrade window.
pub(super) const FINISH_UPGRADE: Change = Change {
    what: What::FinishUpgrade,
    path: "/api/v1/admin/upgrade/finish",
    parameter: "",
    done: "",
    done_bare: "the upgrade has finished",
};

/// Lifts a fence.
pub(super) const UNFENCE: Change = Change {
    what: What::Unfence,
    path: "/api/v1/admin/unfence",
    parameter: "",
    done: "",
    done_bare: "",
};

/// A subcommand: its words (such as `ctl member add`), operand, flags and help.
pub(super) struct Verb {
    pub(super) words: &'static str,
    pub(super) operand: Operand,
    pub(super) flags: &'static [&'static str],
    pub(super) help: &'static str,
    pub(super) examples: &'static [&'static str],
    pub(super) action: Action,
}

impl Verb {
    /// Whether it accepts `flag`. `--endpoint` implies the TLS and authentication flags.
    pub(super) fn takes(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
            || self.flags.contains(&"--endpoint") && super::credentials::has_flag(flag)
    }
}

/// The positional argument of a subcommand, with its placeholder in `--help`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operand {
    None,
    One(&'static str),
    Maybe(&'static str),
}

const ONLINE_FLAGS: &[&str] = &["--endpoint", "--timeout", "--output"];
/// The flags of subcommands that print a replica's response unchanged.
const PASSTHROUGH_FLAGS: &[&str] = &["--endpoint", "--timeout"];

/// All subcommands, in the order of `--help`.
pub(super) static VERBS: &[Verb] = &[
    Verb {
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
    Verb {
        words: "ctl healthy",
        operand: Operand::None,
        flags: PASSTHROUGH_FLAGS,
        help: "Check that the process and its disk work, like a liveness probe. Exits with code 1 \
               if they do not.",
        examples: &["ctl healthy"],
        action: Action::Health("/-/healthy"),
    },
    Verb {
        words: "ctl ready",
        operand: Operand::None,
        flags: PASSTHROUGH_FLAGS,
        help: "Check that the replica is ready for requests, like a readiness probe. Prints the \
               reason and exits with code 1 if it is not.",
        examples: &["ctl ready"],
        action: Action::Health("/-/ready"),
    },
    Verb {
        words: "ctl metrics",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--own"],
        help: "Print the pushed metrics as Prometheus scrapes them, or the replica's self-metrics.",
        examples: &["ctl metrics", "ctl metrics --own"],
        action: Action::Metrics,
    },
    Verb {
        words: "ctl check",
        operand: Operand::None,
        flags: ONLINE_FLAGS,
        help: "Push a test group to the first endpoint, read it back from every endpoint, and delete \
               it. Exits with code 3 if an endpoint does not return it.",
        examples: &["ctl check", "ctl check --endpoint http://gate:9091,http://gate-1:9091"],
        action: Action::Check,
    },
    Verb {
        words: "ctl member list",
        operand: Operand::None,
        flags: ONLINE_FLAGS,
        help: "List the cluster's members.",
        examples: &["ctl member list"],
        action: Action::Members,
    },
    Verb {
        words: "ctl member add",
        operand: Operand::One("ADDRESS"),
        flags: ONLINE_FLAGS,
        help: "Add the replica that is waiting to join at ADDRESS (its --cluster.advertise-address). \
               It is promoted to voter automatically once it has caught up.",
        examples: &["ctl member add gate-4:9092"],
        action: Action::Change(Change {
            what: What::Add,
            path: "/api/v1/admin/member/add",
            parameter: "address",
            done: "added {}: it becomes a voter once it has caught up",
            done_bare: "",
        }),
    },
    Verb {
        words: "ctl member remove",
        operand: Operand::One("NAME-OR-ID"),
        flags: &["--endpoint", "--timeout", "--dry-run", "--force", "--output"],
        help: "Remove a member, whether or not it is running. Fails if the remaining voters would \
               have no quorum. Needs --force if the member is a reachable voter, another voter is \
               down, and one more failure would then lose the quorum. The target voter count stays \
               the same; to scale down, use `ctl member keep`.",
        examples: &["ctl member remove gate-3 --dry-run", "ctl member remove 5a0c6ae1f3b2d907"],
        action: Action::Remove,
    },
    Verb {
        words: "ctl member keep",
        operand: Operand::One("NAME,..."),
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
    Verb {
        words: "ctl member promote",
        operand: Operand::One("NAME-OR-ID"),
        flags: ONLINE_FLAGS,
        help: "Promote a learner to voter now. Fails if it is unreachable or has not caught up.",
        examples: &["ctl member promote gate-4"],
        action: Action::Change(Change {
            what: What::Promote,
            path: "/api/v1/admin/member/promote",
            parameter: "member",
            done: "{} is a voter",
            done_bare: "",
        }),
    },
    Verb {
        words: "ctl leader transfer",
        operand: Operand::Maybe("NAME-OR-ID"),
        flags: ONLINE_FLAGS,
        help: "Transfer leadership to the given voter, or to the most up-to-date one.",
        examples: &["ctl leader transfer", "ctl leader transfer gate-1"],
        action: Action::Change(LEAD),
    },
    Verb {
        words: "ctl upgrade finish",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--dry-run", "--output"],
        help: "End the downgrade window now: the cluster starts to write the newest log format, and the \
               previous version can no longer open its data. Fails unless every member runs this \
               version. `ctl status` shows the format in use and the end of the window.",
        examples: &["ctl upgrade finish --dry-run", "ctl upgrade finish"],
        action: Action::FinishUpgrade,
    },
    Verb {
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
    Verb {
        words: "ctl group list",
        operand: Operand::Maybe("SELECTOR"),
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
    Verb {
        words: "ctl group delete",
        operand: Operand::Maybe("SELECTOR"),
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
    Verb {
        words: "ctl group import",
        operand: Operand::One("SOURCE"),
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
    Verb {
        words: "ctl snapshot save",
        operand: Operand::One("FILE"),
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
    Verb {
        words: "ctl snapshot inspect",
        operand: Operand::One("FILE"),
        flags: &["--output"],
        help: "Verify an entire snapshot file and show a summary of its contents.",
        examples: &["ctl snapshot inspect backup.snapshot -o json"],
        action: Action::Inspect,
    },
    Verb {
        words: "ctl snapshot restore",
        operand: Operand::One("FILE"),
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
    Verb {
        words: "ctl digest",
        operand: Operand::None,
        flags: ONLINE_FLAGS,
        help: "Compare the state of all replicas at the same applied index. Exits with code 4 if \
               any two disagree, and 3 if some could not be compared within --timeout. One endpoint \
               is enough for an idle cluster; while clients push, list all replicas.",
        examples: &["ctl digest", "ctl digest --endpoint http://a:9091,http://b:9091"],
        action: Action::Digest,
    },
    Verb {
        words: "ctl certs",
        operand: Operand::One("DIR"),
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
    Verb {
        words: "ctl secret",
        operand: Operand::None,
        flags: &[],
        help: "Print a new secret for --cluster.secret-file.",
        examples: &["ctl secret"],
        action: Action::Secret,
    },
    Verb {
        words: "ctl token",
        operand: Operand::None,
        flags: &["--output"],
        help: "Print a new bearer token, and its hash for --auth.config.file.",
        examples: &["ctl token", "ctl token -o json"],
        action: Action::Token,
    },
    Verb {
        words: "ctl password",
        operand: Operand::None,
        flags: &["--password-file"],
        help: "Print the bcrypt hash of a password, for --web.config.file. Reads the password from \
               --password-file, or else from a pipe on standard input.",
        examples: &["ctl password --password-file password.txt"],
        action: Action::Password,
    },
    Verb {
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
