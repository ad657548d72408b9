//! The command line of a replica.

use std::fmt::Display;
use std::path::Path;
use std::process::Command;

/// Adds a replica's web address and data directory to `launcher`, which is either the binary or a
/// wrapper that ends with the binary, such as `nsenter --net=... quorumgate`.
pub(crate) fn replica_command(mut launcher: Command, web: impl Display, data: &Path) -> Command {
    launcher.arg(format!("--web.listen-address={web}"));
    launcher.arg(format!("--storage.path={}", data.display()));
    launcher
}

/// The flags that make a replica a cluster member. `expect` is the number of voters to bootstrap.
pub(crate) fn member_flags(
    name: impl Display,
    listen: impl Display,
    advertise: impl Display,
    join: &[impl ToString],
    expect: usize,
) -> Vec<String> {
    let join: Vec<String> = join.iter().map(ToString::to_string).collect();
    vec![
        format!("--cluster.listen-address={listen}"),
        format!("--cluster.advertise-address={advertise}"),
        format!("--cluster.name={name}"),
        format!("--cluster.join={}", join.join(",")),
        format!("--cluster.bootstrap-expect={expect}"),
    ]
}
