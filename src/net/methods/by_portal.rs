//! Counters of new orders and payments by portal and outcome, with a bounded number of labels.
//!
//! Clients cannot create label values. A portal gets one only if credentials name it or a quota was
//! set for it. A label value stays until the node stops, so one portal never displaces another.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use parking_lot::Mutex;
use stampede_base::metrics::publish::Page;
use stampede_domain::Refusal;
use stampede_domain::portal::PortalName;
use strum::IntoStaticStr;

use crate::crowd::Crowd;
use crate::errors::Reason;
use crate::limits;
use crate::subject::Subject;

/// The label value shared by all portals that do not have their own.
pub const OTHER: &str = "_other";
/// The label `reason` of a success.
pub const NO_REASON: &str = "none";
/// The label `gateway` of `RecordPayment`.
const API: &str = "api";

/// The refusals that one buyer can cause. A portal's bug or a wrong setting can cause them too.
const MISTAKES: [Reason; 7] = [
    Reason::AccountQuotaExceeded,
    Reason::OrderIdReused,
    Reason::InvalidField,
    Reason::SeriesUnknown,
    Reason::SeriesPaused,
    Reason::SeriesClosed,
    Reason::StockExhausted,
];

/// The steps of a purchase that are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    Order,
    Payment,
}

/// What became of an order or a payment, from the buyer's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Verdict {
    Accepted,
    Paid,
    Repeated,
    /// An authentic notification that reports no new payment.
    Ignored,
    RefundDue,
    Refused,
    BuyerMistake,
    /// A notification that is not authentic, with no sign of a real payment.
    Forged,
}

impl Verdict {
    fn name(self) -> &'static str {
        self.into()
    }
}

/// Counts by portal and by a key `K`.
#[derive(Debug, Clone)]
pub struct Table<K> {
    /// Always has [`PortalName::NONE`].
    labelled: BTreeSet<PortalName>,
    /// The portal `None` stands for [`OTHER`].
    counts: BTreeMap<(Option<PortalName>, K), u64>,
}

impl<K> Default for Table<K> {
    fn default() -> Self {
        Self { labelled: [PortalName::NONE].into(), counts: BTreeMap::new() }
    }
}

impl<K: Ord + Copy> Table<K> {
    /// Gives a portal its own label value, unless the limit is reached.
    pub fn label(&mut self, portal: PortalName) {
        // The comparison is `<=` because the entry `_none` does not count towards the limit.
        if self.labelled.len() <= limits::PORTAL_LABELS_MAX {
            self.labelled.insert(portal);
        }
    }

    /// Counts events. Returns the portal if it has its own label value.
    pub fn add(&mut self, portal: Option<PortalName>, key: K, count: u64) -> Option<PortalName> {
        let portal = portal.unwrap_or(PortalName::NONE);
        let label = self.labelled.contains(&portal).then_some(portal);
        *self.counts.entry((label, key)).or_default() += count;
        label.filter(|portal| *portal != PortalName::NONE)
    }

    /// Returns every value of the label `portal`.
    pub fn labels(&self) -> impl Iterator<Item = &str> {
        self.labelled.iter().map(PortalName::as_str).chain([OTHER])
    }

    pub fn rows(&self) -> impl Iterator<Item = (&str, K, u64)> {
        self.counts.iter().map(|((portal, key), count)| {
            (portal.as_ref().map_or(OTHER, PortalName::as_str), *key, *count)
        })
    }
}

/// The outcomes of the orders and payments on the client port.
#[derive(Debug, Default)]
pub struct PortalCounters {
    table: Mutex<Table<(Step, Verdict, &'static str)>>,
    /// The accounts that have made each of the [`MISTAKES`].
    mistaken: [Crowd; MISTAKES.len()],
    /// The orders or payments in each portal's latest batch that had any.
    batch_sizes: Mutex<BTreeMap<(Option<PortalName>, Step), u64>>,
}

impl PortalCounters {
    /// See [`Table::label`].
    pub fn label(&self, portal: PortalName) {
        self.table.lock().label(portal);
    }

    /// Returns the portals that have their own label value.
    pub fn labelled(&self) -> Vec<PortalName> {
        self.table.lock().labelled.iter().copied().collect()
    }

    /// Counts an order or a payment. `failure` is the reason of its error.
    pub fn count(&self, step: Step, subject: &Subject, failure: Option<&'static str>) {
        self.add(step, subject, failure, 1);
    }

    /// Remembers how many orders or payments a batch had, for [`Self::count_failed_batch`].
    pub fn note_batch(&self, step: Step, subject: &Subject, size: u64) {
        if size > 0 && !subject.is_drill {
            self.batch_sizes.lock().insert((subject.portal, step), size);
        }
    }

    /// Counts a batch that failed as a whole. Its commands are unknown, so it counts as many as its
    /// caller's latest batch had. One that may be a stranger's counts as one.
    pub(crate) fn count_failed_batch(&self, step: Step, subject: &Subject, reason: &'static str) {
        let is_authorised = subject.role.is_some() || reason == Reason::Overloaded.name();
        let latest = self.batch_sizes.lock().get(&(subject.portal, step)).copied();
        self.add(step, subject, Some(reason), latest.filter(|_| is_authorised).unwrap_or(1));
    }

    fn add(&self, step: Step, subject: &Subject, failure: Option<&'static str>, count: u64) {
        if subject.is_drill {
            return;
        }

        let (verdict, reason) = match (step, failure, subject.reason) {
            (Step::Order, Some(reason), _) if self.is_mistake(subject, reason) => {
                (Verdict::BuyerMistake, reason)
            }
            (_, Some(reason), _) => (Verdict::Refused, reason),
            (_, None, _) if subject.is_replayed => (Verdict::Repeated, NO_REASON),
            (Step::Order, None, _) => (Verdict::Accepted, NO_REASON),
            (Step::Payment, None, Some(reason)) => (Verdict::RefundDue, reason),
            (Step::Payment, None, None) => (Verdict::Paid, NO_REASON),
        };

        let mut table = self.table.lock();
        if let Some(portal) = subject.portal {
            table.label(portal);
        }
        table.add(subject.portal, (step, verdict, reason), count);
    }

    fn is_mistake(&self, subject: &Subject, reason: &str) -> bool {
        let Some(account) = subject.account else { return false };
        let mistake = MISTAKES.iter().position(|mistake| mistake.name() == reason);
        mistake.is_some_and(|index| !self.mistaken[index].is_widespread(account, Instant::now()))
    }

    pub fn publish(&self, page: &mut Page) {
        let table = self.table.lock().clone();
        let rows_of = |wanted| {
            let rows = table.rows().filter(move |(_, (step, ..), _)| *step == wanted);
            rows.map(|(portal, (_, verdict, reason), count)| ((portal, verdict, reason), count))
        };

        let zeros = table.labels().map(|portal| ((portal, Verdict::Accepted, NO_REASON), 0));
        let orders = sum(zeros.chain(rows_of(Step::Order)));
        page.counters(
            "stampede_order_outcomes_total",
            "New orders offered to this node, by outcome and reason",
            orders.iter().map(|((portal, verdict, reason), count)| {
                ([("portal", *portal), ("outcome", verdict.name()), ("reason", *reason)], *count)
            }),
        );
        publish_totals(page, &orders);

        let zero = ((PortalName::NONE.as_str(), Verdict::Paid, NO_REASON), 0);
        let payments = rows_of(Step::Payment).chain([zero]);
        publish_payments(page, payments.map(|(labels, count)| ((API, labels), count)));
    }
}

/// A portal's label, a verdict and a reason.
type Labels<'a> = (&'a str, Verdict, &'static str);

/// Publishes the payments of some gateways. Rows with the same labels are added up.
pub fn publish_payments<'a>(
    page: &mut Page,
    rows: impl Iterator<Item = ((&'static str, Labels<'a>), u64)>,
) {
    page.counters(
        "stampede_payment_outcomes_total",
        "Payment notifications, polled payments, and RecordPayment commands as the gateway `api`, \
         by outcome and reason",
        sum(rows).into_iter().map(|((gateway, (portal, verdict, reason)), count)| {
            let outcome = ("outcome", verdict.name());
            ([("gateway", gateway), ("portal", portal), outcome, ("reason", reason)], count)
        }),
    );
}

fn sum<K: Ord>(rows: impl Iterator<Item = (K, u64)>) -> BTreeMap<K, u64> {
    let mut sums = BTreeMap::new();
    for (key, count) in rows {
        *sums.entry(key).or_default() += count;
    }
    sums
}

/// Publishes the sums of `orders` that have metrics of their own.
fn publish_totals(page: &mut Page, orders: &BTreeMap<Labels<'_>, u64>) {
    let totals = |includes: &dyn Fn(&str) -> bool| {
        sum(orders.iter().map(|((portal, _, reason), count)| {
            ([("portal", *portal)], if includes(reason) { *count } else { 0 })
        }))
    };

    page.counters(
        "stampede_portal_orders_admitted_total",
        "New orders that reached the ledger, in calls, batches and streams",
        totals(&is_decided_by_ledger),
    );
    page.counters(
        "stampede_portal_orders_shed_total",
        "New orders shed because of overload; a batch that is shed unread counts as many as its \
         portal's latest batch had",
        totals(&|reason| reason == Reason::Overloaded.name()),
    );

    let limits =
        [("portal", Reason::PortalQuotaExceeded), ("account", Reason::AccountQuotaExceeded)];
    let refusals = limits.into_iter().flat_map(|(limit, exceeded)| {
        let refused = totals(&|reason| reason == exceeded.name());
        refused.into_iter().map(move |([portal], count)| ([portal, ("limit", limit)], count))
    });
    page.counters(
        "stampede_portal_quota_refusals_total",
        "New orders that a quota refused, by its limit",
        refusals,
    );
}

/// `NOT_PERMITTED` is also a refusal of the ledger, but the node checks a caller's rights first.
fn is_decided_by_ledger(reason: &str) -> bool {
    let refusal = Refusal::of_reason(reason, "");
    reason == NO_REASON || refusal.is_some_and(|refusal| refusal != Refusal::NotPermitted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_portals_are_counted_together_and_displace_nobody() {
        let counters = PortalCounters::default();
        let shed = |portal| {
            let subject = Subject { portal, ..Subject::default() };
            counters.count(Step::Order, &subject, Some(Reason::Overloaded.name()));
        };
        let portal = |number: usize| PortalName::new(&format!("p{number}")).unwrap();
        (0..limits::PORTAL_LABELS_MAX + 5).chain([0]).for_each(|number| shed(Some(portal(number))));
        shed(None);

        assert_eq!(counters.labelled().len(), limits::PORTAL_LABELS_MAX + 1);
        let page = Page::render(|page| counters.publish(page));
        for (portal, shed) in [("p0", 2), ("_none", 1), (OTHER, 5)] {
            let line = format!("shed_total{{portal=\"{portal}\"}} {shed}\n");
            assert!(page.contains(&line), "{page}");
        }
    }
}
