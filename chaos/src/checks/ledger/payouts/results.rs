//! The figures of a run's refunds, for the summary, `verdict.json` and the report.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_util::stats::{MS, Spread, float, grouped};

use super::Observed;
use super::books::Transfer;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RefundResults {
    /// The number of refunds that the nodes must pay. `paid` counts how many of them the provider's
    /// books show as paid.
    pub due: u64,
    pub paid: u64,
    pub(crate) paid_idr: i64,
    /// The time from the start of the warm-up until the provider paid the last refund. `None`
    /// unless all refunds are paid.
    pub(crate) last_paid_ms: Option<u64>,
    /// The time from when a refund fell due until the provider paid it.
    pub(crate) due_to_paid_ms: Option<Spread>,
    /// The number of each kind of refund and mishap.
    pub counts: BTreeMap<String, u64>,
}

impl RefundResults {
    /// `epoch_ms` is the Unix time at which the run's clock started.
    pub(super) fn from_observed(seen: &Observed, warm_up_ns: Option<u64>, epoch_ms: u64) -> Self {
        let mut counts = seen.books.mishaps.clone();
        let mut waits_ms = Vec::new();
        let mut due = 0;
        let mut paid_idr = 0;
        let mut last_ns = None;
        for (payment, recorded) in seen.ledger.iter().filter(|(_, recorded)| recorded.is_automatic)
        {
            if seen.is_left_to_clerk(payment, recorded) {
                *counts.entry("left_to_clerk".to_owned()).or_default() += 1;
                continue;
            }
            due += 1;
            let paid =
                || seen.books.transfers_of(payment).iter().filter(|transfer| transfer.is_paid());
            let sum_idr: i64 = paid().map(|transfer| transfer.amount_idr).sum();
            let Some(transfer) = paid().next_back().filter(|_| sum_idr >= recorded.owed_idr) else {
                continue;
            };
            paid_idr += sum_idr;
            last_ns = last_ns.max(transfer.paid_ns);
            let paid_at_ms = epoch_ms + transfer.paid_ns.unwrap_or(0) / MS;
            let due_at_ms: u64 = recorded.due_at_ms.try_into().unwrap_or(0);
            waits_ms.push(float(paid_at_ms.saturating_sub(due_at_ms)));
            kinds(seen, transfer).for_each(|kind| *counts.entry(kind.to_owned()).or_default() += 1);
        }
        counts.insert("due".to_owned(), due);
        let paid = waits_ms.len() as u64;
        let last_paid_ms = last_ns
            .zip(warm_up_ns)
            .map(|(last_ns, from_ns)| last_ns.saturating_sub(from_ns).div_ceil(MS));
        let last_paid_ms = last_paid_ms.filter(|_| paid == due);
        Self { due, paid, paid_idr, last_paid_ms, due_to_paid_ms: Spread::of(waits_ms), counts }
    }
}

/// The names of the counts that this paid transfer increments.
fn kinds<'a>(seen: &Observed, transfer: &'a Transfer) -> impl Iterator<Item = &'a str> {
    let channel = if transfer.is_link { "link" } else { transfer.payment.gateway.as_str() };
    let is_whole = seen.books.charged.get(&transfer.payment) == Some(&transfer.amount_idr);
    // The restored cluster got no notification of the transfer, so the leader had to look it up at
    // the provider.
    let is_looked_up = !transfer.is_link
        && seen.began_in_lost_history(transfer)
        && transfer.notified_ns < Some(seen.unexported_ns.end);
    [channel, if is_whole { "whole" } else { "partial" }]
        .into_iter()
        .chain(is_looked_up.then_some("lost_and_looked_up"))
}

impl fmt::Display for RefundResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} paid", grouped(self.paid), grouped(self.due))?;
        self.due_to_paid_ms
            .map_or(Ok(()), |waits| write!(f, "; from due to paid: {}", waits.durations()))
    }
}
