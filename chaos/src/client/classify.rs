//! Classification of errors by their effect, following the contract in `issuance.proto` strictly.
//!
//! *Refused* and *not done* are claims by the system, which the checker verifies. Anything that
//! makes no such claim is *unknown*: a timeout, a broken connection, or an error without `effect`.
//! The one exception is a refused connection, which proves that the request was never sent.

use std::collections::HashMap;
use std::error::Error;
use std::io;
use std::str::FromStr;

use stampede_chaos_history::{Outcome, Place, Read, ReadAnswer, wire};
use stampede_chaos_proto::v1::{CommandError, Effect};
use tonic::Status;
use tonic_types::StatusExt;

/// Classifies the error of a unary call. For a read, an unknown id is a result, not a refusal.
#[must_use]
pub fn outcome_of_status(status: &Status, is_read: bool) -> Outcome {
    let Some(info) = status.get_details_error_info() else {
        return outcome_without_info(status);
    };
    outcome_of_error(&info.reason, &info.metadata, is_read)
}

/// Classifies the reason and metadata of a unary call's error, from gRPC or REST.
pub(crate) fn outcome_of_error(reason: &str, metadata: &Metadata, is_read: bool) -> Outcome {
    if is_read && matches!(reason, "ORDER_UNKNOWN" | "PAYMENT_UNKNOWN") {
        let read_index = number(metadata, "read_index");
        let ledger_time_ms = number(metadata, "ledger_time_ms").unwrap_or_default();
        return Outcome::Read(Read { read_index, ledger_time_ms, answer: ReadAnswer::Absent });
    }
    outcome_of_info(reason, metadata)
}

type Metadata = HashMap<String, String>;

fn number<T: FromStr>(metadata: &Metadata, key: &str) -> Option<T> {
    metadata.get(key).and_then(|text| text.parse().ok())
}

/// Classifies the reason and metadata of an `ErrorInfo`, from gRPC or a webhook.
pub(crate) fn outcome_of_info(reason: &str, metadata: &Metadata) -> Outcome {
    let place = number(metadata, "log_index").map(|log_index| Place {
        log_index,
        offset: number(metadata, "offset").unwrap_or_default(),
    });
    let field = metadata.get("field").map_or("", String::as_str);
    match metadata.get("effect").map(String::as_str) {
        Some("none") => Outcome::Refused {
            reason: reason.into(),
            field: field.into(),
            place,
            term: number(metadata, "term").unwrap_or_default(),
        },
        Some("retry") => Outcome::NotDone { reason: reason.into() },
        _ => Outcome::Unknown { why: reason.into() },
    }
}

fn outcome_without_info(status: &Status) -> Outcome {
    if was_never_sent(status) {
        return Outcome::NotDone { reason: super::CONNECTION_REFUSED.into() };
    }
    Outcome::Unknown { why: format!("{:?}: {}", status.code(), status.message()).into() }
}

/// Whether the connection was refused, so that no byte of the request was sent. The kernel can also
/// report this for an open connection, but only after its retransmissions have timed out.
pub(crate) fn was_never_sent(error: &dyn Error) -> bool {
    let causes = std::iter::successors(error.source(), |&cause| cause.source());
    let mut io_errors = causes.filter_map(|cause| cause.downcast_ref::<io::Error>());
    io_errors.any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Classifies the error of one command in a batch.
pub(crate) fn outcome_of_command(error: &CommandError) -> Outcome {
    let receipt = error.receipt.unwrap_or_default();
    let place = receipt.position.map(wire::place);
    match error.effect() {
        Effect::None => Outcome::Refused {
            reason: error.reason.as_str().into(),
            field: error.field.as_str().into(),
            place,
            term: receipt.term,
        },
        Effect::Retry => Outcome::NotDone { reason: error.reason.as_str().into() },
        Effect::Unknown | Effect::Unspecified => {
            Outcome::Unknown { why: error.reason.as_str().into() }
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_network::Dialer;
    use stampede_chaos_proto::v1::CancelOrderRequest;
    use tonic::Code;
    use tonic_types::ErrorDetails;

    use super::*;

    fn status(code: Code, reason: &str, metadata: &[(&str, &str)]) -> Status {
        let metadata: HashMap<String, String> =
            metadata.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        Status::with_error_details(
            code,
            "message",
            ErrorDetails::with_error_info(reason, "stampede", metadata),
        )
    }

    #[test]
    fn outcome_is_known_only_if_error_states_effect() {
        let known = |outcome: Outcome| match outcome {
            Outcome::Refused { .. } => "refused",
            Outcome::NotDone { .. } => "not done",
            Outcome::Unknown { .. } => "unknown",
            Outcome::Read(_) => "read",
            Outcome::Written(_) => "written",
        };
        let with_effect = |code, reason, effect| status(code, reason, &[("effect", effect)]);
        let rows: [(Status, bool, &str); 12] = [
            (with_effect(Code::AlreadyExists, "ORDER_ID_REUSED", "none"), false, "refused"),
            (with_effect(Code::Unavailable, "NO_LEADER", "retry"), false, "not done"),
            (with_effect(Code::ResourceExhausted, "DISK_LOW", "retry"), false, "not done"),
            (with_effect(Code::DeadlineExceeded, "TIMED_OUT", "unknown"), false, "unknown"),
            (status(Code::Unavailable, "NO_LEADER", &[]), false, "unknown"),
            (with_effect(Code::Unavailable, "NO_LEADER", "maybe"), false, "unknown"),
            (with_effect(Code::NotFound, "ORDER_UNKNOWN", "none"), true, "read"),
            (with_effect(Code::NotFound, "ORDER_UNKNOWN", "none"), false, "refused"),
            (Status::unavailable("connection reset"), false, "unknown"),
            (Status::deadline_exceeded("time-out"), false, "unknown"),
            (Status::invalid_argument("no field named"), false, "unknown"),
            (Status::internal("h2 protocol error"), false, "unknown"),
        ];
        for (status, is_read, expected) in rows {
            assert_eq!(known(outcome_of_status(&status, is_read)), expected, "{status:?}");
        }
    }

    #[test]
    fn invalid_argument_is_refused_only_with_effect() {
        let mut details =
            ErrorDetails::with_bad_request_violation("quantity", "must be 1 to 10000");
        let status = |details: &ErrorDetails| {
            Status::with_error_details(Code::InvalidArgument, "quantity", details.clone())
        };
        assert!(
            matches!(outcome_of_status(&status(&details), false), Outcome::Unknown { .. }),
            "a library may say it too"
        );
        details.set_error_info(
            "INVALID_FIELD",
            "stampede",
            HashMap::from([("effect".to_owned(), "none".to_owned())]),
        );
        assert!(matches!(outcome_of_status(&status(&details), false), Outcome::Refused { .. }));
    }

    #[test]
    fn refusal_keeps_log_position() {
        let status = status(
            Code::ResourceExhausted,
            "STOCK_EXHAUSTED",
            &[("effect", "none"), ("log_index", "7"), ("offset", "3"), ("term", "2")],
        );
        let Outcome::Refused { place, term, .. } = outcome_of_status(&status, false) else {
            panic!("must be refused")
        };
        assert_eq!((place, term), (Some(Place { log_index: 7, offset: 3 }), 2));
    }

    async fn error_of_call_to(address: &str) -> Status {
        let mut client = crate::issuance_client(address, &Dialer::default());
        client.cancel_order(CancelOrderRequest::default()).await.unwrap_err()
    }

    #[tokio::test]
    async fn refused_connection_is_not_done() {
        let status = error_of_call_to("127.0.0.1:1").await;
        assert!(matches!(outcome_of_status(&status, false), Outcome::NotDone { .. }), "{status:?}");
    }

    #[tokio::test]
    async fn broken_connection_is_unknown() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                drop(connection);
            }
        });
        let status = error_of_call_to(&address.to_string()).await;
        assert!(matches!(outcome_of_status(&status, false), Outcome::Unknown { .. }), "{status:?}");
    }
}
