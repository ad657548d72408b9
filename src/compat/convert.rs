//! Converts between the released [`Config`] and the server's [`Settings`].

use super::config::{
    ClusterConfig, Config, PushConfig, ReadConfig, SelfMetrics, StorageConfig, WebConfig,
};
use crate::server::{Error, Server};
use crate::settings::{Cluster, Settings};

impl Server {
    /// Binds every listener and starts the replica from disk. A standalone replica is ready when
    /// this returns; a clustered one reports not ready until it has reached its peers.
    pub async fn bind(config: Config) -> Result<Server, Error> {
        Server::start(config.into_settings()).await
    }
}

impl Config {
    pub(crate) fn from_settings(it: Settings) -> Config {
        let self_metrics =
            if it.inline_self_metrics { SelfMetrics::Inline } else { SelfMetrics::Separate };
        Config {
            web: WebConfig {
                listen_addresses: it.listen_addresses,
                systemd_socket: it.systemd_socket,
                internal_listen_address: it.internal_address,
                config_file: it.web_config_file,
                auth_file: it.auth_config_file,
                telemetry_path: it.telemetry_path,
                external_url: it.external_url,
                route_prefix: it.route_prefix,
                enable_lifecycle: it.enable_lifecycle,
                enable_admin_api: it.enable_admin_api,
                self_metrics,
            },
            push: PushConfig {
                check_consistency: !it.disable_consistency_check,
                utf8_names: it.utf8_names,
                ttl_default: it.ttl_default,
                ttl_file: it.ttl_config_file,
            },
            storage: StorageConfig {
                path: it.storage_path,
                snapshot_entries: it.snapshot_entries,
                snapshot_bytes: it.snapshot_bytes,
                downgrade_window: it.downgrade_window,
                persistence_file: it.persistence_file,
            },
            cluster: it.cluster.map(|Cluster { bootstrap_expect, tls }| ClusterConfig {
                listen_address: it.cluster_listen_address,
                advertise_address: it.cluster_advertise_address,
                join: it.cluster_join,
                replace_after: it.cluster_replace_after,
                heartbeat_interval: it.cluster_heartbeat_interval,
                election_timeout: it.cluster_election_timeout,
                dead_member_timeout: it.cluster_dead_member_timeout,
                voters_min: it.cluster_voters_min,
                rejoin: it.cluster_rejoin,
                label: it.cluster_label,
                shutdown_delay: it.cluster_shutdown_delay,
                voters_expect: it.cluster_bootstrap_expect,
                bootstrap_expect,
                tls,
            }),
            read: ReadConfig {
                stale: it.stale_reads,
                max_staleness: it.max_staleness,
                timeout: it.read_timeout,
            },
            name: it.cluster_name,
            limits: it.limits,
            log: it.log,
            audit: it.audit,
            notes: it.notes,
            flags: it.shown,
        }
    }

    /// The fields take precedence over [`Config::flags`].
    pub(crate) fn into_settings(self) -> Settings {
        let Config { web, push, storage, read, .. } = self;
        let standalone = Settings {
            listen_addresses: web.listen_addresses,
            systemd_socket: web.systemd_socket,
            internal_address: web.internal_listen_address,
            web_config_file: web.config_file,
            auth_config_file: web.auth_file,
            telemetry_path: web.telemetry_path,
            external_url: web.external_url,
            route_prefix: web.route_prefix,
            enable_lifecycle: web.enable_lifecycle,
            enable_admin_api: web.enable_admin_api,
            inline_self_metrics: web.self_metrics == SelfMetrics::Inline,
            disable_consistency_check: !push.check_consistency,
            utf8_names: push.utf8_names,
            ttl_default: push.ttl_default,
            ttl_config_file: push.ttl_file,
            storage_path: storage.path,
            snapshot_entries: storage.snapshot_entries,
            snapshot_bytes: storage.snapshot_bytes,
            downgrade_window: storage.downgrade_window,
            persistence_file: storage.persistence_file,
            stale_reads: read.stale,
            max_staleness: read.max_staleness,
            read_timeout: read.timeout,
            cluster_name: self.name,
            limits: self.limits,
            log: self.log,
            audit: self.audit,
            notes: self.notes,
            ..Settings::from_shown(self.flags)
        };
        let Some(cluster) = self.cluster else { return standalone };
        Settings {
            cluster_listen_address: cluster.listen_address,
            cluster_advertise_address: cluster.advertise_address,
            cluster_join: cluster.join,
            cluster_replace_after: cluster.replace_after,
            cluster_heartbeat_interval: cluster.heartbeat_interval,
            cluster_election_timeout: cluster.election_timeout,
            cluster_dead_member_timeout: cluster.dead_member_timeout,
            cluster_voters_min: cluster.voters_min,
            cluster_rejoin: cluster.rejoin,
            cluster_label: cluster.label,
            cluster_shutdown_delay: cluster.shutdown_delay,
            cluster_bootstrap_expect: cluster.voters_expect,
            cluster: Some(Cluster { bootstrap_expect: cluster.bootstrap_expect, tls: cluster.tls }),
            ..standalone
        }
    }
}
