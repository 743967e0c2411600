//! The clients' part of a recovery, and the files that its commands read.
//!
//! The steps for one lost order run one after the other, in a sequence that the seed chooses. A
//! receipt may therefore come before or after a further stamping, and a payment may come before or
//! after its order.

use std::fmt::Write as _;
use std::fs::File;
use std::io::BufWriter;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::{Gateway, SentCall};
use stampede_chaos_history::wire::uploads::mark_direct;
use stampede_chaos_history::{
    Consistency, OrderId, OrderState, Outcome, PaymentOutcome, Purpose, Read, ReadAnswer, Request,
};
use stampede_chaos_util::hash::Set;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::sleep;

use super::{ClientRecords, Payout};
use crate::{Workload, limits, run_concurrently};

/// For one lost order in this many, the portal has kept no receipt.
const WITHOUT_RECEIPTS_ONE_IN: u32 = 10;
/// For one lost order in this many, the portal redeems the receipts before any other step.
const RECEIPTS_FIRST_ONE_IN: u32 = 4;

/// The lost requests about one order, and the random choices for repeating them.
struct LostOrder {
    requests: Vec<Request>,
    random: ChaCha8Rng,
    has_receipts_first: bool,
}

impl LostOrder {
    fn new(order: OrderId, mut requests: Vec<Request>, seed: u64) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        // Use the end of the order id, which comes from the seed. Its start is a time, which
        // differs between runs.
        random.set_stream(u64::from_le_bytes(*order.last_chunk().expect("an id has 16 bytes")));
        if random.random_ratio(1, WITHOUT_RECEIPTS_ONE_IN) {
            requests.retain(|request| !is_receipt(request));
        }
        Self { requests, has_receipts_first: random.random_ratio(1, RECEIPTS_FIRST_ONE_IN), random }
    }

    fn shuffled(&mut self, mut steps: Vec<Request>) -> Vec<Request> {
        steps.shuffle(&mut self.random);
        steps
    }

    /// Returns the lost requests to repeat. If a stamping was lost, the steps may also try to void
    /// its stamp, or to use the stamp again.
    fn steps(mut self, workload: &Workload, records: &ClientRecords) -> Vec<Request> {
        let is_voided = self.requests.iter().any(is_void);
        let mut steps = Vec::new();
        for request in std::mem::take(&mut self.requests) {
            let is_chosen = self.random.random_ratio(1, 2);
            // Tag the digest as stamped without a sealer. In a run with sealers, the checker needs
            // the tag to tell this stamping from a sealer's.
            let document = mark_direct(self.random.random());
            match request {
                Request::PlaceOrder { order, account, series, quantity } => {
                    steps.push(Request::PlaceOrder {
                        order,
                        account,
                        series: records.current_series(series),
                        quantity,
                    });
                }
                // Some payments are left to reconciliation. The payment of a voided order is always
                // repeated, because a lost payout can be recorded only if its payment exists.
                Request::RecordPayment { ref payment, order, ref details, .. }
                    if is_chosen
                        && !is_voided
                        && details.as_ref().is_none_or(|details| details.other_ids.is_empty())
                        && payment.gateway == Gateway::Midtrans.name()
                        && records.journal.lock().is_plain(payment, order) =>
                {
                    records.left_to_reconcile.lock().push(request);
                }
                // An open recovery does not refuse this void, so it waits for `close_recovery`.
                Request::VoidForSellerFault { .. } => {}
                Request::StampDocument { order, .. } => {
                    steps.extend([
                        Request::VoidOrder { order },
                        Request::StampDocument { order, document },
                    ]);
                    steps.extend((is_chosen && self.random.random_ratio(1, 2)).then_some(request));
                }
                _ => steps.extend(verification(workload, &request).into_iter().chain([request])),
            }
        }
        self.shuffled(steps)
    }
}

const fn is_void(request: &Request) -> bool {
    matches!(request, Request::VoidOrder { .. } | Request::VoidForSellerFault { .. })
}

const fn is_receipt(request: &Request) -> bool {
    matches!(request, Request::RedeemReceipt { .. })
}

/// If `request` redeems a stamping's receipt, returns the request that verifies the stamped
/// document.
fn verification(workload: &Workload, request: &Request) -> Option<Request> {
    let Request::RedeemReceipt { stamping: Some(stamping), .. } = request else { return None };
    let (document, series, number) = **stamping;
    let code = workload.codes.code(series, number).into();
    Some(Request::VerifySerial {
        code,
        consistency: Consistency::Linearizable,
        document: Some(document),
    })
}

pub(super) fn records(workload: &Workload) -> anyhow::Result<&ClientRecords> {
    workload.records.as_ref().context("the scenario has no disaster")
}

fn lost_orders(records: &ClientRecords, kept_through: u64, seed: u64) -> Vec<LostOrder> {
    let lost = records.journal.lock().lost(kept_through);
    lost.into_iter()
        .filter_map(|(order, requests)| Some(LostOrder::new(order?, requests, seed)))
        .collect()
}

pub(super) async fn send(
    workload: &Workload,
    session: u32,
    request: Request,
) -> anyhow::Result<Outcome> {
    let mut call = workload.call(session, Purpose::Traffic, request);
    call.is_urgent = true;
    let outcome = workload.until_known(call);
    outcome.await?.context("the restored cluster did not answer a portal")
}

/// Runs each sequence in a session of its own. A document is verified right after its receipt.
async fn send_all(workload: &Workload, sequences: Vec<Vec<Request>>) -> anyhow::Result<()> {
    let run = |sequence: Vec<Request>| async move {
        let session = workload.provider.session();
        for request in sequence {
            let verify = verification(workload, &request);
            send(workload, session, request).await?;
            if let Some(verify) = verify {
                send(workload, session, verify).await?;
            }
        }
        anyhow::Ok(())
    };
    run_concurrently(limits::LOST_ORDERS_IN_FLIGHT_MAX, sequences.into_iter().map(run)).await
}

/// Redeems the receipts of some lost orders. This works even while the restored cluster holds back
/// other traffic.
///
/// # Errors
/// A call got no definite response.
pub fn redeem_receipts(
    workload: &Workload,
    kept_through: u64,
    seed: u64,
) -> BoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        let receipts = |mut order: LostOrder| {
            order.shuffled(order.requests.iter().filter(|it| is_receipt(it)).cloned().collect())
        };
        let first = lost_orders(records(workload)?, kept_through, seed)
            .into_iter()
            .filter(|order| order.has_receipts_first);
        send_all(workload, first.map(receipts).collect()).await
    })
}

/// Repeats the lost requests, except the payments that are left to reconciliation. The repeated
/// voids and settlements must have no effect, because the recovery is still open.
///
/// # Errors
/// A call got no definite response.
pub fn catch_up(
    workload: &Workload,
    kept_through: u64,
    seed: u64,
) -> BoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        let records = records(workload)?;
        let orders = lost_orders(records, kept_through, seed);
        send_all(
            workload,
            orders.into_iter().map(|order| order.steps(workload, records)).collect(),
        )
        .await?;

        let settlements =
            records.journal.lock().lost(kept_through).remove(&None).unwrap_or_default();
        let has_hidden_fee = |notice: &mut Request| records.journal.lock().has_hidden_fee(notice);
        let notices: Vec<_> =
            records.left_to_reconcile.lock().extract_if(.., has_hidden_fee).collect();
        let requests = settlements.into_iter().chain(notices);
        send_all(workload, requests.map(|request| vec![request]).collect()).await?;

        await_early_payments(workload, records).await
    })
}

/// Reports every reversal, dispute and failed transfer again, in each payment's original sequence.
/// Those that the restore kept must have no second effect.
///
/// # Errors
/// A call got no definite response.
pub fn repeat_reversals(workload: &Workload) -> BoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        let records = records(workload)?;
        let reports = std::mem::take(&mut records.journal.lock().reports);
        send_all(workload, reports.into_values().collect()).await?;

        records.are_reversals_repeated.store(true, Ordering::Relaxed);
        Ok(())
    })
}

/// Waits until the leader has applied the payments that arrived before their orders. Finishing the
/// recovery earlier would refund those payments instead of issuing stamps.
async fn await_early_payments(workload: &Workload, records: &ClientRecords) -> anyhow::Result<()> {
    let until = Deadline::after(limits::REAPPLY_DEADLINE);
    let session = workload.provider.session();
    let early = records.journal.lock().early_payments();
    let consistency = Consistency::Linearizable;
    let read = |request| async move {
        let outcome = send(workload, session, request).await?;
        anyhow::Ok(if let Outcome::Read(Read { answer, .. }) = outcome {
            answer
        } else {
            ReadAnswer::Absent
        })
    };
    for (payment, order) in early {
        let is_waiting = |answer| {
            let ReadAnswer::Payment(seen) = answer else { return false };
            seen.outcome == PaymentOutcome::OrderUnknown && seen.reversals.is_empty()
        };
        let is_unpaid = |answer| matches!(answer, ReadAnswer::Order(seen) if seen.state == OrderState::AwaitingPayment);
        while !until.has_passed()
            && is_waiting(
                read(Request::GetPayment { payment: payment.clone(), consistency }).await?,
            )
            && is_unpaid(read(Request::GetOrder { order, consistency }).await?)
        {
            sleep(limits::REFUND_INTERVAL).await;
        }
    }
    Ok(())
}

/// Writes the provider's statement. It lists each charge whose notification the old or the new
/// cluster has accepted. Until the returned guards are dropped, `stampede reconcile` may record the
/// payments that [`catch_up`] left out.
///
/// # Errors
/// The file or the history cannot be written.
pub fn write_statement<'a>(
    workload: &'a Workload,
    path: &Path,
    epoch_ms: u64,
) -> anyhow::Result<Vec<SentCall<'a>>> {
    let records = records(workload)?;
    let accepted: Set<_> =
        records.journal.lock().accepted.iter().map(|name| name.payment_id.clone()).collect();
    let write = |file| {
        workload
            .provider
            .statement
            .write_some(BufWriter::new(file), epoch_ms, |id| accepted.contains(id))
    };
    File::create(path).and_then(write).with_context(|| format!("writing {}", path.display()))?;
    let left = std::mem::take(&mut *records.left_to_reconcile.lock());
    workload.left_unknown.lock().extend(left.clone());
    let expect = |notice| workload.client.expect_indirect(workload.provider.session(), notice);
    Ok(left.into_iter().map(expect).collect::<Result<_, _>>()?)
}

/// Waits until the gateways' lists show the result of every transfer, as the manual tells a clerk
/// to do. The restored ledger cannot follow these transfers itself, because it has lost their links
/// and keys.
///
/// # Errors
/// A transfer is still open after `within`.
pub async fn await_payout_results(workload: &Workload, within: Duration) -> anyhow::Result<()> {
    let deadline = Deadline::after(within);
    while !workload.provider.accounts.shows_all_results() {
        ensure!(!deadline.has_passed(), "a transfer had no result within refunds.stall_max");
        sleep(limits::REFUND_INTERVAL).await;
    }
    Ok(())
}

/// Writes a CSV file of the refunds that were paid by the clerk or through Xendit's payout links.
/// Returns false, and writes nothing, if there are none. Refunds paid through a gateway's API are
/// left out, so that the restored leader must ask the gateway about them.
///
/// # Errors
/// The file cannot be written.
pub fn write_payouts(workload: &Workload, path: &Path) -> anyhow::Result<bool> {
    let mut text = "payment,amount,reference,status\n".to_owned();
    let mut listed = Set::default();
    let payouts = records(workload)?.journal.lock().payouts.clone();
    // List each payment once, because a second payout would make the command refuse the whole file.
    // V29 reports a second payout.
    for Payout { payment, amount_idr, reference } in payouts {
        let name = format!("{}/{}", payment.gateway, payment.payment_id);
        if listed.insert(payment) {
            writeln!(text, "{name},{amount_idr},{reference},success")?;
        }
    }
    // Like Xendit's report, name a link by its key and its disbursement's id, even if the ledger
    // knows it by another id.
    for link in workload.provider.accounts.paid_links() {
        if listed.insert(link.payment) {
            writeln!(text, "{},{},{},success", link.key, link.amount_idr, link.disbursement)?;
        }
    }
    if !listed.is_empty() {
        std::fs::write(path, text).with_context(|| format!("writing {}", path.display()))?;
    }
    Ok(!listed.is_empty())
}

/// Once the recovery has finished, repeats the lost voids and verifies the lost documents again.
///
/// # Errors
/// A call got no definite response.
pub fn close_recovery(workload: &Workload, kept_through: u64) -> BoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        let last_step = |request: Request| {
            if is_void(&request) { Some(request) } else { verification(workload, &request) }
        };
        let lost = records(workload)?.journal.lock().lost(kept_through);
        send_all(
            workload,
            lost.into_values()
                .map(|requests| requests.into_iter().filter_map(last_step).collect())
                .collect(),
        )
        .await
    })
}
