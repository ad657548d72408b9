//! What the tools can do: each verb with its words, its flags and its help.

/// What a verb does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Status,
    /// Asks a health endpoint.
    Health(&'static str),
    Metrics,
    Check,
    Members,
    /// Removes all members but some.
    Keep,
    /// Removes one member.
    Remove,
    /// Asks for a change of the membership.
    Change(Change),
    /// Ends the downgrade window.
    FinishUpgrade,
    Unfence,
    Digest,
    /// Pushes what another gateway has stored.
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

/// What is to be done with the membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum What {
    Add,
    Remove,
    Promote,
    Lead,
    FinishUpgrade,
    Unfence,
}

/// A change of the membership, and the request of the admin API that stands for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) what: What,
    pub(super) path: &'static str,
    /// The parameter that the operand becomes.
    pub(super) parameter: &'static str,
    /// What is said when it is done; `{}` is the operand.
    pub(super) done: &'static str,
    /// The same without an operand.
    pub(super) done_bare: &'static str,
}

/// Hands the lead over.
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

/// A verb: its words, its operand, its flags beside those that all of its kind have.
pub(super) struct Verb {
    pub(super) words: &'static str,
    pub(super) operand: Operand,
    pub(super) flags: &'static [&'static str],
    pub(super) help: &'static str,
    pub(super) examples: &'static [&'static str],
    pub(super) action: Action,
}

impl Verb {
    /// Whether it has this flag: whoever asks an endpoint may have to say who asks.
    pub(super) fn takes(&self, flag: &str) -> bool {
        self.flags.contains(&flag)
            || self.flags.contains(&"--endpoint") && super::credentials::has_flag(flag)
    }
}

/// What follows the words of a verb.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operand {
    None,
    One(&'static str),
    Maybe(&'static str),
}

const ONLINE: &[&str] = &["--endpoint", "--timeout", "--output"];
/// Of verbs whose answer is that of a replica, as it is.
const PLAIN: &[&str] = &["--endpoint", "--timeout"];

/// All verbs, in the order of the help.
pub(super) static VERBS: &[Verb] = &[
    Verb {
        words: "ctl status",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--output", "--check"],
        help: "Show the cluster as one replica sees it, and what to do where something is wrong. Exit \
               code 3 when it is not healthy, that is when it accepts no push.",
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
        flags: PLAIN,
        help: "Ask whether the process and its disk work, as a liveness probe does. Exit code 1 when \
               not.",
        examples: &["ctl healthy"],
        action: Action::Health("/-/healthy"),
    },
    Verb {
        words: "ctl ready",
        operand: Operand::None,
        flags: PLAIN,
        help: "Ask whether requests should be sent to this replica. Exit code 1 when not, with the \
               reason.",
        examples: &["ctl ready"],
        action: Action::Health("/-/ready"),
    },
    Verb {
        words: "ctl metrics",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--own"],
        help: "Print the pushed metrics as Prometheus scrapes them, or the replica's own.",
        examples: &["ctl metrics", "ctl metrics --own"],
        action: Action::Metrics,
    },
    Verb {
        words: "ctl check",
        operand: Operand::None,
        flags: ONLINE,
        help: "Push a group to the first endpoint, read it back at every one, and delete it. Exit \
               code 3 when one lacks it.",
        examples: &["ctl check", "ctl check --endpoint http://gate:9091,http://gate-1:9091"],
        action: Action::Check,
    },
    Verb {
        words: "ctl member list",
        operand: Operand::None,
        flags: ONLINE,
        help: "List the members.",
        examples: &["ctl member list"],
        action: Action::Members,
    },
    Verb {
        words: "ctl member add",
        operand: Operand::One("ADDRESS"),
        flags: ONLINE,
        help: "Take in the replica that waits at this address (its --cluster.advertise-address). \
               It becomes a voter by itself once it has caught up.",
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
        help: "Remove a member, running or not. Refused when the other voters would have no quorum. \
               Refused without --force when the member is a reachable voter, another voter is down, \
               and one more failure would then end the quorum. The cluster wants as many voters as \
               before; to scale down, use `ctl member keep`.",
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
        help: "Set the wanted number of voters to the number of names, and remove all other members. \
               Run it before scaling up or down. Members that are removed report that they are not \
               ready and keep serving for --drain, so that no client notices. Refused without --force \
               when it would remove a reachable voter and fewer than a majority of the names are \
               members.",
        examples: &[
            "ctl member keep gate-1,gate-2,gate-3 --dry-run",
            "ctl member keep gate-1,gate-2,gate-3,gate-4,gate-5",
        ],
        action: Action::Keep,
    },
    Verb {
        words: "ctl member promote",
        operand: Operand::One("NAME-OR-ID"),
        flags: ONLINE,
        help: "Make a learner a voter now. Refused while it does not answer or has not caught up.",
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
        flags: ONLINE,
        help: "Hand the lead to this voter, or to the one that knows most.",
        examples: &["ctl leader transfer", "ctl leader transfer gate-1"],
        action: Action::Change(LEAD),
    },
    Verb {
        words: "ctl upgrade finish",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--dry-run", "--output"],
        help: "End the downgrade window now: the cluster starts to write the newest log format, and the \
               previous version can no longer open its data. Refused unless every member runs this \
               version. `ctl status` shows the format in use and the end of the window.",
        examples: &["ctl upgrade finish --dry-run", "ctl upgrade finish"],
        action: Action::FinishUpgrade,
    },
    Verb {
        words: "ctl unfence",
        operand: Operand::None,
        flags: &["--endpoint", "--timeout", "--dry-run", "--output"],
        help: "Lift a fence that was a mistake, on the first endpoint that is fenced; members that the \
               same cluster has fenced follow. The cluster then serves again with its own data, so stop the \
               other cluster first if clients reach both. Give a replica's own address, not that of a \
               load balancer.",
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
        help: "List groups with their last push, when they expire (X-Pushgateway-TTL), and when their \
               next push is due or overdue (X-Pushgateway-Expect-Every). SELECTOR is one of \
               Prometheus, on the labels of the grouping key.",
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
        help: "Delete at once all groups that match, and list them. It needs a selector, an age or \
               both, and does not ask: try it with --dry-run.",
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
        help: "Push to the cluster all groups that another gateway has stored. SOURCE is the storage \
               folder of a stopped replica, a file of `ctl snapshot save`, or the persistence file of \
               a Pushgateway; it stays as it is. A group that the cluster has already is skipped. \
               Groups keep their TTL and expected interval, both of which count from the import. \
               push_time_seconds becomes the time of the import, and push_failure_time_seconds \
               begins at 0. Temporary errors are retried for --timeout. Exit code 3 when some groups \
               were refused; the others are there.",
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
        help: "Write all that is stored to a file, not older than any push acknowledged before. \
               The file is verified before it gets its name. In a folder it is named by the time; \
               `-` is the standard output. A device or a pipe is written to as it stands, and \
               verified at its end only. Without a quorum, use --stale for a running replica or \
               --storage.path for a stopped one. Without --force, a Pushgateway's persistence file is \
               never replaced, and an empty snapshot neither replaces nor deletes a backup that holds \
               groups of another cluster.",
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
        help: "Verify a snapshot file from its first byte to its last, and show what is in it.",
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
        help: "Make an empty storage folder that of a replica whose state is the file's: the only \
               member of a new cluster. Start it with the usual flags, and let others join. The \
               persistence file of a Pushgateway will do, too; of a folder, the newest file that \
               `ctl snapshot save` has named. A data directory that holds data is refused; --force \
               moves that data to set-aside-N inside it. For disaster recovery, add --replace-cluster.",
        examples: &[
            "ctl snapshot restore backup.snapshot --storage.path data",
            "ctl snapshot restore /backup/ --storage.path data --replace-cluster",
        ],
        action: Action::Restore,
    },
    Verb {
        words: "ctl digest",
        operand: Operand::None,
        flags: ONLINE,
        help: "Compare the state of all replicas at the same applied index. Exit code 4 when any \
               two disagree, 3 when some could not be compared within --timeout. One endpoint is \
               enough when nothing is pushed meanwhile; else give those of all replicas.",
        examples: &["ctl digest", "ctl digest --endpoint http://a:9091,http://b:9091"],
        action: Action::Digest,
    },
    Verb {
        words: "ctl certs",
        operand: Operand::One("DIR"),
        flags: &["--server", "--client", "--days", "--dry-run", "--force", "--output"],
        help: "Make a certificate with its key, and a CA if the folder has none. Without --server and \
               --client it is the one that all replicas of a cluster show each other; each cluster \
               needs a folder of its own. --force renews a certificate, and never touches the CA.",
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
        help: "Print the bcrypt hash of a password, for --web.config.file. The password comes from \
               --password-file, or else from a pipe.",
        examples: &["ctl password --password-file password.txt"],
        action: Action::Password,
    },
    Verb {
        words: "recover",
        operand: Operand::None,
        flags: &["--storage.path", "--force-new-cluster", "--dry-run", "--output"],
        help: "For a cluster that has lost its quorum for good: make one stopped replica's folder \
               a new cluster of its own, with all that its log holds. Pushes that only the others \
               had are lost, and some that were never acknowledged may appear. Without \
               --force-new-cluster it only prints the plan, and exits with 2 unless --dry-run is given.",
        examples: &[
            "recover --storage.path data --dry-run",
            "recover --force-new-cluster --storage.path data",
        ],
        action: Action::Recover,
    },
];
