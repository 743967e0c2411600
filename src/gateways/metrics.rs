//! Metrics of the webhook notifications from payment gateways.

use parking_lot::Mutex;
use stampede_base::metrics::Counter;
use stampede_base::metrics::publish::Page;
use stampede_domain::portal::PortalName;
use stampede_net::methods::by_portal::{NO_REASON, Table, Verdict, publish_payments};
use strum::IntoEnumIterator;

use crate::report::Suspects;
use crate::{OTHER_GATEWAY, Outcome, Source};

/// The labels of a notification, apart from its portal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Row {
    /// A request to an unknown path has [`OTHER_GATEWAY`].
    pub(crate) gateway: &'static str,
    /// A payment that a poll found is no notification, and has none.
    pub(crate) outcome: Option<Outcome>,
    pub(crate) verdict: Verdict,
    pub(crate) reason: Option<&'static str>,
}

/// Webhook counters since the node started.
#[derive(Debug, Default)]
pub struct WebhookMetrics {
    notices: Mutex<Table<Row>>,
    pub(crate) suspects: Suspects,
    /// Authentic notifications that were shed because too many were in flight.
    pub turned_away: Counter,
    /// Idle or slow connections that were closed because the port was full.
    pub made_room: Counter,
    /// Polls of unpaid orders, counted by Midtrans' answer.
    pub polled_paid: Counter,
    pub polled_unpaid: Counter,
    /// Polls that got no answer, or whose payment could not be recorded.
    pub polls_failed: Counter,
}

impl WebhookMetrics {
    /// Gives portals their own label values. A notification cannot do that, because without roles
    /// an order's portal is any prefix of an account id.
    pub fn label(&self, portals: Vec<PortalName>) {
        let mut notices = self.notices.lock();
        portals.into_iter().for_each(|portal| notices.label(portal));
    }

    /// See [`Table::add`].
    pub(crate) fn add(&self, portal: Option<PortalName>, row: Row) -> Option<PortalName> {
        self.notices.lock().add(portal, row, 1)
    }

    #[must_use]
    pub fn of(&self, source: Source, outcome: Outcome) -> u64 {
        total(&self.notices.lock(), source.name(), outcome)
    }
}

fn total(table: &Table<Row>, gateway: &str, outcome: Outcome) -> u64 {
    let rows =
        table.rows().filter(|(_, row, _)| row.gateway == gateway && row.outcome == Some(outcome));
    rows.map(|(_, _, count)| count).sum()
}

pub fn publish(page: &mut Page, notices: &WebhookMetrics) {
    let table = notices.notices.lock().clone();
    let zeros = table.labels().flat_map(|portal| {
        Source::ALL.map(|source| ((source.name(), (portal, Verdict::Paid, NO_REASON)), 0))
    });
    let payments = table.rows().map(|(portal, row, count)| {
        ((row.gateway, (portal, row.verdict, row.reason.unwrap_or(NO_REASON))), count)
    });
    publish_payments(page, zeros.chain(payments));

    let known = Source::ALL
        .into_iter()
        .flat_map(|it| Outcome::iter().map(move |outcome| (it.name(), outcome)));
    let all = known.chain([(OTHER_GATEWAY, Outcome::NotConfigured)]).map(|(gateway, outcome)| {
        ([("gateway", gateway), ("outcome", outcome.name())], total(&table, gateway, outcome))
    });
    page.counters(
        "stampede_webhook_notices_total",
        "Webhook notifications from payment gateways, by outcome",
        all,
    );
    let polls = [
        ("paid", &notices.polled_paid),
        ("unpaid", &notices.polled_unpaid),
        ("failed", &notices.polls_failed),
    ];
    page.counters(
        "stampede_midtrans_polls_total",
        "Status requests to Midtrans about unpaid orders, by result",
        polls.map(|(result, count)| ([("result", result)], count.get())),
    );
    page.counter(
        "stampede_webhook_turned_away_total",
        "Webhook notifications shed at the concurrency limit; the gateway is asked to retry",
        notices.turned_away.get(),
    );
    page.counter(
        "stampede_webhook_made_room_total",
        "Webhook connections evicted at the connection limit before they had sent a whole request",
        notices.made_room.get(),
    );
}
