//! `recover receipts`: redeems a file of recovery receipts, and reports on each line.

use std::io::ErrorKind;
use std::path::Path;

use futures_util::{StreamExt as _, stream};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_input as input;
use stampede_input::receipts::{self, SavedReceipt};
use stampede_proto::v1::receipt_service_client::ReceiptServiceClient as Client;
use stampede_proto::v1::{RedeemReceiptRequest, RedeemReceiptResponse};

use crate::ledger::has_reason;
use crate::limits::{RECEIPTS_FILE_BYTES_MAX, ROWS_IN_FLIGHT};
use crate::output::progress::Progress;
use crate::output::{self, Record, counted};

const COLUMNS: [&str; 5] = ["line", "outcome", "order_id", "code", "message"];

type Redeemed = Result<RedeemReceiptResponse, Failure>;

pub(super) async fn run(global: &Global, file: &Path) -> Result<(), Failure> {
    let saved = read(file)?;
    let mut results = Vec::new();
    let stopped = redeem_all(global, &saved, &mut results).await.err();
    let records: Vec<Record> =
        saved.iter().zip(&results).map(|(saved, result)| describe(saved.line, result)).collect();
    let count = |outcome| results.iter().filter(|result| outcome_of(result) == outcome).count();
    let [restored, known, refused] = ["restored", "already_recorded", "refused"].map(count);
    output::print_records(global.output, &COLUMNS, records);
    note!(
        "{}: {restored} restored, {known} already recorded, {refused} refused",
        counted(saved.len(), "receipt")
    );
    let next =
        "the others are recorded; docs/operate/after-a-restore.md says what to do for each reason";
    let refusals = (refused > 0).then(|| {
        Failure::new(
            Code::VerificationFailed,
            format!("the ledger refused {}", counted(refused, "receipt")),
            next,
        )
    });
    stopped.or(refusals).map_or(Ok(()), Err)
}

fn read(file: &Path) -> Result<Vec<SavedReceipt>, Failure> {
    let unusable = |why: String| {
        Failure::new(
            Code::Usage,
            format!("{}: {why}", file.display()),
            "nothing was sent; correct the file",
        )
    };
    let text =
        input::read_file_up_to(file, RECEIPTS_FILE_BYTES_MAX).map_err(|error| {
            match error.kind() {
                ErrorKind::FileTooLarge => {
                    unusable(format!("it has more than {RECEIPTS_FILE_BYTES_MAX} bytes: split it"))
                }
                _ => unusable(format!("cannot read it: {error}")),
            }
        })?;
    receipts::parse(&text).map_err(unusable)
}

/// Appends a result for each receipt. Goes on after a refusal, and stops if the cluster does not
/// answer.
async fn redeem_all(
    global: &Global,
    saved: &[SavedReceipt],
    results: &mut Vec<Redeemed>,
) -> Result<(), Failure> {
    let progress = Progress::for_entries("redeeming", saved.len() as u64);
    let mut first_pass =
        stream::iter(saved).map(|saved| redeem(global, saved)).buffered(ROWS_IN_FLIGHT);
    while let Some(result) = first_pass.next().await {
        results.push(result.inspect_err(|_| progress.finish())?);
        progress.advance(1);
    }
    progress.finish();
    // Retry the receipts whose order was unknown. A payment's receipt does not name the account, so
    // it cannot restore the order by itself, but another line may have restored the order since.
    let early = results
        .iter_mut()
        .zip(saved)
        .filter(|(result, _)| result.as_ref().is_err_and(|it| has_reason(it, "ORDER_UNKNOWN")));
    let again = async |(result, saved): (&mut Redeemed, &SavedReceipt)| {
        redeem(global, saved).await.map(|new| *result = new)
    };
    let mut second_pass = stream::iter(early).map(again).buffered(ROWS_IN_FLIGHT);
    while second_pass.next().await.transpose()?.is_some() {}
    Ok(())
}

/// Redeems one receipt. The inner error is a refusal of this receipt alone, while the outer error
/// stops the command.
async fn redeem(global: &Global, saved: &SavedReceipt) -> Result<Redeemed, Failure> {
    let message = RedeemReceiptRequest {
        recovery_receipt: saved.receipt.clone(),
        account_id: saved.account.clone(),
    };
    let call =
        Call::write("redeeming the receipt", "stampede recover status", "repeat the command");
    let is_refusal = |it: &Failure| {
        matches!(it.code, Code::Failed | Code::Usage | Code::NotFound)
            || has_reason(it, "NOT_PERMITTED")
    };
    match global.servers().send(&call, Client::redeem_receipt, &message).await {
        Err(failure) if !is_refusal(&failure) || has_reason(&failure, "REHEARSAL") => {
            let next = format!(
                "receipts from there on may be missing, and the command is safe to repeat; {}",
                failure.next
            );
            Err(Failure::new(
                failure.code,
                format!("line {}: {}", saved.line, failure.message),
                next,
            ))
        }
        result => Ok(result),
    }
}

fn outcome_of(result: &Redeemed) -> &'static str {
    match result {
        Ok(response) if response.receipt.is_some_and(|receipt| receipt.replayed) => {
            "already_recorded"
        }
        Ok(_) => "restored",
        Err(_) => "refused",
    }
}

fn describe(line: usize, result: &Redeemed) -> Record {
    let response = result.as_ref().ok();
    let values = [
        json!(line),
        json!(outcome_of(result)),
        json!(response.map(|response| &response.order_id)),
        json!(response.map(|response| &response.code).filter(|code| !code.is_empty())),
        json!(result.as_ref().err().map(|failure| &failure.message)),
    ];
    COLUMNS.into_iter().zip(values).collect()
}
