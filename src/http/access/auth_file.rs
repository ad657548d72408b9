//! `--auth.config.file`: principals, what proves them, and rules.
//!
//! Rules only allow, and no key that is left out means "all", so a file that has lost lines allows no more.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::Deserialize;

use super::principal::{ANONYMOUS, Caller, Principal};
use super::rights::{Grant, Verb};
use crate::http::job_pattern::JobPattern;
use crate::reload::{Sources, Verdict};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    #[serde(default)]
    principals: Vec<Entry>,
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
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

/// What shows who somebody is.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Proof {
    User(String),
    /// Its hash, so the time of a comparison tells nothing of the token.
    Token(Vec<u8>),
    Certificate(String),
}

impl Proof {
    pub(super) fn of_token(token: &[u8]) -> Proof {
        Proof::Token(digest(&SHA256, token).as_ref().to_vec())
    }
}

/// What the file says, checked.
pub(super) struct AuthFile {
    pub(super) callers: BTreeMap<Proof, Caller>,
    /// What `anonymous` may do, and so everybody.
    pub(super) public: Arc<[Arc<Grant>]>,
    /// How many principals, verbs and jobs the rules list.
    listed: usize,
}

impl AuthFile {
    pub(super) fn load(sources: &mut Sources, path: &Path) -> Result<AuthFile, String> {
        AuthFile::of(sources.yaml(path)?).map_err(|why| format!("{}: {why}", path.display()))
    }

    fn of(Written { principals, rules }: Written) -> Result<AuthFile, String> {
        if rules.is_empty() {
            return Err("there are no rules, so nobody could do anything".to_owned());
        }
        let mut granted = BTreeMap::from([(ANONYMOUS, Vec::new())]);
        for Entry { name, .. } in &principals {
            if name.is_empty() || name.contains(|c: char| c == ':' || c.is_control()) {
                return Err(format!(
                    "principal {name:?}: a name is one line of text without a colon"
                ));
            }
            if granted.insert(name, Vec::new()).is_some() {
                return Err(format!("principal {name:?}: the name is taken"));
            }
        }
        let mut listed = 0;
        for (number, rule) in (1..).zip(rules) {
            rule.check().map_err(|why| format!("rule {number}: {why}"))?;
            listed += rule.principals.len() + rule.verbs.len() + rule.jobs.len();
            let grant = Arc::new(Grant { verbs: rule.verbs, jobs: rule.jobs });
            for name in &rule.principals {
                let unknown = || format!("rule {number}: there is no principal {name:?}");
                granted.get_mut(name.as_str()).ok_or_else(unknown)?.push(Arc::clone(&grant));
            }
        }
        let public = granted.remove(ANONYMOUS).unwrap_or_default();
        let mut callers = BTreeMap::new();
        for entry in &principals {
            let name = entry.name.as_str();
            let grants = granted.get(name).into_iter().flatten().chain(&public).cloned().collect();
            let caller = Caller { principal: Principal::Named(name.into()), grants: Some(grants) };
            for proof in entry.proofs().map_err(|why| format!("principal {name:?}: {why}"))? {
                if let Some(Caller { principal, .. }) = callers.insert(proof, caller.clone()) {
                    return Err(format!(
                        "{principal} and {name} share a user, token or certificate"
                    ));
                }
            }
        }
        Ok(AuthFile { callers, public: public.into(), listed })
    }

    pub(super) fn judge(&self, new: &AuthFile) -> Verdict {
        if new.callers.len() < self.callers.len() || new.listed < self.listed {
            return Verdict::Doubt("it has fewer credentials or rights");
        }
        Verdict::Take
    }
}

impl Rule {
    fn check(&self) -> Result<(), &'static str> {
        let is_about_jobs = self.verbs.iter().any(|verb| matches!(verb, Verb::Push | Verb::Delete));
        if self.principals.is_empty() || self.verbs.is_empty() {
            Err("principals and verbs must not be empty")
        } else if is_about_jobs && self.jobs.is_empty() {
            Err("push and delete need jobs; ['*'] is all of them")
        } else if !is_about_jobs && !self.jobs.is_empty() {
            Err("jobs limit only push and delete; read and admin are for all jobs")
        } else {
            Ok(())
        }
    }
}

impl Entry {
    fn proofs(&self) -> Result<BTreeSet<Proof>, &'static str> {
        let users = self.users.iter().cloned().map(Proof::User);
        let certificates = self.certificates.iter().cloned().map(Proof::Certificate);
        users
            .chain(certificates)
            .map(Ok)
            .chain(self.tokens_sha256.iter().map(|hex| token(hex)))
            .collect()
    }
}

fn token(hex: &str) -> Result<Proof, &'static str> {
    let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
    let hash: Option<Vec<u8>> = (0..hex.len()).step_by(2).map(byte).collect();
    match hash.filter(|hash| hash.len() == SHA256_OUTPUT_LEN).map(Proof::Token) {
        None => Err("tokens_sha256 takes 64 hexadecimal digits: printf %s TOKEN | sha256sum"),
        // What a variable that was not set makes.
        Some(proof) if proof == Proof::of_token(b"") => {
            Err("tokens_sha256 has that of an empty token")
        }
        Some(proof) => Ok(proof),
    }
}
