//! Call deadlines.
//!
//! When a deadline passes, the client's own library reports CANCELLED or DEADLINE_EXCEEDED, and the
//! client learns neither what happened nor what to do. So the node takes slightly less time than
//! the client allows, and its own error (`OUTCOME_UNKNOWN`, or "not executed") arrives while the
//! client is still waiting.

use std::time::Duration;

use hyper::HeaderMap;
use tonic::metadata::MetadataMap;

use crate::errors::{Failure, Reason};
use crate::limits;

const HEADER: &str = "grpc-timeout";

/// Returns the part of the call's timeout that the node may use.
#[must_use]
pub(crate) fn budget(metadata: &MetadataMap) -> Duration {
    let Some(asked) = requested(metadata) else {
        return stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
    };
    let asked = asked.min(stampede_consensus::limits::CALL_DEADLINE_MAX);
    asked.saturating_sub(stampede_consensus::limits::CALL_DEADLINE_RESERVE.min(asked / 8))
}

/// Returns the client's timeout, if it set a valid one.
#[must_use]
pub fn requested(metadata: &MetadataMap) -> Option<Duration> {
    requested_in(metadata.as_ref())
}

/// Checks that a call has any time left when it arrives.
///
/// # Errors
/// `NOT_IN_TIME`.
pub fn check(headers: &HeaderMap) -> Result<(), Failure> {
    if requested_in(headers) == Some(Duration::ZERO) {
        return Err(Failure::new(
            Reason::NotInTime,
            "the deadline had passed when the call arrived: allow more time",
        ));
    }
    Ok(())
}

/// Returns how long to wait for the request body. The call's time budget starts only after the body
/// has been read.
pub fn body_timeout(headers: &HeaderMap) -> Duration {
    requested_in(headers)
        .map_or(limits::CALL_BODY_TIMEOUT, |asked| asked.min(limits::CALL_BODY_TIMEOUT))
}

fn requested_in(headers: &HeaderMap) -> Option<Duration> {
    parse(headers.get(HEADER)?.to_str().ok()?)
}

/// Parses the gRPC timeout format: at most eight digits and a unit.
fn parse(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let value: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(value * 3_600)),
        "M" => Some(Duration::from_secs(value * 60)),
        "S" => Some(Duration::from_secs(value)),
        "m" => Some(Duration::from_millis(value)),
        "u" => Some(Duration::from_micros(value)),
        "n" => Some(Duration::from_nanos(value)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use stampede_consensus::limits::{
        CALL_DEADLINE_DEFAULT, CALL_DEADLINE_MAX, CALL_DEADLINE_RESERVE,
    };

    use super::*;

    #[test]
    fn node_timeout_is_slightly_below_client_timeout() {
        let ms = Duration::from_millis;
        let rows = [
            (None, CALL_DEADLINE_DEFAULT),
            (Some("250m"), ms(240)),
            (Some("8m"), ms(7)),
            (Some("1S"), ms(990)),
            (Some("10H"), CALL_DEADLINE_MAX - CALL_DEADLINE_RESERVE),
            (Some("0m"), ms(0)),
            // An invalid header is treated as absent, as gRPC servers do.
            (Some("soon"), CALL_DEADLINE_DEFAULT),
            (Some("m"), CALL_DEADLINE_DEFAULT),
            (Some("123456789m"), CALL_DEADLINE_DEFAULT),
        ];
        for (header, expected) in rows {
            let mut metadata = MetadataMap::new();
            if let Some(header) = header {
                metadata.insert(HEADER, header.parse().unwrap());
            }
            assert_eq!(budget(&metadata), expected, "{header:?}");
        }
    }
}
