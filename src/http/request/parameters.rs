//! The parameters of a query that asks for a list.

use std::convert::Infallible;

use axum::extract::FromRequestParts;
use http::request::Parts;

use crate::http::answer::error::ApiError;
use crate::http::routing::url::query_pairs;

/// Names and values, decoded. Of a name that is there twice the first counts.
#[derive(Debug)]
pub(crate) struct Parameters(pub(crate) Vec<(String, String)>);

impl<S: Sync> FromRequestParts<S> for Parameters {
    type Rejection = Infallible;

    async fn from_request_parts(head: &mut Parts, _: &S) -> Result<Parameters, Infallible> {
        Ok(Parameters::of(head.uri.query()))
    }
}

impl Parameters {
    pub(crate) fn of(query: Option<&str>) -> Parameters {
        Parameters(query_pairs(query.unwrap_or_default()))
    }

    /// An empty value is none: a form sends all its fields.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().find(|(key, _)| key == name)?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }

    /// Every value of a name, empty ones too.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// The value of a name that must not be there twice.
    pub(crate) fn only<'a>(&'a self, name: &'a str) -> Result<Option<&'a str>, ApiError> {
        let mut all = self.all(name);
        let first = all.next();
        all.next().map_or(Ok(first), |_| Err(ApiError::Query(format!("{name} is there twice"))))
    }

    /// A parameter that is true or false. Without a value it is true.
    pub(crate) fn switch(&self, name: &str) -> Result<bool, ApiError> {
        match self.only(name)?.map(str::to_ascii_lowercase).as_deref() {
            None | Some("false" | "0") => Ok(false),
            Some("true" | "1" | "") => Ok(true),
            Some(_) => Err(ApiError::Query(format!("{name} must be true or false"))),
        }
    }

    /// For where a misspelt name would do harm.
    pub(crate) fn none_but(&self, known: &[&str]) -> Result<(), ApiError> {
        let unknown = self.0.iter().find(|(name, _)| !known.contains(&name.as_str()));
        let Some((name, _)) = unknown else { return Ok(()) };
        Err(ApiError::Query(format!("unknown parameter {name:?}: there are {}", known.join(", "))))
    }

    pub(crate) fn number(&self, name: &str) -> Result<Option<usize>, ApiError> {
        let wrong = |_| ApiError::Query(format!("{name} must be a whole number, 0 or more"));
        self.text(name).map(|text| text.parse().map_err(wrong)).transpose()
    }

    /// The choice that is named, or else the first.
    pub(crate) fn choice<T: Copy>(
        &self,
        name: &str,
        choices: &[(&'static str, T)],
    ) -> Result<(&'static str, T), ApiError> {
        let wanted = self.text(name);
        let found = choices.iter().find(|(word, _)| wanted.is_none_or(|wanted| wanted == *word));
        found.copied().ok_or_else(|| {
            let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
            ApiError::Query(format!("{name} must be one of {}", words.join(", ")))
        })
    }
}
