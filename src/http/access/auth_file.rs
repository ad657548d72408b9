//! `--auth.config.file`: principals, their credentials, and authorization rules.
//!
//! Rules only allow, and an omitted key never means "all", so a truncated file grants no extra access.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::Deserialize;

use super::principal::{ANONYMOUS, Caller, Principal, Rejection};
use super::rights::{Grant, Verb};
use crate::http::job_pattern::JobPattern;
use crate::reload::{ReloadDecision, Sources};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawAuthFile {
    #[serde(default)]
    principals: Vec<PrincipalEntry>,
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PrincipalEntry {
    name: String,
    #[serde(default)]
    users: Vec<String>,
    #[serde(default)]
    tokens_sha256: Vec<String>,
    #[serde(default)]
    certificates: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    principals: Vec<String>,
    verbs: Vec<Verb>,
    #[serde(default)]
    jobs: Vec<JobPattern>,
}

/// A credential that identifies a principal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Credential {
    User(String),
    /// The SHA-256 of a bearer token, so that comparison time reveals nothing about the token.
    Token(Vec<u8>),
    /// A subject alternative name in a verified client certificate.
    Certificate(String),
}

impl Credential {
    pub(super) fn from_token(token: &[u8]) -> Credential {
        Credential::Token(digest(&SHA256, token).as_ref().to_vec())
    }
}

/// The validated contents of `--auth.config.file`.
pub(super) struct AuthFile {
    pub(super) callers: BTreeMap<Credential, Caller>,
    /// The grants of `anonymous`, which every caller has too.
    pub(super) public: Arc<[Arc<Grant>]>,
    /// One grant for each rule, in the file's order.
    pub(super) grants: Vec<Arc<Grant>>,
    pub(super) has_tokens: bool,
    /// Total number of principals, verbs and jobs in the rules; used to detect truncation.
    rule_item_count: usize,
}

impl AuthFile {
    pub(super) fn load(sources: &mut Sources, path: &Path) -> Result<AuthFile, String> {
        AuthFile::from_raw(sources.yaml(path)?).map_err(|why| format!("{}: {why}", path.display()))
    }

    fn from_raw(RawAuthFile { principals, rules }: RawAuthFile) -> Result<AuthFile, String> {
        if rules.is_empty() {
            return Err("there are no rules, so every request would be denied".to_owned());
        }
        let mut granted = BTreeMap::from([(ANONYMOUS, Vec::new())]);
        for PrincipalEntry { name, .. } in &principals {
            if name.is_empty() || name.contains(|c: char| c == ':' || c.is_control()) {
                return Err(format!(
                    "principal {name:?}: the name must be non-empty, without colons or control characters"
                ));
            }
            if granted.insert(name, Vec::new()).is_some() {
                return Err(format!(
                    "principal {name:?}: the name is duplicate or reserved ({ANONYMOUS})"
                ));
            }
        }
        let mut grants = Vec::new();
        let mut rule_item_count = 0;
        for (number, rule) in (1..).zip(rules) {
            rule.check().map_err(|why| format!("rule {number}: {why}"))?;
            rule_item_count += rule.principals.len() + rule.verbs.len() + rule.jobs.len();
            let grant = Arc::new(Grant { verbs: rule.verbs, jobs: rule.jobs });
            for name in &rule.principals {
                let unknown = || format!("rule {number}: there is no principal {name:?}");
                granted.get_mut(name.as_str()).ok_or_else(unknown)?.push(Arc::clone(&grant));
            }
            grants.push(grant);
        }
        let public = granted.remove(ANONYMOUS).unwrap_or_default();
        let mut callers = BTreeMap::new();
        for entry in &principals {
            let name = entry.name.as_str();
            let own = granted.get(name).into_iter().flatten();
            let grants = Some(own.chain(&public).cloned().collect());
            let invalid = |why| format!("principal {name:?}: {why}");
            for credential in entry.credentials().map_err(invalid)? {
                let rejection = match credential {
                    Credential::Token(_) => Rejection::InsufficientScope,
                    Credential::User(_) | Credential::Certificate(_) => Rejection::Forbidden,
                };
                let principal = Principal::Named(name.into());
                let caller = Caller { principal, grants: grants.clone(), rejection };
                if let Some(other) = callers.insert(credential, caller) {
                    let other = other.principal;
                    return Err(format!("{other} and {name} share a user, token or certificate"));
                }
            }
        }
        let has_tokens = principals.iter().any(|entry| !entry.tokens_sha256.is_empty());
        Ok(AuthFile { callers, public: public.into(), grants, has_tokens, rule_item_count })
    }

    /// Decides whether to reload: a file with fewer entries may be only partly written.
    pub(super) fn check_reload(&self, new: &AuthFile) -> ReloadDecision {
        if new.callers.len() < self.callers.len() || new.rule_item_count < self.rule_item_count {
            return ReloadDecision::Defer("it has fewer credentials or rights");
        }
        ReloadDecision::Accept
    }
}

impl Rule {
    fn check(&self) -> Result<(), &'static str> {
        let is_about_jobs = self.verbs.iter().any(|verb| matches!(verb, Verb::Push | Verb::Delete));
        if self.principals.is_empty() || self.verbs.is_empty() {
            Err("principals and verbs must not be empty")
        } else if is_about_jobs && self.jobs.is_empty() {
            Err("push and delete need jobs; use ['*'] for all jobs")
        } else if !is_about_jobs && !self.jobs.is_empty() {
            Err("jobs limit only push and delete; read and admin always cover all jobs")
        } else {
            Ok(())
        }
    }
}

impl PrincipalEntry {
    fn credentials(&self) -> Result<BTreeSet<Credential>, &'static str> {
        let users = self.users.iter().cloned().map(Credential::User);
        let certificates = self.certificates.iter().cloned().map(Credential::Certificate);
        let tokens = self.tokens_sha256.iter().map(|hex| parse_token_hash(hex));
        users.chain(certificates).map(Ok).chain(tokens).collect()
    }
}

fn parse_token_hash(hex: &str) -> Result<Credential, &'static str> {
    let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
    let hash: Option<Vec<u8>> = (0..hex.len()).step_by(2).map(byte).collect();
    match hash.filter(|hash| hash.len() == SHA256_OUTPUT_LEN).map(Credential::Token) {
        None => Err("tokens_sha256 takes 64 hexadecimal digits: printf %s TOKEN | sha256sum"),
        // The hash of the empty string, which usually comes from an unset shell variable.
        Some(credential) if credential == Credential::from_token(b"") => {
            Err("tokens_sha256 contains the hash of an empty token; was a shell variable unset?")
        }
        Some(credential) => Ok(credential),
    }
}
