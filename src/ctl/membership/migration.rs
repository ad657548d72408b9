//! The part of the chart's hook that detects a migration from another gateway under Argo CD, where
//! templates cannot see the cluster.
//!
//! It asks the cluster's DNS, not the API server. That would need a Role, and an installer that may
//! not create one could no longer sync an existing release.

use std::collections::BTreeSet;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::ctl::{Environment, Failure};

/// The DNS names that the Service of a replaced gateway can have, separated by commas.
const SERVICES_VARIABLE: &str = "QUORUMGATE_MIGRATION_SERVICES";
/// The text that follows a rejection: the values that a migration must set.
const ADVICE_VARIABLE: &str = "QUORUMGATE_MIGRATION_ADVICE";
/// The kubelet sets this from the release's `ConfigMap`, if that exists.
const INSTALLED_VARIABLE: &str = "QUORUMGATE_MIGRATION_INSTALLED";
/// Set if the values would open a closed namespace, so that the check must not pass without DNS.
const NEEDS_DNS_VARIABLE: &str = "QUORUMGATE_MIGRATION_NEEDS_DNS";
/// A Service that every cluster has.
const KNOWN_SERVICE: &str = "kubernetes.default.svc";
const RETRY_PAUSE: Duration = Duration::from_millis(500);

type Addresses = BTreeSet<SocketAddr>;

/// Fails if the first sync of a release replaces another gateway, or if it needs DNS and that is down
/// for `timeout`.
pub(in crate::ctl) fn check(environment: &Environment, timeout: Duration) -> Result<(), Failure> {
    check_with(environment, timeout, |name| {
        (name, 0).to_socket_addrs().into_iter().flatten().collect()
    })
}

fn check_with(
    environment: &Environment,
    timeout: Duration,
    resolve: impl Fn(&str) -> Addresses,
) -> Result<(), Failure> {
    let (Some(services), None) =
        (environment.get(SERVICES_VARIABLE)?, environment.get(INSTALLED_VARIABLE)?)
    else {
        return Ok(());
    };
    let advice = environment.get(ADVICE_VARIABLE)?.unwrap_or_default();
    let start = Instant::now();
    while resolve(KNOWN_SERVICE).is_empty() {
        if environment.get(NEEDS_DNS_VARIABLE)?.is_none() {
            return Ok(());
        }
        if start.elapsed() >= timeout {
            return Err(Failure::Local(format!(
                "cannot resolve {KNOWN_SERVICE}, so network policies may restrict this namespace.\n{advice}"
            )));
        }
        sleep(RETRY_PAUSE);
    }
    // A wildcard record in a search domain resolves every name.
    let exists = |name: &&str| !resolve(name).is_subset(&resolve(&format!("absent.{name}")));
    services.split(',').find(exists).map_or(Ok(()), |name| {
        let why = format!("this release replaces another gateway, the Service {name}.\n{advice}");
        Err(Failure::Local(why))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_open_nothing_pass_without_dns() {
        let environment = [(SERVICES_VARIABLE.into(), "old".into())].into_iter().collect();
        check_with(&environment, Duration::ZERO, |_| Addresses::new()).unwrap();
    }

    #[test]
    fn only_a_first_sync_beside_a_gateway_or_without_dns_is_rejected() {
        // The value of `INSTALLED_VARIABLE`, the DNS records, and the start of the error.
        let cases: [(&str, &[&str], Option<&str>); 7] = [
            ("", &[KNOWN_SERVICE], None),
            ("", &[KNOWN_SERVICE, "*"], None),
            ("", &[KNOWN_SERVICE, "old"], Some("this release")),
            ("", &[KNOWN_SERVICE, "old", "*"], Some("this release")),
            ("", &[], Some("cannot resolve")),
            ("3", &[KNOWN_SERVICE, "new"], None),
            ("3", &[], None),
        ];
        for (installed, records, wanted) in cases {
            let variables = [
                (SERVICES_VARIABLE, "new,old"),
                (INSTALLED_VARIABLE, installed),
                (NEEDS_DNS_VARIABLE, "true"),
            ];
            let environment =
                variables.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
            let resolve = |name: &str| {
                let found = records.iter().zip(1..).find(|(it, _)| [name, "*"].contains(it));
                found.map(|(_, host)| SocketAddr::from(([10, 0, 0, host], 0))).into_iter().collect()
            };
            let result = check_with(&environment, Duration::ZERO, resolve);
            match (result.map_err(|failure| failure.to_string()), wanted) {
                (Err(why), Some(start)) => assert!(why.starts_with(start), "{records:?}: {why}"),
                (result, _) => assert_eq!(result.err().as_deref(), wanted, "{records:?}"),
            }
        }
    }
}
