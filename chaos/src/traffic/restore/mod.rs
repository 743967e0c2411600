//! The clients' side of a restore: what they know without the ledger, and the operator's calls to
//! the new cluster.
//!
//! Buyers, the provider and the clerk are not told of the restore. They retry into the new cluster
//! whatever they were doing. The portals and the provider then repeat what was lost (`recovery`),
//! from their own records (`portal`) and the receipts of sealed `files`.

mod files;
mod portal;
mod recovery;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, ensure};
use parking_lot::Mutex;
use stampede_chaos_history::{
    Consistency, HistoryClosed, Outcome, PaymentName, Purpose, Request, SerialsSeen, SeriesCode,
    Text, WriteAnswer, Written, series_code,
};
use stampede_chaos_scenario::{Series, Span};
use tokio::sync::watch;

use self::files::FileReceipts;
use self::portal::{Journal, Payout};
use super::{Workload, operator};
use crate::limits;

pub use self::files::redeem_file_receipts;
pub use self::recovery::{
    await_payout_results, catch_up, close_recovery, redeem_receipts, repeat_reversals,
    write_payouts, write_statement,
};

/// A series that only the lost history could have opened.
const UNKNOWN_SERIES: SeriesCode = *b"ZZZ";

/// What the clients have sent to the old cluster, and received from it.
#[derive(Default)]
pub struct ClientRecords {
    cluster_is_lost: watch::Sender<bool>,
    are_reversals_repeated: AtomicBool,
    /// Stamps that were ordered, by series. A repeated order counts again.
    ordered: Mutex<BTreeMap<SeriesCode, u64>>,
    /// The serials of each acknowledged sale, with the sale's log index.
    issues: Mutex<Vec<(u64, SerialsSeen)>>,
    successors: Mutex<BTreeMap<SeriesCode, SeriesCode>>,
    journal: Mutex<Journal>,
    files: Mutex<FileReceipts>,
    /// Lost payments that the provider does not report again.
    left_to_reconcile: Mutex<Vec<Request>>,
}

impl Workload {
    /// Completes when a disaster destroys the cluster that is serving now.
    pub(crate) fn loss_of_this_cluster(&self) -> impl Future<Output = ()> + use<> {
        let records = self.records.as_ref().filter(|records| records.is_before_disaster());
        let is_lost = records.map(|records| records.cluster_is_lost.subscribe());
        async move {
            let Some(mut is_lost) = is_lost else { return std::future::pending().await };
            // The sender is dropped only with the workload.
            drop(is_lost.wait_for(|is_lost| *is_lost).await);
        }
    }

    /// Whether a restore may have lost payments or reversals that are not yet reported again.
    pub(crate) fn is_catching_up(&self) -> bool {
        let Some(records) = &self.records else { return false };
        !records.is_before_disaster() && !records.are_reversals_repeated.load(Ordering::Relaxed)
    }

    /// Keeps the report of a reversal, a dispute or a failed transfer, for [`repeat_reversals`].
    pub(crate) fn keep_report(&self, payment: &PaymentName, notice: Request, report: &Request) {
        if let Some(records) = &self.records {
            records.journal.lock().note_report(payment, notice, report);
        }
    }
}

impl ClientRecords {
    pub(crate) fn is_before_disaster(&self) -> bool {
        !*self.cluster_is_lost.borrow()
    }

    /// Call this once the old nodes have exited and their last responses have arrived.
    pub fn mark_cluster_lost(&self) {
        self.cluster_is_lost.send_replace(true);
    }

    pub(crate) fn note_request(&self, request: &Request) {
        self.journal.lock().note_request(request);
        if let Request::PlaceOrder { series, quantity, .. } = request {
            *self.ordered.lock().entry(*series).or_default() += u64::from(*quantity);
        }
    }

    /// `receipt` is the recovery receipt that came with the response.
    pub(crate) fn note_response(
        &self,
        request: &Request,
        outcome: &Outcome,
        receipt: Option<Text>,
    ) {
        if !self.is_before_disaster() {
            return self.journal.lock().note_new_response(request, outcome);
        }
        self.journal.lock().note_old_response(request, outcome, receipt);
        if let Outcome::Written(Written {
            receipt,
            answer: WriteAnswer::Recorded { serials: Some(serials), .. },
        }) = outcome
        {
            self.issues.lock().push((receipt.place.log_index, serials.clone()));
        }
    }

    /// Enters a payout in the provider's books, and returns its reference. A further payout for the
    /// same payment gets a numbered reference, so that the two differ.
    pub(crate) fn note_payout(
        &self,
        payment: &PaymentName,
        amount_idr: i64,
        reference: Text,
    ) -> Text {
        let payouts = &mut self.journal.lock().payouts;
        let earlier = payouts.iter().filter(|earlier| earlier.payment == *payment).count();
        let reference =
            if earlier == 0 { reference } else { format!("{reference}-{}", earlier + 1).into() };
        payouts.push(Payout { payment: payment.clone(), amount_idr, reference: reference.clone() });
        reference
    }

    /// Returns the successor if `series` is retired and its successor is open, and `series`
    /// otherwise.
    pub(crate) fn current_series(&self, series: SeriesCode) -> SeriesCode {
        self.successors.lock().get(&series).copied().unwrap_or(series)
    }

    /// Whether the request is a deliberate conflict about money, which must not be sent after a
    /// disaster. The ledger refuses a conflict only if it has the original request. If the restore
    /// lost the original, the ledger would rightly accept money that the provider never moved.
    pub(crate) fn forbids(&self, purpose: Purpose, request: &Request) -> bool {
        let moves_money =
            matches!(request, Request::RecordPayment { .. } | Request::SettleRefund { .. });
        purpose == Purpose::Conflict && moves_money && !self.is_before_disaster()
    }

    /// A serial number above all that the old cluster issued. The bound holds because a cluster
    /// allocates serials consecutively, and issues no more stamps than were ordered.
    pub fn proven_floor(&self, series: &Series) -> u64 {
        let ordered =
            series_code(&series.code).and_then(|code| self.ordered.lock().get(&code).copied());
        series.first_number + ordered.unwrap_or(0).min(series.capacity)
    }

    /// Takes an evenly spaced sample of the sales after the log index `kept_through`, and returns
    /// the first and the last serial of each.
    fn sample_lost_serials(&self, kept_through: u64) -> Vec<(SeriesCode, u64)> {
        let issues = self.issues.lock();
        let lost: Vec<&SerialsSeen> = issues
            .iter()
            .filter(|(index, _)| *index > kept_through)
            .map(|(_, seen)| seen)
            .collect();
        let stride = lost.len().div_ceil(limits::LOST_ISSUES_VERIFIED_MAX).max(1);
        let ends = |seen: &SerialsSeen| {
            [0, seen.quantity.saturating_sub(1)]
                .map(|at| (seen.series, seen.first_number + u64::from(at)))
        };
        lost.into_iter().step_by(stride).flat_map(ends).collect()
    }
}

/// Opens a series with the terms of a retired one. The first request has no floor, and must be
/// refused.
///
/// # Errors
/// The series is not open afterwards.
pub async fn open_successor(
    workload: &Workload,
    retired: &Series,
    code: &str,
    window: Span,
) -> anyhow::Result<()> {
    let (old, series) = series_code(&retired.code)
        .zip(series_code(code))
        .context("a series code must have three characters")?;
    let Series { first_number, capacity, .. } = *retired;
    let face_value_idr = i64::from(retired.face_value_idr);
    let payment_window_ms = i64::try_from(window.ms())?;
    let without_floor =
        Request::OpenSeries { series, first_number, capacity, face_value_idr, payment_window_ms };
    operator::send(workload, Purpose::Conflict, without_floor).await?;
    // The old cluster never had this series, so it is safe to sell from the first number.
    let floor = first_number;
    let open = Request::OpenSeriesWithFloor {
        series,
        first_number,
        capacity,
        face_value_idr,
        payment_window_ms,
        floor,
    };
    let outcome = operator::send(workload, Purpose::Traffic, open).await?;
    ensure!(
        matches!(outcome, Some(Outcome::Written(_))),
        "series {code} could not be opened: {outcome:?}"
    );
    if let Some(records) = &workload.records {
        records.successors.lock().insert(old, series);
    }
    Ok(())
}

/// Verifies a sample of the lost serials, and a genuine code of a series that the ledger lacks.
///
/// # Errors
/// The history can no longer be written.
pub async fn verify_lost_serials(
    workload: &Workload,
    kept_through: u64,
) -> Result<(), HistoryClosed> {
    let lost =
        workload.records.iter().flat_map(|records| records.sample_lost_serials(kept_through));
    for (series, number) in lost.chain([(UNKNOWN_SERIES, 1)]) {
        let code = workload.codes.code(series, number).into();
        let verify =
            Request::VerifySerial { code, consistency: Consistency::Linearizable, document: None };
        operator::send(workload, Purpose::Traffic, verify).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use stampede_chaos_scenario::Share;

    use super::*;

    #[test]
    fn floor_is_above_every_ordered_stamp_and_within_the_series() {
        let series = Series {
            code: "EM1".into(),
            first_number: 100,
            capacity: 10,
            face_value_idr: 1,
            share: Share::default(),
        };
        let records = ClientRecords::default();
        let floors =
            [(b"EM1", 3), (b"EM2", 5), (b"EM1", 4), (b"EM1", 4)].map(|(code, quantity)| {
                records.note_request(&Request::PlaceOrder {
                    order: [1; 16],
                    account: "a".into(),
                    series: *code,
                    quantity,
                });
                records.proven_floor(&series)
            });
        assert_eq!(floors, [103, 103, 107, 110]);
    }
}
