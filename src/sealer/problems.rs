//! Errors that only a sealer gives. All others are those of the nodes.

use hyper::StatusCode;
use stampede_api::rest::problem::Problem;
use stampede_config::Size;
use stampede_net::errors::{Failure, Reason};
use stampede_pdf::{Rejection, RejectionKind};
use strum::IntoEnumIterator;

use crate::limits::SEALER_CHECK_INTERVAL;

const FILE_TOO_LARGE: &str = "FILE_TOO_LARGE";
const RESULT_TOO_LARGE: &str = "RESULT_TOO_LARGE";
const UNAVAILABLE: &str = "SEALER_UNAVAILABLE";

/// Returns the reasons of this module.
pub(super) fn reasons() -> impl Iterator<Item = &'static str> {
    [FILE_TOO_LARGE, RESULT_TOO_LARGE, UNAVAILABLE]
        .into_iter()
        .chain(RejectionKind::iter().map(RejectionKind::reason))
}

/// Returns an error with the effect `none`.
fn refusal(message: impl Into<String>) -> Failure {
    Failure::new(Reason::InvalidField, message)
}

pub(super) fn rejected(Rejection { kind, message }: Rejection) -> Problem {
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, kind.reason(), refusal(message))
}

pub(super) fn file_too_large(size_max: Size) -> Problem {
    let message = format!(
        "the file is larger than {size_max}: scan it at a lower resolution, or compress it before \
         stamping"
    );
    Problem::new(
        StatusCode::PAYLOAD_TOO_LARGE,
        FILE_TOO_LARGE,
        refusal(message).with("bytes_max", size_max.bytes()),
    )
}

pub(super) fn result_too_large(sealed_bytes_max: u64, max_bytes: u64) -> Problem {
    let message = format!(
        "the stamped file may have {sealed_bytes_max} bytes, but max_bytes is {max_bytes}: make \
         the document {} bytes smaller before stamping, because compressing it afterwards breaks \
         the stamp",
        sealed_bytes_max - max_bytes
    );
    Problem::new(
        StatusCode::PAYLOAD_TOO_LARGE,
        RESULT_TOO_LARGE,
        refusal(message).with("sealed_bytes_max", sealed_bytes_max),
    )
}

/// Returns the error for a request that used no stamp, and may succeed later or at another sealer.
pub(super) fn unavailable(cause: &str) -> Problem {
    let failure = Failure::new(
        Reason::Draining,
        format!("{cause}; no stamp was used: send the request again"),
    );
    Problem::new(
        StatusCode::SERVICE_UNAVAILABLE,
        UNAVAILABLE,
        failure.with_retry_delay(SEALER_CHECK_INTERVAL),
    )
}

pub(super) fn overloaded(cause: &str) -> Problem {
    Failure::new(Reason::Overloaded, format!("{cause}; no stamp was used: send the request again"))
        .into()
}

/// Returns the error for a request that may have used a stamp.
pub(super) fn unknown(cause: &str) -> Problem {
    Failure::new(
        Reason::OutcomeUnknown,
        format!("{cause}; send the same request again, which uses no second stamp"),
    )
    .into()
}

#[cfg(test)]
mod tests {
    #[test]
    fn guide_has_a_text_for_the_buyer_for_every_reason() {
        let guide = include_str!("../../docs/integrate/documents.md");
        for reason in super::reasons() {
            let row = guide.lines().find(|line| line.starts_with(&format!("| `{reason}`")));
            assert!(row.and_then(|row| row.split(" | ").nth(2)).is_some(), "{reason}");
        }
    }
}
