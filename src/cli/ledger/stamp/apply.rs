//! `stamp apply`: its arguments, and the stamping of a digest. `seal` handles `--out`.

use clap::{ArgGroup, Args};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::connection::sealer::Source;
use stampede_client::{Global, note, terminal};
use stampede_input::placeholder::is_placeholder;
use stampede_pdf as pdf;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{StampDocumentRequest, StampFromAccountRequest, StampFromAccountResponse};
use uuid::Uuid;

use super::document::{Contents, Document, DocumentArgs, parse_reference};
use super::seal::{self, SealArgs};
use crate::ledger::{describe_commit_info, describe_present, describe_recovery_receipt};
use crate::output;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("document").required(true).args(["file", "sha256"]))]
pub(crate) struct ApplyArgs {
    /// Order id, as printed by `order place`
    #[arg(required_unless_present = "account")]
    order_id: Option<Uuid>,
    /// Use this account's oldest unused stamp, instead of naming an order
    #[arg(long, conflicts_with = "order_id")]
    account: Option<String>,
    #[command(flatten)]
    document: DocumentArgs,
    /// Your own name for this stamp, unique within the account. A known name never uses a stamp,
    /// and a new one always does
    #[arg(long = "ref", value_name = "NAME", value_parser = parse_reference)]
    reference: Option<String>,
    /// Do not ask before using up a stamp on an empty document, a preview, a stamped PDF, or a PDF
    /// without --out
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    seal: SealArgs,
}

pub(super) async fn run(global: &Global, args: ApplyArgs) -> Result<(), Failure> {
    let document = args.document.read()?.expect("clap requires --file or --sha256");
    if let (Some(file), Some(out)) = (&args.document.file, &args.seal.out) {
        let source = args
            .order_id
            .map_or_else(|| Source::Account(args.account.unwrap_or_default()), Source::Order);
        return seal::run(global, &args.seal, source, args.reference, (file, document), out).await;
    }
    let doubt = doubt_about(&document);
    if let Some((cause, next)) = doubt.filter(|_| !args.yes) {
        confirm(cause, next)?;
    }
    let is_plain_pdf = doubt.is_none() && !matches!(document.contents, Contents::Other);
    if is_plain_pdf && !args.yes {
        confirm_without_label(&document)?;
    }
    let stamped = stamp_digest(global, &args, &document).await?;
    if stamped.receipt.is_some_and(|receipt| receipt.replayed) {
        note!("{}", seal::REPLAYED);
    }
    if is_plain_pdf {
        note!(
            "the PDF is unchanged, and verifies together with its code; repeating the command with \
             --out stamped.pdf adds this stamp's label only if a sealer accepts the file as it is, \
             because a corrected file needs another stamp"
        );
    }
    let mut record = vec![
        ("order_id", json!(stamped.order_id)),
        ("document_sha256", json!(hex::encode(document.sha256))),
        ("series", json!(stamped.series_code)),
        ("number", json!(stamped.number)),
        ("code", json!(stamped.code)),
    ];
    record.extend(describe_commit_info(stamped.receipt));
    record.push(describe_recovery_receipt(stamped.recovery_receipt));
    record.extend(describe_present(stamped.present));
    output::print_record(global.output, record);
    Ok(())
}

/// Returns why a stamp on this document is probably wasted, and the next step.
fn doubt_about(document: &Document) -> Option<(&'static str, &'static str)> {
    Some(if is_placeholder(&document.sha256) {
        (
            "document is empty, or a placeholder such as `null`",
            "check that the file was saved or downloaded completely",
        )
    } else if pdf::is_preview(document.pdf()) {
        ("PDF is a preview with a specimen label", "pass the original to --file")
    } else if !pdf::find_stamps(document.pdf()).is_empty() {
        (
            "PDF already has a stamp",
            "check it with `stampede stamp verify FILE`, pass --out and --additional for a second \
             label",
        )
    } else {
        return None;
    })
}

/// Asks before stamping a PDF without a label, because a person has probably forgotten `--out`. A
/// script omits `--out` on purpose, so it needs `--yes` only if the PDF can never get a label.
fn confirm_without_label(document: &Document) -> Result<(), Failure> {
    if let Some(cause) = why_sealers_refuse(document) {
        note!("a sealer would refuse this file: {cause}");
        confirm("PDF can never get a label", "pass the corrected file with --out stamped.pdf")
    } else if terminal::is_interactive() {
        confirm("PDF gets no label without --out", "add --out stamped.pdf")
    } else {
        Ok(())
    }
}

fn why_sealers_refuse(document: &Document) -> Option<String> {
    if matches!(document.contents, Contents::HugePdf) {
        return Some("it is too large".to_owned());
    }
    let rejection = pdf::plan(document.pdf(), &pdf::Request::default()).err()?;
    // Ignore an invalid placement, because another page or position may have room for the label.
    (rejection.kind != pdf::RejectionKind::PlacementInvalid).then_some(rejection.message)
}

fn confirm(cause: &str, next: &str) -> Result<(), Failure> {
    if terminal::is_interactive()
        && terminal::agrees(&format!(
            "The {cause}, and a used stamp cannot be taken back. Stamp it?"
        ))
    {
        return Ok(());
    }
    let next = format!("{next}, or add --yes to stamp it anyway");
    Err(Failure::new(Code::RefusedForSafety, format!("the {cause}: no stamp was used"), next))
}

/// Puts a stamp on the document's digest. A placeholder digest is allowed, because the user has
/// already confirmed it.
async fn stamp_digest(
    global: &Global,
    args: &ApplyArgs,
    document: &Document,
) -> Result<StampFromAccountResponse, Failure> {
    let allow_placeholder = is_placeholder(&document.sha256);
    let call = |from: String| {
        let reference = args
            .reference
            .as_ref()
            .map(|reference| format!(" --ref={reference}"))
            .unwrap_or_default();
        let yes = if allow_placeholder { " --yes" } else { "" };
        let again = format!(
            "stampede stamp apply {from} --sha256 {}{reference}{yes}",
            hex::encode(document.sha256)
        );
        // The command is idempotent, so repeating it is also the way to check the outcome.
        Call::write("stamping the document", again.clone(), again)
    };
    let document_sha256 = document.sha256.to_vec();
    let document_ref = args.reference.clone().unwrap_or_default();
    let Some(order_id) = args.order_id.map(|id| id.to_string()) else {
        let account_id = args.account.clone().expect("clap requires an order or --account");
        let call = call(format!("--account {account_id}"));
        let message = StampFromAccountRequest {
            account_id,
            document_sha256,
            document_ref,
            allow_placeholder,
        };
        return global.servers().send(&call, Client::stamp_from_account, &message).await;
    };
    let call = call(order_id.clone());
    let message =
        StampDocumentRequest { order_id, document_sha256, document_ref, allow_placeholder };
    let stamped = global.servers().send(&call, Client::stamp_document, &message).await?;
    Ok(StampFromAccountResponse {
        receipt: stamped.receipt,
        order_id: message.order_id,
        series_code: stamped.series_code,
        number: stamped.number,
        code: stamped.code,
        recovery_receipt: stamped.recovery_receipt,
        stamped_at_ms: stamped.stamped_at_ms,
        face_value_idr: stamped.face_value_idr,
        present: stamped.present,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pdf_that_is_too_large_to_read_can_never_get_a_label() {
        let huge = Document { sha256: [1; 32], contents: Contents::HugePdf };
        assert_eq!(why_sealers_refuse(&huge).unwrap(), "it is too large");
    }
}
