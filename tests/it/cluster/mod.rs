//! Clusters of real processes: bootstrap, failures, recovery and scaling, under client load.
//!
//! The clients of `load` check every scrape against the writes that were acknowledged.

mod auto_tls;
mod bootstrap;
mod ctl_views;
mod dns_outage;
mod error_causes;
mod failover;
mod full_disk;
mod health_signals;
mod kubernetes;
mod load;
mod membership;
mod mutual_tls;
mod no_quorum;
mod nodes;
mod old_disks;
mod partition;
mod pauses;
mod readiness;
mod repeated_terms;
mod retries;
mod rolling;
mod rollout;
mod slow_dns;
mod slow_link;
mod stale_readiness;
mod stalls;
mod status;
mod survivor;
mod vip;
mod voters;
