//! The claims of a verified token: which principals they match, and their values in rules.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::scope::Pattern;
use crate::group::job_pattern::{JobPattern, Mistake};

pub(super) const MISTYPED: &str = "a pattern in --auth.config.file may not work as intended";

/// The `jwt` of a principal: the tokens that identify it.
#[derive(Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TokenFilter {
    pub(super) issuer: String,
    claims: Option<BTreeMap<String, JobPattern>>,
}

impl TokenFilter {
    pub(super) fn check(&self) -> Result<(), &'static str> {
        // A public issuer, such as GitHub, signs tokens for anyone and for any audience.
        let claims = self.claims.as_ref().filter(|claims| !claims.is_empty());
        let claims =
            claims.ok_or("jwt needs claims; {/sub: '*'} accepts all of the issuer's tokens")?;
        let are_pointers = claims.keys().all(|name| name.starts_with('/'));
        are_pointers.then_some(()).ok_or("the name of a claim must start with a slash, as in /sub")
    }

    pub(super) fn warn_if_misleading(&self, principal: &str) {
        let patterns = self.claims.iter().flat_map(BTreeMap::values);
        for (pattern, err) in patterns.filter_map(|it| Some((it, it.mistake()?))) {
            tracing::warn!(principal, %pattern, %err, "{MISTYPED}");
        }
    }

    pub(super) fn matches(&self, issuer: &str, claims: &Value) -> bool {
        self.issuer == issuer
            && self
                .claims
                .iter()
                .flatten()
                .all(|(pointer, pattern)| texts(claims, pointer).any(|text| pattern.matches(&text)))
    }
}

/// A pattern in a rule, which may refer to claims.
pub(super) struct Template {
    start: String,
    /// The JSON Pointer of each claim, and the pattern that follows it.
    claims: Vec<(String, String)>,
}

impl Template {
    pub(super) fn without_claims(text: &str) -> Template {
        Template { start: text.to_owned(), claims: Vec::new() }
    }

    pub(super) fn parse(text: &str) -> Result<Template, &'static str> {
        let mut parts = text.split("${");
        let mut template = Template::without_claims(parts.next().unwrap_or_default());
        for part in parts {
            let claim = part.split_once('}').filter(|_| part.starts_with('/'));
            let (pointer, rest) = claim.ok_or("write a claim as ${/NAME}, such as ${/sub}")?;
            template.claims.push((pointer.to_owned(), rest.to_owned()));
        }
        Ok(template)
    }

    pub(super) fn has_claims(&self) -> bool {
        !self.claims.is_empty()
    }

    /// A mistake in the text around the claims.
    pub(super) fn mistake(&self) -> Option<Mistake> {
        let Pattern(pieces) = self.fill(&vec!["claim".to_owned(); self.claims.len()]);
        JobPattern::from(pieces.join("*").as_str()).mistake()
    }

    pub(super) fn missing_claim(&self, claims: &Value) -> Option<&str> {
        let mut pointers = self.claims.iter().map(|(pointer, _)| pointer.as_str());
        pointers.find(|pointer| texts(claims, pointer).next().is_none())
    }

    /// The patterns for a token. Only a single claim may be a list, so the token's size limits them.
    pub(super) fn resolve(&self, claims: &Value) -> Vec<Pattern> {
        if let [(pointer, _)] = self.claims.as_slice() {
            return texts(claims, pointer).map(|value| self.fill(&[value])).collect();
        }
        let values: Option<Vec<_>> =
            self.claims.iter().map(|(pointer, _)| text(claims.pointer(pointer)?)).collect();
        Vec::from_iter(values.map(|values| self.fill(&values)))
    }

    fn fill(&self, values: &[String]) -> Pattern {
        let mut pieces: Vec<_> = self.start.split('*').map(str::to_owned).collect();
        for ((_, rest), value) in self.claims.iter().zip(values) {
            let mut rest = rest.split('*');
            let before = pieces.pop().unwrap_or_default();
            pieces.push(before + value + rest.next().unwrap_or_default());
            pieces.extend(rest.map(str::to_owned));
        }
        Pattern(pieces)
    }
}

/// The text of a claim, or that of each item if it is a list.
fn texts<'a>(claims: &'a Value, pointer: &str) -> impl Iterator<Item = String> + use<'a> {
    let claim = claims.pointer(pointer).unwrap_or(&Value::Null);
    claim
        .as_array()
        .map_or_else(|| std::slice::from_ref(claim), Vec::as_slice)
        .iter()
        .filter_map(text)
}

/// A float has no text, because rounding could give two tokens the same one.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string()),
        Value::Bool(flag) => Some(flag.to_string()),
        _ => None,
    }
}
