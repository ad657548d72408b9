//! The consistency and timeout of a read, from the request or else from the flags.

use std::time::Duration;

use http::{HeaderMap, HeaderName};

use super::parameters::Parameters;
use crate::http::response::error::{ApiError, ApiResult};
use crate::replica::Consistency;
use crate::settings::Settings;

const STALENESS_MAX: Duration = Duration::from_hours(24);
const SCRAPE_TIMEOUT: HeaderName = HeaderName::from_static("x-prometheus-scrape-timeout-seconds");
/// Time left for an error response to reach the scraper before its timeout.
const SCRAPER_MARGIN: Duration = Duration::from_millis(500);

/// How long a read may wait: `max`, or less so that the scraper gets the error before it times out.
pub(crate) fn read_timeout(headers: &HeaderMap, max: Duration) -> Duration {
    let seconds = headers.get(SCRAPE_TIMEOUT).and_then(|value| value.to_str().ok()?.parse().ok());
    match seconds.map(Duration::try_from_secs_f64) {
        Some(Ok(scrape_timeout)) if !scrape_timeout.is_zero() => {
            scrape_timeout.saturating_sub(SCRAPER_MARGIN).max(scrape_timeout / 2).min(max)
        }
        _ => max,
    }
}

/// Parses `?consistency=linearizable|stale` and `?max_staleness=5s`. The flags are the defaults.
pub(crate) fn from_query(query: Option<&str>, settings: &Settings) -> ApiResult<Consistency> {
    let mut stale = settings.stale_reads;
    let mut max = settings.max_staleness;
    for (name, value) in Parameters::from_query(query).0 {
        match (name.as_str(), value.as_str()) {
            ("consistency", "linearizable") => stale = false,
            ("consistency", "stale") => stale = true,
            ("consistency", other) => {
                let text = format!("consistency={other}: expected linearizable or stale");
                return Err(ApiError::Query(text));
            }
            ("max_staleness", text) => {
                let why = "expected a time of at most 24h, such as 500ms, 5s or 2m";
                let invalid = || ApiError::Query(format!("max_staleness={text}: {why}"));
                max = parse_age(text).ok_or_else(invalid)?;
            }
            _ => {}
        }
    }
    Ok(if stale { Consistency::Stale(max) } else { Consistency::Linearizable })
}

/// Parses an integer with the unit `ms`, `s` (the default), `m` or `h`.
fn parse_age(text: &str) -> Option<Duration> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at_checked(digits)?;
    let number: u64 = number.parse().ok()?;
    let millis = match unit {
        "ms" => 1,
        "s" | "" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        _ => return None,
    };
    let age = Duration::from_millis(number.checked_mul(millis)?);
    (age <= STALENESS_MAX).then_some(age)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scraper_can_only_shorten_the_wait() {
        let shorter = [("2", 1500), ("2.500000", 2000), ("0.5", 250)];
        let ignored = ["10", "0", "-1", "NaN", "inf", "1e300", "2s", ""].map(|text| (text, 8000));
        for (text, millis) in shorter.into_iter().chain(ignored) {
            let headers = HeaderMap::from_iter([(SCRAPE_TIMEOUT, text.parse().unwrap())]);
            assert_eq!(
                read_timeout(&headers, Duration::from_secs(8)).as_millis(),
                millis,
                "{text}"
            );
        }
    }

    #[test]
    fn an_age_is_a_number_and_a_unit() {
        let ms = Duration::from_millis;
        for (text, age) in [
            ("5s", Some(ms(5000))),
            ("5", Some(ms(5000))),
            ("250ms", Some(ms(250))),
            ("2m", Some(ms(120_000))),
            ("24h", Some(ms(86_400_000))),
            ("25h", None),
            ("", None),
            ("s", None),
            ("1.5s", None),
            ("-1s", None),
            ("5 s", None),
            ("99999999999999999999s", None),
        ] {
            assert_eq!(parse_age(text), age, "{text:?}");
        }
    }
}
