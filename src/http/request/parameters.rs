//! Query parameters.

use crate::http::response::error::{ApiError, ApiResult};

/// The decoded query parameters, in their order.
#[derive(Debug)]
pub(crate) struct Parameters(pub(crate) Vec<(String, String)>);

impl Parameters {
    pub(crate) fn from_query(query: Option<&str>) -> Parameters {
        let decode = |text: &str| {
            let text = text.replace('+', " ");
            percent_encoding::percent_decode_str(&text).decode_utf8_lossy().into_owned()
        };
        let pairs = query.unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        Parameters(pairs.map(|(name, value)| (decode(name), decode(value))).collect())
    }

    /// The first value of `name`. An empty one counts as absent, because forms send all their fields.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().find(|(key, _)| key == name)?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }

    /// All values of `name`, including empty ones.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// The value of `name`; an error if it is repeated.
    pub(crate) fn single<'a>(&'a self, name: &'a str) -> ApiResult<Option<&'a str>> {
        let mut all = self.all(name);
        let first = all.next();
        all.next()
            .map_or(Ok(first), |_| Err(ApiError::Query(format!("{name} is given more than once"))))
    }

    /// A boolean parameter: false if absent, true if given without a value.
    pub(crate) fn flag(&self, name: &str) -> ApiResult<bool> {
        match self.single(name)?.map(str::to_ascii_lowercase).as_deref() {
            None | Some("false" | "0") => Ok(false),
            Some("true" | "1" | "") => Ok(true),
            Some(_) => Err(ApiError::Query(format!("{name} must be true or false"))),
        }
    }

    /// Rejects any parameter that is not in `known`; for routes where a typo would do harm.
    pub(crate) fn reject_unknown(&self, known: &[&str]) -> ApiResult<()> {
        let unknown = self.0.iter().find(|(name, _)| !known.contains(&name.as_str()));
        let Some((name, _)) = unknown else { return Ok(()) };
        Err(ApiError::Query(format!("unknown parameter {name:?}; supported: {}", known.join(", "))))
    }

    pub(crate) fn number(&self, name: &str) -> ApiResult<Option<usize>> {
        let invalid = |_| ApiError::Query(format!("{name} must be a non-negative integer"));
        self.text(name).map(|text| text.parse().map_err(invalid)).transpose()
    }

    /// The entry of `choices` that the parameter names; the first entry if it is absent.
    pub(crate) fn choice<T: Copy>(
        &self,
        name: &str,
        choices: &[(&'static str, T)],
    ) -> ApiResult<(&'static str, T)> {
        let value = self.text(name);
        let found = choices.iter().find(|(word, _)| value.is_none_or(|value| value == *word));
        found.copied().ok_or_else(|| {
            let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
            ApiError::Query(format!("{name} must be one of {}", words.join(", ")))
        })
    }
}
