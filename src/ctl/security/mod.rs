//! The subcommands that generate certificates and secrets.

pub(super) mod certs;
pub(super) mod secrets;
