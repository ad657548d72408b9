//! `--auth.config.file`: principals, their credentials, and authorization rules.
//!
//! Rules only allow, so a truncated file grants no extra access, unless it ends between `admin` and
//! the `jobs` of its rule.
//! A reload leaves out invalid entries, because deleting a principal or a right often creates them.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::Deserialize;

use super::principal::{ANONYMOUS, Caller, Principal, Rejection};
use super::rights::{Grant, Verb};
use crate::http::jobs::pattern::JobPattern;
use crate::reload::{FileError, Sources, list, with_path};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawAuthFile {
    #[serde(default, deserialize_with = "list")]
    principals: Vec<PrincipalEntry>,
    #[serde(default, deserialize_with = "list")]
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PrincipalEntry {
    name: String,
    #[serde(default, deserialize_with = "list")]
    users: Vec<String>,
    #[serde(default, deserialize_with = "list")]
    tokens_sha256: Vec<String>,
    #[serde(default, deserialize_with = "list")]
    certificates: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    #[serde(default, deserialize_with = "list")]
    principals: Vec<String>,
    #[serde(default, deserialize_with = "list")]
    verbs: Vec<Verb>,
    #[serde(default, deserialize_with = "list")]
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
    /// The number and the grant of each valid rule.
    pub(super) grants: Vec<(usize, Arc<Grant>)>,
    pub(super) has_tokens: bool,
}

impl AuthFile {
    pub(super) fn load(sources: &mut Sources, path: &Path) -> Result<AuthFile, FileError> {
        let file = sources.yaml(path)?;
        AuthFile::from_raw(file, |why| sources.recover(Err(with_path(path)(why)), Some(())))
    }

    /// Calls `reject` for each invalid entry, and leaves the entry out unless that fails.
    fn from_raw(
        RawAuthFile { principals, rules }: RawAuthFile,
        mut reject: impl FnMut(String) -> Result<(), FileError>,
    ) -> Result<AuthFile, FileError> {
        if rules.is_empty() {
            reject("there are no rules, so nothing is allowed".to_owned())?;
        }
        let mut granted = BTreeMap::from([(ANONYMOUS, Vec::new())]);
        let mut entries = Vec::new();
        for entry @ PrincipalEntry { name, .. } in &principals {
            if name.is_empty() || name.contains(|c: char| c == ':' || c.is_control()) {
                reject(format!(
                    "principal {name:?}: the name must be non-empty, without colons or control characters"
                ))?;
            } else if granted.insert(name, Vec::new()).is_some() {
                reject(format!(
                    "principal {name:?}: the name is duplicate or reserved ({ANONYMOUS})"
                ))?;
            } else {
                entries.push(entry);
            }
        }
        let mut grants = Vec::new();
        for (number, rule) in (1..).zip(rules) {
            if let Err(why) = rule.check() {
                reject(format!("rule {number}: {why}"))?;
                continue;
            }
            let grant = Arc::new(Grant { verbs: rule.verbs, jobs: rule.jobs });
            for name in &rule.principals {
                match granted.get_mut(name.as_str()) {
                    Some(own) => own.push(Arc::clone(&grant)),
                    None => reject(format!("rule {number}: there is no principal {name:?}"))?,
                }
            }
            grants.push((number, grant));
        }
        let public = granted.remove(ANONYMOUS).expect("it is the first entry");
        let mut callers = BTreeMap::<_, Caller>::new();
        for entry in entries {
            let name = entry.name.as_str();
            let own = granted.get(name).into_iter().flatten();
            let grants = Some(own.chain(&public).cloned().collect());
            for credential in entry.credentials() {
                match credential.map(|credential| callers.entry(credential)) {
                    Ok(Entry::Vacant(free)) => {
                        let rejection = match free.key() {
                            Credential::Token(_) => Rejection::InsufficientScope,
                            Credential::User(_) | Credential::Certificate(_) => {
                                Rejection::Forbidden
                            }
                        };
                        let principal = Principal::Named(name.into());
                        free.insert(Caller { principal, grants: grants.clone(), rejection });
                    }
                    Ok(Entry::Occupied(taken)) => {
                        let other = &taken.get().principal;
                        reject(format!("{other} and {name} share a user, token or certificate"))?;
                    }
                    Err(why) => reject(format!("principal {name:?}: {why}"))?,
                }
            }
        }
        let has_tokens = principals.iter().any(|entry| !entry.tokens_sha256.is_empty());
        Ok(AuthFile { callers, public: public.into(), grants, has_tokens })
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
    fn credentials(&self) -> BTreeSet<Result<Credential, &'static str>> {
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
