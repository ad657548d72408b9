//! Reloads `tls_server_config`. An omitted key never admits more clients, because the operator may
//! have deleted the last allowed name, or the file may be partially written.

use std::path::Path;

use rustls::server::danger::ClientCertVerifier as _;

use super::{AllowedNames, Policy, TlsServerConfig, WebTls, algorithms};
use crate::reload::Sources;
use crate::tls::LoadError;

impl TlsServerConfig {
    /// Loads the successor of `active`. Invalid parts are reported, and keep their active values.
    pub(crate) fn reload(
        mut self,
        sources: &mut Sources,
        dir: &Path,
        alpn: bool,
        active: &WebTls,
    ) -> Result<WebTls, LoadError> {
        if self.is_empty() {
            self = active.settings.clone();
        } else {
            self.keep_valid_settings(&active.settings, sources);
            if active.clients.offer_client_auth() {
                self.keep_restrictions(&active.settings, sources);
            }
        }
        let names = self.client_allowed_sans.names.clone();
        self.build(sources, dir, alpn, Some(active)).or_else(|why| {
            sources.report(format!("tls_server_config: {why}"));
            let mut settings = active.settings.clone();
            if names.is_some() {
                settings.client_allowed_sans.names = names;
            }
            settings.build(sources, dir, alpn, Some(active))
        })
    }

    /// Replaces each invalid setting by itself, so that it does not hold back a change of the CAs.
    fn keep_valid_settings(&mut self, active: &TlsServerConfig, sources: &mut Sources) {
        if let Err(why) = algorithms::config_builder(self, &mut Vec::new()) {
            sources.report(format!("tls_server_config: {why}"));
            (self.min_version, self.max_version) = (active.min_version, active.max_version);
            self.cipher_suites.clone_from(&active.cipher_suites);
            self.curve_preferences.clone_from(&active.curve_preferences);
        }
        if let Err(why) = Policy::from_name(self.client_auth_type.as_deref()) {
            sources.report(format!("tls_server_config: {why}"));
            self.client_auth_type.clone_from(&active.client_auth_type);
        }
    }

    fn keep_restrictions(&mut self, active: &TlsServerConfig, sources: &mut Sources) {
        if self.client_auth_type.is_none() {
            sources.report(
                "client_auth_type was removed, but stays in effect; to stop checking client \
                 certificates, set it to NoClientCert, without client_ca or client_ca_file",
            );
            self.client_auth_type.clone_from(&active.client_auth_type);
            if self.client_ca.is_none() && self.client_ca_file.is_none() {
                self.client_ca.clone_from(&active.client_ca);
                self.client_ca_file.clone_from(&active.client_ca_file);
            }
        }
        let policy = Policy::from_name(self.client_auth_type.as_deref());
        if policy.is_ok_and(|policy| policy.requests)
            && self.client_allowed_sans.names.is_none()
            && active.client_allowed_sans.names.is_some()
        {
            sources.report(
                "client_allowed_sans has no names left, so every client is rejected, but a restart \
                 would allow every name; add a name, or set it to []",
            );
            self.client_allowed_sans = AllowedNames::from(Some(Vec::new()));
        }
    }
}
