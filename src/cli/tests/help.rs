//! The help, the man page, the version and `docs/flags.md`.

use super::*;

#[test]
fn help_shows_each_flag_once_and_fits_the_terminal() {
    let help = printed(&["--help"]);
    for args in [&["-h"][..], &["--help-long"], &["--log.level=x", "--help"]] {
        assert_eq!(printed(args), help);
    }
    assert!(help.starts_with("usage: quorumgate [<flags>]\n"), "{help}");
    assert!(help.ends_with('\n') && help.lines().all(|line| line.len() <= 80), "{help}");
    for (name, ..) in FLAG_TABLE {
        let begins = |line: &&str| {
            let flag = line.trim_start().strip_prefix("--");
            flag.map(|flag| flag.strip_prefix("[no-]").unwrap_or(flag))
                .is_some_and(|flag| flag.split(['=', ' ']).next() == Some(*name))
        };
        assert_eq!(help.lines().filter(begins).count(), 1, "{name}");
    }
    for line in [
        "      --[no-]web.enable-lifecycle",
        "      --web.listen-address=:9091 ...",
        "      --web.route-prefix=\"\"  Prefix of all HTTP routes. When empty, the path of",
        "      --persistence.interval=5m",
        "      --limits.body-bytes=64MiB",
    ] {
        assert!(help.lines().any(|found| found == line), "{line}\n{help}");
    }
}

#[test]
fn prints_manual_version_and_reference() {
    let man = printed(&["--help-man"]);
    let reference = reference();
    for (name, ..) in FLAG_TABLE {
        assert!(man.contains(&name.replace('-', "\\-")), "{name}");
        let rows = reference.lines().filter(|row| {
            row.starts_with(&format!("| `--{name}`"))
                || row.starts_with(&format!("| `--[no-]{name}`"))
        });
        assert_eq!(rows.count(), 1, "{name}");
    }
    for args in [&["--version"][..], &["--version", "--nope"], &["--log.level=info", "--version"]] {
        assert!(printed(args).starts_with("quorumgate, version "), "{args:?}");
    }
}

/// `WRITE_FLAGS_DOC=1 cargo test --lib cli::` regenerates the page.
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
         {}\n\
         This page is generated from the table in `src/cli/flags.rs`: \
         `WRITE_FLAGS_DOC=1 cargo test --lib cli::` regenerates it.\n",
        reference()
    );
    if std::env::var_os("WRITE_FLAGS_DOC").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap();
    assert_eq!(written, page, "run WRITE_FLAGS_DOC=1 cargo test --lib cli::");
}
