//! `--auth.config.file`: principals, their credentials, and authorization rules.
//!
//! Rules only allow, so in a truncated file only the last entry can grant extra access.
//! A reload leaves out invalid entries, because deleting a principal or a right often creates them.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use serde::Deserialize;
use serde_json::Value;

use super::claims::TokenFilter;
use super::jwt::{IssuerEntry, Issuers};
use super::principal::{ANONYMOUS, Caller, Principal, Rejection};
use super::rights::Grant;
use super::rule::{Rule, RuleEntry, is_restriction_void};
use crate::reload::{FileError, Sources, list, with_path};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawAuthFile {
    #[serde(default, deserialize_with = "list")]
    issuers: Vec<IssuerEntry>,
    #[serde(default, deserialize_with = "list")]
    principals: Vec<PrincipalEntry>,
    #[serde(default, deserialize_with = "list")]
    rules: Vec<RuleEntry>,
}

impl RawAuthFile {
    /// Removes the last rule or principal if it has lost a restriction that it has in `complete`.
    fn remove_widened(&mut self, complete: &RawAuthFile) -> bool {
        let rule = complete.rules.iter().take(self.rules.len()).next_back();
        let principal = complete.principals.iter().take(self.principals.len()).next_back();
        let has_lost_claims = |last: &mut PrincipalEntry| {
            last.jwt.is_some() && principal.is_some_and(|it| it.jwt != last.jwt)
        };
        self.rules.pop_if(|last| rule.is_some_and(|it| last.is_wider_than(it))).is_some()
            || self.principals.pop_if(has_lost_claims).is_some()
    }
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
    jwt: Option<TokenFilter>,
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
#[derive(Default)]
pub(super) struct AuthFile {
    pub(super) callers: BTreeMap<Credential, Caller>,
    /// The grants of `anonymous`, which every caller has too.
    pub(super) public: Arc<[Arc<Grant>]>,
    /// Each valid rule, with its number.
    pub(super) rules: Vec<(usize, Rule)>,
    pub(super) has_tokens: bool,
    pub(super) issuers: Issuers,
    /// The valid `jwt` of each principal that has one.
    pub(super) token_filters: BTreeMap<String, TokenFilter>,
}

impl AuthFile {
    pub(super) fn load(
        sources: &mut Sources,
        path: &Path,
        active: Option<&AuthFile>,
    ) -> Result<AuthFile, FileError> {
        let RawAuthFile { issuers, principals, rules } =
            sources.yaml_with_restrictions(path, RawAuthFile::remove_widened)?;
        if is_restriction_void(&rules) {
            let why = "restrict_read has no effect while anonymous may read all groups";
            sources.warn(with_path(path)(why));
        }
        let reject = |why| sources.recover(Err(with_path(path)(why)), Some(()));
        let file = AuthFile::from_entries(&issuers, &principals, rules, reject)?;
        let has_tokens =
            !issuers.is_empty() || principals.iter().any(|entry| !entry.tokens_sha256.is_empty());
        let issuers = Issuers::load(issuers, sources, path, active.map(|file| &file.issuers))?;
        Ok(AuthFile { has_tokens, issuers, ..file })
    }

    /// The caller for a verified token, with the grants of all principals that its claims match.
    pub(super) fn caller_for_token(&self, issuer: &str, claims: &Value) -> Caller {
        let matching = self.token_filters.iter().filter(|(_, it)| it.matches(issuer, claims));
        let names: Vec<_> = matching.map(|(name, _)| name.as_str()).collect();
        let applies = |rule: &&Rule| rule.entry.principals.iter().any(|it| names.contains(&&**it));
        let rules = self.rules.iter().map(|(_, rule)| rule).filter(applies);
        let missing_claim = rules.clone().find_map(|rule| rule.missing_claim(claims));
        let grants = rules.filter_map(|rule| rule.grant(claims)).chain(self.public.iter().cloned());
        let principal = Principal::Token {
            names: names.join(",").into(),
            issuer: issuer.into(),
            subject: claims.get("sub").and_then(Value::as_str).map(Arc::from),
            missing_claim: missing_claim.map(Arc::from),
        };
        let grants = Some(grants.collect());
        Caller { principal, grants, rejection: Rejection::InsufficientScope }
    }

    /// Calls `reject` for each invalid entry, and leaves the entry out unless that fails.
    fn from_entries(
        issuers: &[IssuerEntry],
        principals: &[PrincipalEntry],
        rules: Vec<RuleEntry>,
        mut reject: impl FnMut(String) -> Result<(), FileError>,
    ) -> Result<AuthFile, FileError> {
        if rules.is_empty() {
            reject("there are no rules, so nothing is allowed".to_owned())?;
        }
        let mut granted = BTreeMap::from([(ANONYMOUS, Vec::new())]);
        let mut entries = Vec::new();
        for entry @ PrincipalEntry { name, .. } in principals {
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
        let mut file = AuthFile::default();
        for (name, filter) in entries.iter().filter_map(|it| Some((&it.name, it.jwt.as_ref()?))) {
            if let Err(why) = filter.check() {
                reject(format!("principal {name:?}: {why}"))?;
            } else if issuers.iter().any(|issuer| issuer.name == filter.issuer) {
                file.token_filters.insert(name.clone(), filter.clone());
            } else {
                reject(format!("principal {name:?}: no issuer has the name {:?}", filter.issuer))?;
            }
        }
        let has_jwt = |name: &String| file.token_filters.contains_key(name);
        for (number, entry) in (1..).zip(rules) {
            let is_for_tokens = entry.principals.iter().any(has_jwt);
            let rule = match Rule::new(entry, is_for_tokens) {
                Ok(rule) => rule,
                Err(why) => {
                    reject(format!("rule {number}: {why}"))?;
                    continue;
                }
            };
            let (grant, has_claims) = (rule.grant(&Value::Null), rule.has_claims());
            for name in &rule.entry.principals {
                match granted.get_mut(name.as_str()) {
                    Some(_) if has_claims && !has_jwt(name) => {
                        reject(format!("rule {number}: it uses claims, but {name:?} has no jwt"))?;
                    }
                    Some(own) => own.extend(grant.clone()),
                    None => reject(format!("rule {number}: there is no principal {name:?}"))?,
                }
            }
            file.rules.push((number, rule));
        }
        file.public = granted.remove(ANONYMOUS).expect("it is the first entry").into();
        for entry in entries {
            let own = granted.remove(entry.name.as_str()).unwrap_or_default();
            file.add_callers(entry, &own, &mut reject)?;
        }
        Ok(file)
    }

    /// Adds a caller for each user, static token and certificate of a principal.
    fn add_callers(
        &mut self,
        entry: &PrincipalEntry,
        own: &[Arc<Grant>],
        mut reject: impl FnMut(String) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        let name = entry.name.as_str();
        let grants = Some(own.iter().chain(&*self.public).cloned().collect());
        for credential in entry.credentials() {
            match credential.map(|credential| self.callers.entry(credential)) {
                Ok(Entry::Vacant(free)) => {
                    let rejection = match free.key() {
                        Credential::Token(_) => Rejection::InsufficientScope,
                        Credential::User(_) | Credential::Certificate(_) => Rejection::Forbidden,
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
        Ok(())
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
