//! The help, the man page, the version and `docs/flags.md`.

use super::*;
use crate::settings::help::{default_value, long_name, topics};
use crate::settings::table::Flag;
use crate::settings::variables::name_for;

/// The reference of all flags as Markdown, with a table for each topic.
fn markdown() -> String {
    let sections = topics().map(|(topic, flags)| {
        let rows: String = flags.map(row).collect();
        format!("## {topic}\n\n| flag | default | meaning |\n|---|---|---|\n{rows}")
    });
    sections.collect::<Vec<_>>().join("\n")
}

fn row(flag: &Flag) -> String {
    let (name, variable, default) = (long_name(flag), name_for(flag.name), default_value(flag));
    let default = if default.is_empty() { default } else { format!("`{default}`") };
    format!("| `--{name}`<br>`{variable}` | {default} | {} |\n", flag.help)
}

#[test]
fn help_shows_each_flag_once_and_fits_the_terminal() {
    let help = printed(&["--help"]);
    for args in [&["-h"][..], &["--help-long"], &["--log.level=x", "--help"]] {
        assert_eq!(printed(args), help);
    }
    assert!(help.contains("\nUsage: quorumgate [OPTIONS]\n"), "{help}");
    assert!(help.ends_with('\n') && help.lines().all(|line| line.len() <= 80), "{help}");
    for (name, ..) in FLAG_TABLE {
        let begins = |line: &&str| {
            let flag = line.strip_prefix("      --");
            flag.map(|flag| flag.strip_prefix("[no-]").unwrap_or(flag))
                .is_some_and(|flag| flag.split(['=', ' ']).next() == Some(*name))
        };
        assert_eq!(help.lines().filter(begins).count(), 1, "{name}");
    }
    let unwrapped = help.split_whitespace().collect::<Vec<_>>().join(" ");
    for (flag, default) in [
        ("--[no-]web.enable-lifecycle ", None),
        ("--web.listen-address=<VALUE>... ", Some(":9091")),
        ("--web.route-prefix=<VALUE> Prefix of all HTTP routes.", None),
        ("--persistence.interval=<VALUE> ", Some("5m")),
        ("--limits.body-bytes=<VALUE> ", Some("64MiB")),
        ("--storage.downgrade-window=<VALUE> ", Some("24h")),
    ] {
        let after = unwrapped.split_once(flag).expect(flag).1;
        let shown = || Some(after.split_once("[default: ")?.1.split_once(']')?.0);
        assert!(default.is_none() || shown() == default, "{flag}\n{help}");
    }
}

#[test]
fn help_names_the_commands_first_and_groups_the_flags_by_topic() {
    let help = printed(&["--help"]);
    let (start, _) = help.split_once("\n  -h").unwrap();
    for name in ["ctl", "push", "run", "drill", "recover", "completion", "man", "help", "version"] {
        assert!(start.contains(&format!("\n  {name} ")), "{name}\n{start}");
    }
    assert!(help.contains("QUORUMGATE_CLUSTER_JOIN"), "{help}");
    for (topic, flag) in [
        ("Web server", "auth.config.file"),
        ("Storage", "persistence.file"),
        ("Cluster", "cluster.shutdown-delay"),
        ("TLS between replicas", "cluster.secret-file"),
    ] {
        let section = help.split("\n\n").find(|text| text.contains(&format!("\n      --{flag}=")));
        assert!(section.unwrap().starts_with(&format!("{topic}:\n")), "{flag}");
    }
}

#[test]
fn prints_manual_version_and_reference() {
    let man = printed(&["--help-man"]);
    let reference = markdown();
    for (name, ..) in FLAG_TABLE {
        assert!(man.contains(&name.replace('-', "\\-")), "{name}");
        let rows = reference.lines().filter(|row| {
            row.starts_with(&format!("| `--{name}`"))
                || row.starts_with(&format!("| `--[no-]{name}`"))
        });
        assert_eq!(rows.count(), 1, "{name}");
    }
    for variable in all_variables() {
        assert!(man.contains(&variable) && reference.contains(&variable), "{variable}");
    }
    for args in [&["--version"][..], &["--version", "--nope"], &["--log.level=info", "--version"]] {
        assert!(printed(args).starts_with("quorumgate, version "), "{args:?}");
    }
}

const VARIABLES: &str = "\
## Environment variables

Each flag can also be set by the variable below its name. A flag, including its `--no-` form, replaces its variable entirely.

- A switch takes `true`, `false`, `1` or `0`. A repeatable flag takes a comma-separated list. An empty variable is ignored, as is trailing whitespace.
- The log names the variables in use, and warns about unknown ones, and about values in quotes. \
The variables that Kubernetes and Docker links set for a service, such as `QUORUMGATE_PORT`, are ignored.
- [`ctl`](security/tools.md) also reads the variables for the peer secret, certificate, key, CA and allowed names. \
The server ignores these five if it has no peer port, or if its flags already name a secret or a complete set of certificate files. \
Otherwise they enable [TLS between replicas](security/replicas.md).
";

/// `WRITE_FLAGS_DOC=1 cargo test --lib settings::` regenerates the page.
#[test]
fn the_reference_in_the_documentation_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/flags.md");
    let page = format!(
        "# Flags\n\n\
         A flag is given as `--name=value` or `--name value`; a switch as `--name` or `--no-name`.\n\
         A duration has units from `ns` to `h`, and `d` or `w` for days and weeks: `1.5s`, `1d12h`. \
         Only `--persistence.interval` stops at `h`.\n\
         The Pushgateway's flags keep their names; differences in meaning are described here \
         and in [compatibility.md](compatibility.md).\n\n\
         {VARIABLES}\n\
         {}\n\
         This page is generated from the table in `src/settings/table.rs`: \
         `WRITE_FLAGS_DOC=1 cargo test --lib settings::` regenerates it.\n",
        markdown()
    );
    if std::env::var_os("WRITE_FLAGS_DOC").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap();
    assert_eq!(written, page, "run WRITE_FLAGS_DOC=1 cargo test --lib settings::");
}
