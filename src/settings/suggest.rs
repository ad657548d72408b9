//! Finds the flag that an unknown one was probably meant to be.

use super::table::FLAGS;

/// Words in the flags with which forks of the Pushgateway expire groups.
const TTL_WORDS: [&str; 6] =
    ["ttl", "timetolive", "time-to-live", "expir", "lifetime", "retention"];
/// A misspelled name has at most one wrong character in this many.
const CHARACTERS_PER_TYPO: usize = 5;

/// The "did you mean" suffix for an unknown flag, named without dashes; empty if none is close.
pub(super) fn did_you_mean(unknown: &str) -> String {
    closest(&unknown.to_ascii_lowercase(), str::to_owned)
        .map(|name| format!(" (did you mean '--{name}'?)"))
        .unwrap_or_default()
}

/// The closest flag. `spell` converts a flag's name to the notation of `unknown`.
pub(super) fn closest(unknown: &str, spell: fn(&str) -> String) -> Option<String> {
    let names = || {
        let switches = FLAGS.iter().filter(|flag| flag.is_switch());
        let negated = switches.map(|flag| format!("no-{}", flag.name));
        FLAGS.iter().map(|flag| flag.name.to_owned()).chain(negated)
    };
    let misspelled = names()
        .map(|name| (strsim::osa_distance(unknown, &spell(&name)), name))
        .min_by_key(|(typos, _)| *typos)
        .filter(|(typos, _)| *typos <= unknown.len() / CHARACTERS_PER_TYPO);
    let without_section = || {
        names().find(|name| name.split_once('.').is_some_and(|(_, rest)| spell(rest) == unknown))
    };
    let ttl = || TTL_WORDS.iter().any(|it| unknown.contains(it)).then(|| "ttl.default".to_owned());
    misspelled.map(|(_, name)| name).or_else(without_section).or_else(ttl)
}
