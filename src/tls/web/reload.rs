//! Reloads `tls_server_config`. An omitted key never admits more clients, because the operator may
//! have deleted the last allowed name, or the file may be partially written.

use std::path::Path;

use rustls::server::danger::ClientCertVerifier as _;

use super::{AllowedNames, Policy, TlsServerConfig, WebTls};
use crate::reload::Sources;

impl TlsServerConfig {
    /// Loads the successor of `active`. Invalid parts are reported, and keep their active values.
    pub(crate) fn reload(
        mut self,
        sources: &mut Sources,
        dir: &Path,
        alpn: bool,
        active: &WebTls,
    ) -> Result<WebTls, String> {
        if self.is_empty() {
            self = active.settings.clone();
        } else if active.clients.offer_client_auth() {
            self.keep_restrictions(&active.settings, sources);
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

    fn keep_restrictions(&mut self, active: &TlsServerConfig, sources: &mut Sources) {
        if self.client_auth_type.is_none() {
            sources.report(
                "client_auth_type was removed, but stays in effect; to stop checking client \
                 certificates, set it to NoClientCert or restart",
            );
            self.client_auth_type.clone_from(&active.client_auth_type);
            if self.client_ca.is_none() && self.client_ca_file.is_none() {
                self.client_ca.clone_from(&active.client_ca);
                self.client_ca_file.clone_from(&active.client_ca_file);
            }
        }
        let policy = Policy::from_name(self.client_auth_type.as_deref());
        if policy.ok().is_none_or(|policy| policy.requests)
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
