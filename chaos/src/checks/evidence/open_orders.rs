//! Orders that a restore kept without their payment, and that got their stamps afterwards.

use stampede_chaos_history::{
    Announcement, OrderId, Outcome, Request, WriteAnswer, Written, series_text,
};
use stampede_chaos_util::hash::Set;

#[derive(Debug, Default)]
pub(crate) struct OpenOrders {
    /// Orders whose placing was acknowledged and kept.
    kept: Set<OrderId>,
    /// The number of kept orders that were issued serials above their series' gap.
    pub(crate) paid: u64,
}

impl OpenOrders {
    /// Records one response. Call it for the responses of both clusters, in the order of the
    /// history.
    pub(super) fn note(&mut self, announced: &Announcement, request: &Request, outcome: &Outcome) {
        let Outcome::Written(Written { receipt, answer }) = outcome else { return };
        match (request, answer) {
            (Request::PlaceOrder { order, .. }, _)
                if receipt.place.log_index <= announced.kept_through =>
            {
                self.kept.insert(*order);
            }
            (
                Request::RecordPayment { order, .. },
                WriteAnswer::Recorded { serials: Some(serials), .. },
            ) => {
                let is_above_gap = announced
                    .gaps_of(&series_text(serials.series))
                    .any(|gap| gap.end <= serials.first_number);
                self.paid += u64::from(is_above_gap && self.kept.remove(order));
            }
            _ => {}
        }
    }
}
