//! Completion for fish. clap's script passes the flags to `argparse`, which rejects names with a dot,
//! and omits the third level of subcommands.

use clap::Command;
use clap::builder::{PossibleValue, StyledStr};

/// The rules for `command` and its subcommands. `parents` are the conditions that lead to it.
pub(super) fn rules(command: &Command, parents: &[String]) -> String {
    let is_typed = |names: &str| match parents {
        [] => format!("contains -- (commandline -opc; echo)[2] {names}"),
        _ => format!("__fish_seen_subcommand_from {names}"),
    };
    let children: Vec<_> = command.get_subcommands().map(Command::get_name).collect();
    let no_child = format!("not {}", is_typed(&children.join(" ")));
    let condition = [parents, &[no_child]].concat().join("; and ");
    let rule = |offer: String, help: Option<&StyledStr>| {
        let help = help.map(ToString::to_string).unwrap_or_default();
        let help = help.replace('\\', r"\\").replace('\'', r"\'").replace('\n', " ");
        format!("complete -c quorumgate -n '{condition}' {offer} -d '{help}'\n")
    };
    let mut script = String::new();
    for arg in command.get_arguments().filter(|arg| !arg.is_hide_set()) {
        let values = arg.get_possible_values();
        let values: Vec<_> = values.iter().map(PossibleValue::get_name).collect();
        let offer = [
            arg.get_short().map(|short| format!("-s {short}")),
            arg.get_long().map(|long| format!("-l {long}")),
            (!arg.is_positional() && arg.get_action().takes_values()).then(|| "-r".to_owned()),
            (!values.is_empty()).then(|| format!("-f -a '{}'", values.join(" "))),
        ];
        script += &rule(offer.into_iter().flatten().collect::<Vec<_>>().join(" "), arg.get_help());
    }
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        script += &rule(format!("-f -a {}", child.get_name()), child.get_about());
        script += &rules(child, &[parents, &[is_typed(child.get_name())]].concat());
    }
    script
}
