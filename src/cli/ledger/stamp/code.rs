//! Printed codes: `stamp get`, and the look-up and the explanations that `stamp verify` shares.

use serde_json::{Value, json};
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{SerialStatus, VerifySerialRequest, VerifySerialResponse};

use super::document::Sha256Digest;
use crate::output::{self, Record, short_name};

/// A cause and the next step.
pub(super) type Problem = (&'static str, &'static str);

pub(super) const REDEEM: &str =
    "ask the portal for its recovery receipt, and put it back with `stampede recover receipts`";
const CHECK_THE_CODE: &str = "check the code character by character";

pub(super) async fn get(global: &Global, code: &str) -> Result<(), Failure> {
    let answer = look_up(global, code, None).await?;
    if let Some((message, next)) = why_not_issued(&answer) {
        return Err(Failure::new(Code::NotFound, message, next));
    }
    let mut record = vec![
        ("code", json!(spelling(&answer, code))),
        ("series", json!(answer.series_code)),
        ("number", json!(answer.number)),
    ];
    record.extend(describe(&answer));
    record.push(describe_unconfirmed(&answer));
    output::print_record(global.output, record);
    Ok(())
}

pub(super) async fn look_up(
    global: &Global,
    code: &str,
    document: Option<Sha256Digest>,
) -> Result<VerifySerialResponse, Failure> {
    let document_sha256 = document.map_or_else(Vec::new, |digest| digest.to_vec());
    let message = VerifySerialRequest {
        code: code.to_owned(),
        document_sha256,
        ..VerifySerialRequest::default()
    };
    global.servers().send(&Call::read("looking up the code"), Client::verify_serial, &message).await
}

fn why_not_issued(answer: &VerifySerialResponse) -> Option<Problem> {
    Some(match answer.status() {
        SerialStatus::Issued | SerialStatus::Stamped | SerialStatus::Voided => return None,
        SerialStatus::Unknown => {
            ("the code is genuine, but its stamp is not issued", CHECK_THE_CODE)
        }
        SerialStatus::Gap => (
            "the code is genuine, but its record was lost when the cluster was restored, or it \
             was replaced since",
            REDEEM,
        ),
        SerialStatus::Test => {
            ("the code is a test stamp from a drill, and is never valid", "buy a real stamp")
        }
        SerialStatus::Forged if answer.mistyped => (
            "the code is mistyped: it must have 22 letters and digits, and its last one must \
             match the others",
            "compare it with the printed code, and type it again",
        ),
        SerialStatus::Forged | SerialStatus::Unspecified => {
            ("the code is forged: this system never issued it", CHECK_THE_CODE)
        }
    })
}

/// Returns why the stamp is invalid, or `None` if it is valid. It does not check which document the
/// stamp is on. An unused stamp is valid unless `must_be_used` is set.
pub(super) fn why_invalid(answer: &VerifySerialResponse, must_be_used: bool) -> Option<Problem> {
    Some(match answer.status() {
        SerialStatus::Issued if must_be_used && answer.unconfirmed => (
            "the stamp is genuine, but its use cannot be confirmed: a restore may have lost that \
             record",
            REDEEM,
        ),
        SerialStatus::Issued if must_be_used => (
            "the stamp is issued, but not on a document yet",
            "use the order's next stamp with `stampede stamp apply`",
        ),
        SerialStatus::Voided => (
            "the stamp is void, and not valid on any document",
            "its order was voided: see `stampede order get`",
        ),
        _ => return why_not_issued(answer),
    })
}

/// Returns the printed spelling if the code is genuine, and otherwise the text as it was typed.
pub(super) fn spelling<'a>(answer: &'a VerifySerialResponse, typed: &'a str) -> &'a str {
    if answer.code.is_empty() { typed } else { &answer.code }
}

pub(super) fn status_name(answer: &VerifySerialResponse) -> Value {
    short_name(answer.status().as_str_name(), "SERIAL_STATUS_")
}

pub(super) fn describe(answer: &VerifySerialResponse) -> Record {
    let if_set = |at_ms: i64| (at_ms > 0).then_some(at_ms);
    vec![
        ("status", status_name(answer)),
        ("order_id", json!(Some(&answer.order_id).filter(|id| !id.is_empty()))),
        ("issued_at_ms", json!(if_set(answer.issued_at_ms))),
        ("stamped_at_ms", json!(if_set(answer.stamped_at_ms))),
        ("voided_at_ms", json!(if_set(answer.voided_at_ms))),
    ]
}

/// Returns the `unconfirmed` field, and prints a warning if it is set. The status alone would
/// suggest that the stamp is on no document.
pub(super) fn describe_unconfirmed(answer: &VerifySerialResponse) -> (&'static str, Value) {
    if answer.unconfirmed {
        note!(
            "warning: this stamp was sold before a restore, and may be on a document that the \
             ledger does not know"
        );
    }
    ("unconfirmed", json!(answer.unconfirmed))
}
