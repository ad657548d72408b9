//! The groups that a scrape shows, by `match[]`, `shard`, `shards` and the caller's permissions.

use ring::digest::{Context, SHA256};

use super::parameters::Parameters;
use super::selection::{self, MATCH};
use crate::auth::ReadScope;
use crate::group::{GroupingKey, Selection, Selector};
use crate::http::response::error::{ApiError, ApiResult};
use crate::limits::SCRAPE_SHARDS_MAX;

/// The default selects all groups.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct ScrapeFilter {
    selectors: Vec<String>,
    shard: Option<Shard>,
    scope: Option<ReadScope>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Shard {
    index: u32,
    count: u32,
}

impl ScrapeFilter {
    /// Ignores all other parameters, even malformed ones, as the Pushgateway does.
    pub(crate) fn new(query: Option<&str>, scope: Option<ReadScope>) -> ApiResult<ScrapeFilter> {
        let mut selectors = Vec::new();
        for pair in query.unwrap_or_default().split('&') {
            let decoded = Parameters::from_query(Some(pair)).0;
            if decoded.iter().any(|(name, _)| MATCH.contains(&name.as_str())) {
                selectors.extend(selection::parameters(Some(pair))?.0.pop().map(|(_, text)| text));
            }
        }
        let shard = Shard::from_parameters(&Parameters::from_query(query))?;
        Ok(ScrapeFilter { selectors, shard, scope })
    }

    pub(crate) fn has_selectors(&self) -> bool {
        !self.selectors.is_empty()
    }

    pub(crate) fn has_self_metrics(&self) -> bool {
        let is_first = self.shard.is_none_or(|shard| shard.index == 0);
        is_first && self.selectors.is_empty() && self.scope.is_none()
    }

    /// Parses the selectors; compiling regexes can be slow.
    pub(crate) fn selection(&self) -> ApiResult<Selection> {
        let texts: Vec<_> = self.selectors.iter().map(String::as_str).collect();
        let selectors = Selector::parse_all(&texts).map_err(ApiError::Query)?;
        Ok(Selection { selectors, before: None })
    }

    /// Whether the group is in the shard, and the caller may read it.
    pub(crate) fn admits(&self, key: &GroupingKey) -> bool {
        self.scope.as_ref().is_none_or(|scope| scope.contains(key))
            && self.shard.is_none_or(|shard| shard_hash(key) % shard.count == shard.index)
    }
}

impl Shard {
    /// `None` if the scrape is not divided.
    fn from_parameters(parameters: &Parameters) -> ApiResult<Option<Shard>> {
        let number = |name: &str, text: &str, min: u32, max: u32| {
            let number = text.parse::<u32>().ok().filter(|it| (min..=max).contains(it));
            number.ok_or_else(|| {
                ApiError::Query(format!("{name} must be an integer from {min} to {max}"))
            })
        };
        match (parameters.single("shard")?, parameters.single("shards")?) {
            (None, None) => Ok(None),
            (Some(index), Some(count)) => {
                let count = number("shards", count, 1, SCRAPE_SHARDS_MAX)?;
                let index = number("shard", index, 0, count - 1)?;
                Ok((count > 1).then_some(Shard { index, count }))
            }
            _ => Err(ApiError::Query("set both shard and shards, as in shard=0&shards=4".into())),
        }
    }
}

/// The hash that `docs/scraping.md` specifies. It must never change: all releases must agree on it.
fn shard_hash(key: &GroupingKey) -> u32 {
    let mut hash = Context::new(&SHA256);
    for (name, value) in key.labels() {
        for text in [name, "\0", value, "\0"] {
            hash.update(text.as_bytes());
        }
    }
    hash.finish().as_ref().first_chunk().copied().map_or(0, u32::from_be_bytes)
}
