//! Log filter: one level for stampede, and optional levels for individual libraries.
//!
//! `debug` sets stampede to debug, and `info,openraft=debug` sets the consensus library to debug.
//! Targets that are not named keep their defaults: `info` for stampede, `warn` for libraries and
//! `error` for openraft. openraft warns on every heartbeat to an unreachable peer, thirty times a
//! second.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use stampede_config::LogLevel;
use stampede_input as input;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;

use crate::limits;

/// The prefix of the log targets of stampede's own crates.
const OWN_TARGET: &str = "stampede";
/// Libraries whose warnings repeat what stampede already logs.
const NOISY_LIBRARIES: [&str; 1] = ["openraft"];
/// From most to least severe, as they are written.
const LEVELS: [(&str, LevelFilter); 6] = [
    ("off", LevelFilter::OFF),
    ("error", LevelFilter::ERROR),
    ("warn", LevelFilter::WARN),
    ("info", LevelFilter::INFO),
    ("debug", LevelFilter::DEBUG),
    ("trace", LevelFilter::TRACE),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogFilter {
    ours: LevelFilter,
    /// The levels of the targets that the filter names, other than stampede itself.
    others: BTreeMap<String, LevelFilter>,
}

impl LogFilter {
    #[must_use]
    pub(crate) fn of_level(level: LogLevel) -> Self {
        let ours = match level {
            LogLevel::Error => LevelFilter::ERROR,
            LogLevel::Warn => LevelFilter::WARN,
            LogLevel::Info => LevelFilter::INFO,
            LogLevel::Debug => LevelFilter::DEBUG,
            LogLevel::Trace => LevelFilter::TRACE,
        };
        Self { ours, others: BTreeMap::new() }
    }

    pub(super) fn targets(&self) -> Targets {
        // A library is never more verbose than stampede unless it is named.
        let libraries = self.ours.min(LevelFilter::WARN);
        let quiet =
            NOISY_LIBRARIES.map(|target| (target.to_owned(), self.ours.min(LevelFilter::ERROR)));
        let others = self.others.iter().map(|(target, level)| (target.clone(), *level));
        // If a target appears twice, the later level wins.
        Targets::new()
            .with_default(libraries)
            .with_target(OWN_TARGET, self.ours)
            .with_targets(quiet)
            .with_targets(others)
            // Traces do not depend on the log level.
            .with_target(stampede_base::trace::TARGET, LevelFilter::INFO)
    }
}

impl FromStr for LogFilter {
    type Err = String;

    /// # Errors
    /// Names the part that is at fault, and what is accepted.
    fn from_str(text: &str) -> Result<Self, String> {
        if text.len() > limits::LOG_FILTER_CHARS_MAX {
            return Err(format!(
                "has {} characters, but at most {} are allowed",
                text.len(),
                limits::LOG_FILTER_CHARS_MAX
            ));
        }
        let mut filter = Self::of_level(LogLevel::Info);
        for part in input::unquote(text).to_ascii_lowercase().split(',').map(str::trim) {
            match part.split_once('=').map(|(target, name)| (target.trim(), name.trim())) {
                None => filter.ours = level(part)?,
                Some((OWN_TARGET, name)) => filter.ours = level(name)?,
                Some((target, name)) => {
                    filter.others.insert(checked_target(target)?, level(name)?);
                }
            }
        }
        Ok(filter)
    }
}

impl fmt::Display for LogFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(name(self.ours))?;
        self.others.iter().try_for_each(|(target, level)| write!(f, ",{target}={}", name(*level)))
    }
}

fn level(text: &str) -> Result<LevelFilter, String> {
    let text = if text == "warning" { "warn" } else { text };
    let known = LEVELS.into_iter().find(|(name, _)| *name == text).map(|(_, level)| level);
    known.ok_or_else(|| {
        format!(
            "{text:?} is not a log level: expected one of {}",
            LEVELS.map(|(name, _)| name).join(", ")
        )
    })
}

fn name(level: LevelFilter) -> &'static str {
    LEVELS.into_iter().find(|(_, known)| *known == level).map_or("off", |(name, _)| name)
}

/// A Rust path: `openraft`, `hyper::proto`.
fn checked_target(text: &str) -> Result<String, String> {
    let is_path = !text.is_empty()
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_:".contains(&byte));
    is_path
        .then(|| text.to_owned())
        .ok_or_else(|| format!("{text:?} is not a library name: use only a-z 0-9 _ and :"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_enabled(filter: &str, target: &str, level: tracing::Level) -> bool {
        filter.parse::<LogFilter>().unwrap().targets().would_enable(target, &level)
    }

    #[test]
    fn level_applies_to_stampede_and_only_to_named_libraries() {
        use tracing::Level;
        let table = [
            ("debug", "stampede_consensus", Level::DEBUG, true),
            ("debug", "stampede_consensus", Level::TRACE, false),
            ("debug", "hyper::proto", Level::INFO, false),
            ("debug", "hyper::proto", Level::WARN, true),
            ("error", "hyper::proto", Level::WARN, false),
            ("debug", "openraft::core", Level::WARN, false),
            ("debug", "openraft::core", Level::ERROR, true),
            ("off", "openraft::core", Level::ERROR, false),
            ("stampede_refunds=debug", "stampede_refunds::leader", Level::DEBUG, true),
            ("stampede_refunds=debug", "stampede_consensus", Level::DEBUG, false),
            ("openraft=warn", "openraft::core", Level::WARN, true),
            ("openraft=debug", "openraft::core", Level::DEBUG, true),
            ("openraft=debug", "stampede", Level::INFO, true),
            ("stampede=off,openraft=info", "stampede", Level::ERROR, false),
            ("stampede=off,openraft=info", "openraft", Level::INFO, true),
        ];
        for (filter, target, level, expected) in table {
            assert_eq!(
                is_enabled(filter, target, level),
                expected,
                "{filter}: {target} at {level}"
            );
        }
    }

    #[test]
    fn filter_round_trips_through_text() {
        for text in ["info", "off", "warn,h2=trace,openraft=debug"] {
            assert_eq!(text.parse::<LogFilter>().unwrap().to_string(), text);
        }
        assert_eq!(
            "openraft=debug, stampede=error".parse::<LogFilter>().unwrap().to_string(),
            "error,openraft=debug"
        );
        assert_eq!(
            " WARNING, OpenRaft = Debug".parse::<LogFilter>().unwrap().to_string(),
            "warn,openraft=debug"
        );
    }

    #[test]
    fn invalid_filter_error_names_the_bad_part() {
        let table = [
            (
                "loud",
                "\"loud\" is not a log level: expected one of off, error, warn, info, debug, trace",
            ),
            ("", "\"\" is not a log level: expected one of off, error, warn, info, debug, trace"),
            (
                "info,open raft=debug",
                "\"open raft\" is not a library name: use only a-z 0-9 _ and :",
            ),
            (
                "info,openraft=",
                "\"\" is not a log level: expected one of off, error, warn, info, debug, trace",
            ),
        ];
        for (text, expected) in table {
            assert_eq!(text.parse::<LogFilter>().unwrap_err(), expected);
        }
        let long = "x".repeat(limits::LOG_FILTER_CHARS_MAX + 1);
        assert_eq!(
            long.parse::<LogFilter>().unwrap_err(),
            "has 257 characters, but at most 256 are allowed"
        );
    }
}
