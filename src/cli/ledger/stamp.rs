//! `stamp apply|balance|get|verify`: stamps a document, counts unused stamps, looks up a stamp, and
//! verifies a code.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use super::{describe_receipt, describe_recovery_receipt};
use crate::cli::Global;
use crate::cli::connection::Call;
use crate::cli::help::examples;
use crate::cli::output::{self, Format, Record, note, short_name};
use crate::input;
use crate::operations::exit::{Code, Failure};
use crate::proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use crate::proto::v1::{
    GetBalanceRequest, SerialStatus, SeriesBalance, StampDocumentRequest, StampDocumentResponse, StampFromAccountRequest,
    StampFromAccountResponse, VerifySerialRequest, VerifySerialResponse,
};

#[derive(Debug, Subcommand)]
pub(crate) enum StampCommand {
    /// Put an unused stamp of an order or an account on a document; the same document always gets
    /// the same stamp
    #[command(group = ArgGroup::new("document").required(true).args(["file", "sha256"]))]
    #[command(after_help = examples!("stampede stamp apply --account shop.buyer-1 --file contract.pdf"))]
    Apply {
        /// Order id, as printed by `order place`
        #[arg(required_unless_present = "account")]
        order_id: Option<Uuid>,
        /// Use this account's oldest unused stamp, instead of naming an order
        #[arg(long, conflicts_with = "order_id")]
        account: Option<String>,
        #[command(flatten)]
        document: Document,
        /// Do not ask before using up a stamp on an empty document
        #[arg(long)]
        yes: bool,
    },
    /// Show how many unused stamps an account has, in total and by series
    Balance {
        /// Account id, as given to `order place`
        account: String,
    },
    /// Show a stamp's order, and when it was issued, stamped or voided
    ///
    /// Exits with 7 if the stamp was never issued.
    Get {
        #[command(flatten)]
        code: TypedCode,
    },
    /// Verify that a code is genuine and valid and, given a document, that the stamp is on it
    ///
    /// Distinguishes mistyped, forged, unknown, issued, stamped and voided codes, and those in the
    /// gap of a restore. Exits with 12 unless the stamp is issued or stamped or, given a document,
    /// unless it is on that document.
    #[command(after_help = examples!("stampede stamp verify A240003NQK8NEQPGMF990V --file contract.pdf"))]
    Verify {
        #[command(flatten)]
        code: TypedCode,
        #[command(flatten)]
        document: Document,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TypedCode {
    /// Printed code of the stamp: 22 characters, in any letter case, with or without spaces and
    /// dashes
    #[arg(required = true)]
    code: Vec<String>,
}

/// Document to stamp or verify. Only its digest leaves this machine.
#[derive(Debug, Clone, Args)]
#[group(multiple = false)]
pub(crate) struct Document {
    /// Document file; its SHA-256 is computed locally
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// SHA-256 of the document: 64 hexadecimal digits
    #[arg(long, value_name = "HEX", value_parser = parse_sha256)]
    sha256: Option<Sha256Digest>,
}

type Sha256Digest = [u8; 32];

fn parse_sha256(text: &str) -> Result<Sha256Digest, String> {
    let mut digest = Sha256Digest::default();
    hex::decode_to_slice(input::trim(text), &mut digest)
        .map_err(|error| format!("must have 64 hexadecimal digits: {error}"))?;
    Ok(digest)
}

impl Document {
    /// Returns `None` if no document was given.
    fn digest(&self) -> Result<Option<Sha256Digest>, Failure> {
        match (&self.file, self.sha256) {
            (_, Some(digest)) => Ok(Some(digest)),
            (Some(path), None) => digest_of(path).map(Some),
            (None, None) => Ok(None),
        }
    }
}

fn digest_of(path: &Path) -> Result<Sha256Digest, Failure> {
    let unreadable = |error: std::io::Error| {
        Failure::new(Code::Failed, format!("cannot read {}: {error}", path.display()), "specify a readable file")
    };
    let mut hasher = Sha256::new();
    let mut file = std::fs::File::open(path).map_err(unreadable)?;
    std::io::copy(&mut file, &mut hasher).map_err(unreadable)?;
    Ok(hasher.finalize().into())
}

pub(crate) async fn run(global: &Global, command: StampCommand) -> Result<(), Failure> {
    match command {
        StampCommand::Apply { order_id, account, document, yes } => {
            let digest = document.digest()?.expect("clap requires --file or --sha256");
            if is_empty(digest) && !yes {
                confirm_empty()?;
            }
            let source = order_id.map(Source::Order).or(account.map(Source::Account));
            apply(global, source.expect("clap requires an order or --account"), digest).await
        }
        StampCommand::Balance { account } => balance(global, account).await,
        StampCommand::Get { code } => get(global, code.code.join(" ")).await,
        StampCommand::Verify { code, document } => verify(global, code.code.join(" "), document.digest()?).await,
    }
}

/// Whether the digest is that of a failed download, an unset variable or a blank text file.
fn is_empty(document: Sha256Digest) -> bool {
    ["", "\n", "\r\n", "\u{feff}", "\u{feff}\r\n"].iter().any(|blank| document == <[u8; 32]>::from(Sha256::digest(blank)))
}

fn confirm_empty() -> Result<(), Failure> {
    if output::is_interactive() && output::agrees("The document is empty, and a used stamp cannot be taken back. Stamp it?") {
        return Ok(());
    }
    let next = "check that the file was saved or downloaded completely, or add --yes to stamp it anyway";
    Err(Failure::new(Code::RefusedForSafety, "the document is empty: no stamp was used", next))
}

/// Where a stamp is taken from.
enum Source {
    Order(Uuid),
    Account(String),
}

async fn apply(global: &Global, source: Source, document: Sha256Digest) -> Result<(), Failure> {
    let yes = if is_empty(document) { " --yes" } else { "" };
    let call = |from: String| {
        let again = format!("stampede stamp apply {from} --sha256 {}{yes}", hex::encode(document));
        // The command is idempotent, so repeating it is also the way to check the outcome.
        Call::write("stamping the document", again.clone(), again)
    };
    let (servers, document_sha256) = (global.servers(), document.to_vec());
    let stamped = match source {
        Source::Order(id) => {
            let message = StampDocumentRequest { order_id: id.to_string(), document_sha256 };
            let call = call(id.to_string());
            let StampDocumentResponse { receipt, series_code, number, code, recovery_receipt } =
                servers.send(&call, Client::stamp_document, &message).await?;
            StampFromAccountResponse { receipt, order_id: message.order_id, series_code, number, code, recovery_receipt }
        }
        Source::Account(account_id) => {
            let call = call(format!("--account {account_id}"));
            let message = StampFromAccountRequest { account_id, document_sha256 };
            servers.send(&call, Client::stamp_from_account, &message).await?
        }
    };
    let mut record = vec![
        ("order_id", json!(stamped.order_id)),
        ("document_sha256", json!(hex::encode(document))),
        ("series", json!(stamped.series_code)),
        ("number", json!(stamped.number)),
        ("code", json!(stamped.code)),
    ];
    record.extend(describe_receipt(stamped.receipt));
    record.push(describe_recovery_receipt(stamped.recovery_receipt));
    output::print_record(global.output, record);
    Ok(())
}

async fn balance(global: &Global, account_id: String) -> Result<(), Failure> {
    let (call, message) = (Call::read("reading the balance"), GetBalanceRequest { account_id, ..GetBalanceRequest::default() });
    let found = global.servers().send(&call, Client::get_balance, &message).await?;
    let of_series = |SeriesBalance { series_code, unused }| match global.output {
        Format::Json | Format::Yaml => json!({"series": series_code, "unused": unused}),
        Format::Table | Format::Csv => json!(format!("{series_code}={unused}")),
    };
    let by_series = found.series.into_iter().map(of_series).collect();
    let record = vec![("account_id", json!(message.account_id)), ("unused", json!(found.unused)), ("by_series", by_series)];
    output::print_record(global.output, record);
    Ok(())
}

async fn get(global: &Global, code: String) -> Result<(), Failure> {
    let answer = look_up(global, &code, None).await?;
    let status = answer.status();
    let missing = match status {
        SerialStatus::Issued | SerialStatus::Stamped | SerialStatus::Voided => None,
        SerialStatus::Unknown => Some(("the code is genuine, but its stamp is not issued", CHECK_THE_CODE)),
        SerialStatus::Gap => Some(IN_GAP),
        SerialStatus::Test => Some(TEST_STAMP),
        SerialStatus::Forged if answer.mistyped => Some(MISTYPED),
        SerialStatus::Forged | SerialStatus::Unspecified => Some((NEVER_ISSUED, CHECK_THE_CODE)),
    };
    if let Some((message, next)) = missing {
        return Err(Failure::new(Code::NotFound, message, next));
    }
    let mut record = vec![
        ("code", json!(spelling(&answer, &code))),
        ("series", json!(answer.series_code)),
        ("number", json!(answer.number)),
    ];
    let unconfirmed = describe_unconfirmed(&answer);
    record.extend(describe(answer));
    record.push(unconfirmed);
    output::print_record(global.output, record);
    Ok(())
}

const MISTYPED: (&str, &str) = (
    "the code is mistyped: it must have 22 letters and digits, and its last one must match the others",
    "compare it with the printed code, and type it again",
);
const NEVER_ISSUED: &str = "the code is forged: this system never issued it";
const IN_GAP: (&str, &str) =
    ("the code is genuine, but its record was lost when the cluster was restored, or it was replaced since", REDEEM);
const REDEEM: &str = "ask the portal for its recovery receipt, and put it back with `stampede recover receipts`";
const TEST_STAMP: (&str, &str) = ("the code is a test stamp from a drill, and is never valid", "buy a real stamp");
const CHECK_THE_CODE: &str = "check the code character by character";

async fn look_up(global: &Global, code: &str, document: Option<Sha256Digest>) -> Result<VerifySerialResponse, Failure> {
    let document_sha256 = document.map_or_else(Vec::new, |digest| digest.to_vec());
    let message = VerifySerialRequest { code: code.to_owned(), document_sha256, ..VerifySerialRequest::default() };
    let call = Call::read("looking up the code");
    global.servers().send(&call, Client::verify_serial, &message).await
}

/// Returns the printed spelling of a genuine code, and any other as it was typed.
fn spelling<'a>(answer: &'a VerifySerialResponse, typed: &'a str) -> &'a str {
    if answer.code.is_empty() { typed } else { &answer.code }
}

fn describe(answer: VerifySerialResponse) -> Record {
    let if_set = |at_ms: i64| (at_ms > 0).then_some(at_ms);
    vec![
        ("status", short_name(answer.status().as_str_name(), "SERIAL_STATUS_")),
        ("order_id", json!(Some(answer.order_id).filter(|id| !id.is_empty()))),
        ("issued_at_ms", json!(if_set(answer.issued_at_ms))),
        ("stamped_at_ms", json!(if_set(answer.stamped_at_ms))),
        ("voided_at_ms", json!(if_set(answer.voided_at_ms))),
    ]
}

/// Also warns, because the status alone would say that the stamp is on no document.
fn describe_unconfirmed(answer: &VerifySerialResponse) -> (&'static str, Value) {
    if answer.unconfirmed {
        note!("warning: this stamp was sold before a restore, and may be on a document that the ledger does not know");
    }
    ("unconfirmed", json!(answer.unconfirmed))
}

async fn verify(global: &Global, code: String, document: Option<Sha256Digest>) -> Result<(), Failure> {
    let answer = look_up(global, &code, document).await?;
    let (status, document_matches, mistyped) = (answer.status(), answer.document_matches, answer.mistyped);
    let (is_unconfirmed, unconfirmed) = (answer.unconfirmed, describe_unconfirmed(&answer));
    let mut record = vec![("code", json!(spelling(&answer, &code)))];
    record.extend(describe(answer));
    // Scripts match on the status `forged`, but a person would take it for an accusation.
    if global.output != Format::Table {
        record.push(("mistyped", json!(mistyped)));
    } else if mistyped {
        record.iter_mut().filter(|(name, _)| *name == "status").for_each(|(_, status)| *status = json!("mistyped"));
    }
    if document.is_some() {
        record.push(("document_matches", json!(document_matches)));
    }
    record.push(unconfirmed);
    output::print_record(global.output, record);
    let (message, next) = match (status, document.is_some()) {
        (SerialStatus::Issued, false) | (SerialStatus::Stamped, false) => return Ok(()),
        (SerialStatus::Stamped, true) if document_matches => return Ok(()),
        (SerialStatus::Stamped, true) => (
            "the stamp is on another document",
            "check that this is exactly the file that was stamped: any edit changes its hash",
        ),
        (SerialStatus::Issued, true) if is_unconfirmed => {
            ("the stamp is genuine, but its use cannot be confirmed: a restore may have lost that record", REDEEM)
        }
        (SerialStatus::Issued, true) => {
            ("the stamp is issued, but not on a document yet", "use the order's next stamp with `stampede stamp apply`")
        }
        (SerialStatus::Voided, _) => {
            ("the stamp is void, and not valid on any document", "its order was voided: see `stampede order get`")
        }
        (SerialStatus::Unknown, _) => ("the code is genuine, but its stamp is not issued", CHECK_THE_CODE),
        (SerialStatus::Gap, _) => IN_GAP,
        (SerialStatus::Test, _) => TEST_STAMP,
        _ if mistyped => MISTYPED,
        _ => (NEVER_ISSUED, CHECK_THE_CODE),
    };
    Err(Failure::new(Code::VerificationFailed, message, next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_needs_64_hex_digits() {
        let text = "00ff".repeat(16);
        let digest = parse_sha256(&text).unwrap();
        assert_eq!((digest[0], digest[1], hex::encode(digest)), (0, 255, text.clone()));
        assert_eq!(parse_sha256(&text.to_uppercase()), Ok(digest));
        for bad in [&text[1..], "", &"é".repeat(32), &"zz".repeat(32)] {
            assert!(parse_sha256(bad).is_err(), "{bad}");
        }
    }
}
