//! Renders `--help` and the man page from the table of flags. clap only formats
//! them: `args.rs` parses the command line, by kingpin's rules.

use clap::{Arg, ArgAction, Command};

use super::table::{FLAGS, Flag, Settings, TOPICS};
use super::value::Slot;
use super::variables::name_for;

const ABOUT: &str = "A Prometheus Pushgateway with a quorum: durable and drop-in. Without a \
    command, it runs the server.";
const BUILT_IN: [(&str, &str); 3] = [
    ("help", "Show this help (also --help-long)."),
    ("help-man", "Show this help as a manual page."),
    ("version", "Show the version."),
];

const COMMANDS: [(&str, &str); 9] = [
    ("ctl", "Inspect, manage and back up a cluster."),
    ("push", "Push metrics from files or standard input."),
    ("run", "Run a batch job and push its outcome."),
    ("drill", "Run a failover and measure the client impact."),
    ("recover", "Recover from a permanent loss of quorum."),
    ("completion", "Print a shell completion script."),
    ("man", "Write man pages."),
    ("help", "Show the help of a command."),
    ("version", "Show the version."),
];

const ENVIRONMENT: &str = "Each server flag can also be set by an environment variable, such as \
    QUORUMGATE_CLUSTER_JOIN for --cluster.join: the flag's name in upper case, with underscores \
    for dots and dashes. A flag takes precedence, and an empty variable is ignored. A switch \
    takes `true` or `false`, and a repeatable flag a comma-separated list.";

/// The width of every help text, in columns.
pub(crate) const HELP_WIDTH: usize = 80;

/// Each topic's heading and flags.
pub(super) fn topics() -> impl Iterator<Item = (&'static str, impl Iterator<Item = &'static Flag>)>
{
    let flags = |topic| FLAGS.iter().filter(move |flag| flag.topic() == topic);
    TOPICS.into_iter().map(move |(topic, _)| (topic, flags(topic)))
}

fn command() -> Command {
    let switch = |(name, help)| Arg::new(name).long(name).help(help).action(ArgAction::SetTrue);
    Command::new("quorumgate")
        .about(ABOUT)
        .override_usage("quorumgate [OPTIONS]\n       quorumgate <COMMAND>")
        .subcommands(COMMANDS.map(|(name, about)| Command::new(name).about(about)))
        .args(BUILT_IN.map(switch))
        .mut_arg("help", |help| help.short('h'))
        .args(topics().flat_map(|(topic, flags)| flags.map(move |it| arg(it).help_heading(topic))))
        .after_help(format!("Environment:\n{ENVIRONMENT}"))
        .disable_help_flag(true)
        .disable_help_subcommand(true)
        .term_width(HELP_WIDTH)
}

/// Only the man page, which takes the long help, names the variable. clap needs static strings; the
/// process exits once it has printed them.
fn arg(flag: &Flag) -> Arg {
    let arg = Arg::new(flag.name).long(&*long_name(flag).leak()).help(flag.help);
    let arg = arg.long_help(format!("{} [env: {}]", flag.help, name_for(flag.name)));
    if flag.is_switch() {
        return arg.action(ArgAction::SetTrue);
    }
    let is_repeatable = matches!((flag.slot)(&mut Settings::default()), Slot::Texts(_));
    let arg = arg.value_name("VALUE").require_equals(true);
    let arg = if is_repeatable { arg.num_args(1..) } else { arg };
    arg.default_values(Some(&*default_value(flag).leak()).filter(|value| !value.is_empty()))
}

/// The text of `--help`.
pub(super) fn help() -> String {
    command().render_help().to_string()
}

/// The server's man page.
pub(crate) fn man_page() -> String {
    let mut page = Vec::new();
    man(command()).render(&mut page).expect("a Vec grows");
    String::from_utf8_lossy(&page).into_owned()
}

/// The man page of any command.
pub(crate) fn man(command: Command) -> clap_mangen::Man {
    // An empty date would shift the source into its place.
    clap_mangen::Man::new(command)
        .date(" ")
        .source(concat!("quorumgate ", env!("CARGO_PKG_VERSION")))
}

pub(super) fn long_name(flag: &Flag) -> String {
    format!("{}{}", if flag.is_switch() { "[no-]" } else { "" }, flag.name)
}

pub(super) fn default_value(flag: &Flag) -> String {
    let mut settings = Settings::default();
    let slot = (flag.slot)(&mut settings);
    let shown = slot.show();
    match slot {
        // `5m0s` reads better as `5m`; a user may write either.
        Slot::Timeout(_)
        | Slot::Delay(_)
        | Slot::Period(_)
        | Slot::Ttl(_)
        | Slot::GoDuration(_) => shown.replace("m0s", "m").replace("h0m", "h"),
        _ => shown,
    }
}
