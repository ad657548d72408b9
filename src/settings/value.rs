//! The types of flag values, and how each is parsed and formatted.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use super::address::{mask_password, url_path};
use super::error::Error;
use crate::telemetry::{LogFormat, LogLevel};
use crate::time::go_duration::{
    GoDuration, format_duration, parse_duration, parse_duration_with_days,
};
use crate::time::period;

/// A mutable reference to one setting. The variant determines how it is parsed and formatted.
pub(super) enum Slot<'a> {
    Bool(&'a mut bool),
    Text(&'a mut String),
    /// A text that is unset when empty.
    Optional(&'a mut Option<String>),
    Path(&'a mut PathBuf),
    /// A path that is unset when empty.
    File(&'a mut Option<PathBuf>),
    /// A repeatable flag: each use adds a value, and the first replaces the default.
    Texts(&'a mut Vec<String>),
    Url(&'a mut Option<String>),
    /// One of two words, for false and for true.
    Either(&'a mut bool, [&'static str; 2]),
    /// Any Go duration, including negative ones; for the Pushgateway's flag.
    GoDuration(&'a mut GoDuration),
    /// A duration above zero and up to 24 hours.
    Timeout(&'a mut Duration),
    /// A duration from zero to 24 hours.
    Delay(&'a mut Duration),
    /// A duration from zero to one year.
    Period(&'a mut Duration),
    /// A Prometheus duration such as `7d`, or `never`.
    Ttl(&'a mut Duration),
    Count(&'a mut dyn Number, RangeInclusive<u64>),
    Bytes(&'a mut dyn Number, RangeInclusive<u64>),
    /// Bytes that are unset when empty, also in the units of Kubernetes.
    Memory(&'a mut Option<u64>),
    Level(&'a mut LogLevel),
    Format(&'a mut LogFormat),
}

/// A `usize` or `u64` setting.
pub(super) trait Number {
    fn get(&self) -> u64;
    /// Returns false if the value does not fit.
    fn set(&mut self, value: u64) -> bool;
}

impl<T: Copy + TryFrom<u64> + TryInto<u64>> Number for T {
    fn get(&self) -> u64 {
        (*self).try_into().unwrap_or(u64::MAX)
    }

    fn set(&mut self, value: u64) -> bool {
        T::try_from(value).map(|value| *self = value).is_ok()
    }
}

/// The maximum timeout: more would be a mistake, and far more would overflow the runtime's clock.
const TIMEOUT_MAX: Duration = Duration::from_hours(24);

/// The maximum of a [`Slot::Period`]: one year.
const PERIOD_MAX: Duration = Duration::from_hours(365 * 24);

impl Slot<'_> {
    /// Parses `value` into the setting. `first` is false if the flag has occurred before.
    pub(super) fn set(&mut self, flag: &str, value: &str, first: bool) -> Result<(), Error> {
        let invalid = |why: String| Error::invalid(flag, value, &why);
        let set_number = |target: &mut dyn Number, number, range: &RangeInclusive<u64>| {
            if range.contains(&number) && target.set(number) {
                return Ok(());
            }
            Err(invalid(format!("must be from {} to {}", range.start(), range.end())))
        };
        let optional = Some(value).filter(|value| !value.is_empty());
        match self {
            Slot::Bool(target) => **target = value == "true",
            Slot::Text(target) => value.clone_into(target),
            Slot::Optional(target) => **target = optional.map(str::to_owned),
            Slot::Path(target) => **target = value.into(),
            Slot::File(target) => **target = optional.map(PathBuf::from),
            Slot::Texts(target) => {
                if first {
                    target.clear();
                }
                target.push(value.to_owned());
            }
            Slot::Url(target) => {
                url_path(value).map_err(Error::Url)?;
                **target = optional.map(str::to_owned);
            }
            Slot::Either(target, [no, yes]) => {
                if value != *no && value != *yes {
                    return Err(invalid(format!("expected {no} or {yes}")));
                }
                **target = value == *yes;
            }
            Slot::GoDuration(target) => {
                **target = parse_duration(value).map_err(Error::GoDuration)?;
            }
            Slot::Delay(target) | Slot::Period(target)
                if parse_duration_with_days(value) == Ok(GoDuration(0)) =>
            {
                **target = Duration::ZERO;
            }
            Slot::Timeout(target) | Slot::Delay(target) => {
                **target = parse_timeout(value).map_err(invalid)?;
            }
            Slot::Period(target) => **target = parse_up_to(value, PERIOD_MAX).map_err(invalid)?,
            Slot::Ttl(target) => {
                **target = period::parse_or_never(value).map_err(|err| invalid(err.to_string()))?;
            }
            Slot::Count(target, range) => {
                let number = value.parse().map_err(|_| invalid("expected a number".to_owned()))?;
                set_number(*target, number, range)?;
            }
            Slot::Bytes(target, range) => {
                let bytes = parse_bytes(value).map_err(|why| Error::invalid(flag, value, why))?;
                set_number(*target, bytes, range)?;
            }
            Slot::Memory(target) => {
                **target = optional.map(parse_memory).transpose().map_err(invalid)?;
            }
            Slot::Level(target) => {
                **target = LogLevel::from_name(&value.to_ascii_lowercase())
                    .ok_or_else(|| Error::Log("level", value.to_owned()))?;
            }
            Slot::Format(target) => {
                **target = LogFormat::from_name(value)
                    .ok_or_else(|| Error::Log("format", value.to_owned()))?;
            }
        }
        Ok(())
    }

    /// Formats the value for the status page and the help.
    pub(super) fn show(&self) -> String {
        match self {
            Slot::Bool(target) => target.to_string(),
            Slot::Text(target) => (**target).clone(),
            Slot::Optional(None) | Slot::File(None) | Slot::Url(None) => String::new(),
            Slot::Optional(Some(text)) => text.clone(),
            Slot::Path(path) => path.display().to_string(),
            Slot::File(Some(path)) => path.display().to_string(),
            Slot::Url(Some(url)) => mask_password(url),
            Slot::Either(target, [no, yes]) => (*if **target { yes } else { no }).to_owned(),
            Slot::Texts(target) => target.join(","),
            Slot::GoDuration(target) => format_duration(**target),
            Slot::Ttl(target) if target.is_zero() => "never".to_owned(),
            Slot::Ttl(target) => period::format(**target),
            Slot::Timeout(target) | Slot::Delay(target) | Slot::Period(target) => {
                format_duration(GoDuration(i64::try_from(target.as_nanos()).unwrap_or(i64::MAX)))
            }
            Slot::Count(target, _) => target.get().to_string(),
            Slot::Bytes(target, _) => format_bytes(target.get()),
            Slot::Memory(target) => target.map(format_bytes).unwrap_or_default(),
            Slot::Level(target) => target.name().to_owned(),
            Slot::Format(target) => target.name().to_owned(),
        }
    }
}

/// A value parser that rejects the empty string, which is usually an unset shell variable.
pub(crate) fn non_empty<T: From<String>>(value: &str) -> Result<T, &'static str> {
    if value.is_empty() { Err("must not be empty") } else { Ok(value.to_owned().into()) }
}

/// Parses the value of a timeout flag: a duration above zero and up to 24 hours.
pub(crate) fn parse_timeout(value: &str) -> Result<Duration, String> {
    parse_up_to(value, TIMEOUT_MAX)
}

/// Parses a Go duration, which may also have days and weeks, above zero and up to `max`.
fn parse_up_to(value: &str, max: Duration) -> Result<Duration, String> {
    let nanos = parse_duration_with_days(value).map_err(|err| err.to_string())?.0;
    match u64::try_from(nanos).map(Duration::from_nanos) {
        Ok(timeout) if !timeout.is_zero() && timeout <= max => Ok(timeout),
        _ => Err(format!("must be above 0s and at most {}h", max.as_secs() / 3600)),
    }
}

const BYTE_UNITS: [(&str, u64); 3] = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];

fn parse_bytes(value: &str) -> Result<u64, &'static str> {
    let (digits, unit) = BYTE_UNITS
        .iter()
        .find_map(|(name, unit)| value.strip_suffix(name).map(|digits| (digits, *unit)))
        .unwrap_or((value, 1));
    let number: u64 = digits
        .parse()
        .map_err(|_| "expected bytes: a number, or one followed by KiB, MiB or GiB")?;
    number.checked_mul(unit).ok_or("is too large")
}

fn parse_memory(value: &str) -> Result<u64, String> {
    let bytes = parse_bytes(value).or_else(|_| parse_bytes(&format!("{value}B")))?;
    // A smaller number has most likely lost its unit.
    let is_valid = bytes == 0 || bytes >= 16 << 20;
    is_valid.then_some(bytes).ok_or_else(|| "must be 0, or at least 16MiB".to_owned())
}

fn format_bytes(bytes: u64) -> String {
    match BYTE_UNITS.iter().find(|(_, unit)| bytes >= *unit && bytes.is_multiple_of(*unit)) {
        Some((name, unit)) => format!("{}{name}", bytes / unit),
        None => bytes.to_string(),
    }
}
