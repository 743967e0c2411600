//! Metrics of the replicated ledger, equal on all nodes at the same log index.

use stampede_admin::recovery::unexplained_gaps;
use stampede_base::metrics::publish::{Page, as_f64};
use stampede_domain::SeriesState;
use stampede_domain::recovery::Recovery;
use stampede_refunds::ledger_metrics::publish_due;
use strum::IntoEnumIterator;

use super::LedgerStats;

pub(super) fn publish(page: &mut Page, stats: &LedgerStats) {
    let totals = &stats.totals;
    let payments = &stats.totals.payments;
    page.gauges(
        "stampede_orders",
        "Orders by state",
        [
            ([("state", "awaiting_payment")], totals.orders_awaiting_payment),
            ([("state", "issued")], totals.orders_issued),
            ([("state", "cancelled")], totals.orders_cancelled),
            ([("state", "expired")], totals.orders_expired),
            ([("state", "voided")], totals.orders_voided),
        ],
    );
    page.counters(
        "stampede_payments_total",
        "Payments recorded, by outcome",
        [
            ([("outcome", "applied")], payments.applied),
            ([("outcome", "refund_due_order_unknown")], payments.order_unknown),
            ([("outcome", "refund_due_order_cancelled")], payments.order_cancelled),
            ([("outcome", "refund_due_order_voided")], payments.order_voided),
            ([("outcome", "refund_due_already_paid")], payments.already_paid),
            ([("outcome", "refund_due_wrong_amount")], payments.wrong_amount),
            ([("outcome", "refund_due_no_stock")], payments.no_stock),
        ],
    );
    publish_money(page, stats);
    page.gauge(
        "stampede_paid_not_issued_orders",
        "Paid orders without stamps: applied payments minus issued and voided orders; 0 by design",
        totals.paid_not_issued(),
    );
    page.gauge(
        "stampede_ledger_time_seconds",
        "The ledger's clock, Unix time",
        as_f64(totals.ledger_time.0) / 1e3,
    );
    page.counter("stampede_documents_stamped_total", "Stamps put on documents", totals.stampings);
    publish_recovery(page, stats);
    publish_series(page, stats);
}

fn publish_recovery(page: &mut Page, stats: &LedgerStats) {
    let Recovery { open, terms, counts, .. } = &stats.totals.recovery;
    page.gauge(
        "stampede_recovery_open",
        "1 from a restore until `recover finish`; refunds are held",
        open.is_some(),
    );
    page.gauge(
        "stampede_traffic_held",
        "1 from a restore with --hold until `recover resume`",
        terms.holds_traffic,
    );
    page.gauge(
        "stampede_rehearsal",
        "1 if the cluster is the rehearsal of a restore",
        terms.is_rehearsal,
    );
    page.gauge(
        "stampede_restore_certain_loss_idr",
        "Value of the stampings that receipts put back when their order had no unused stamp left",
        counts.surplus_value.as_idr(),
    );
    let (gap_serials, gap_value) = unexplained_gaps(&stats.series);
    page.gauge(
        "stampede_restore_gap_serials",
        "Serials that restores skipped, and that no receipt accounts for",
        gap_serials,
    );
    page.gauges(
        "stampede_restore_possible_loss_idr",
        "Face value of unconfirmed stamps, which is money at risk, and of gaps, which is stock",
        [
            ([("cause", "unconfirmed_stamps")], counts.unconfirmed_value.as_idr()),
            ([("cause", "gaps")], gap_value.as_idr()),
        ],
    );
}

fn publish_money(page: &mut Page, stats: &LedgerStats) {
    let totals = &stats.totals;
    publish_due(page, totals, &stats.refunds_due, stats.oldest_refund_due_at);
    page.gauge("stampede_held_idr", "Money retained from voided orders", totals.held.as_idr());
    page.gauge(
        "stampede_received_idr",
        "Money received: issued value, fees, held, refunds due, refunded and reversed together, \
         less lost",
        totals.received.as_idr(),
    );
    page.gauge(
        "stampede_fees_idr",
        "Fees that buyers paid on top of the price and did not get back",
        totals.fees.as_idr(),
    );
    page.gauge(
        "stampede_reversed_idr",
        "Money that went back at a gateway without having been owed",
        totals.reversed.as_idr(),
    );
    page.gauge(
        "stampede_lost_idr",
        "Value of valid stamps whose money is gone, and money returned twice",
        totals.lost.as_idr(),
    );
    page.counter(
        "stampede_reversals_total",
        "Refunds and chargebacks at a gateway that were recorded, including those undone since",
        totals.reversals,
    );
    page.counter(
        "stampede_corrections_total",
        "Wrong payments and settlements that were corrected",
        totals.corrections,
    );
    page.gauge(
        "stampede_issued_value_idr",
        "Value of the issued stamps",
        totals.issued_value().as_idr(),
    );
}

fn publish_series(page: &mut Page, stats: &LedgerStats) {
    let all = || stats.series.iter().map(|series| ([("series", series.code.as_str())], series));
    let states = stats.series.iter().flat_map(|series| {
        SeriesState::iter().map(move |state| {
            let labels = [("series", series.code.as_str()), ("state", state.name())];
            (labels, series.state() == state)
        })
    });
    page.gauges(
        "stampede_series_state",
        "1 for the state of the series: on_sale, paused or closed",
        states,
    );
    page.counters(
        "stampede_serials_issued_total",
        "Stamps issued, including those voided since",
        all().map(|(labels, series)| (labels, series.given_out())),
    );
    page.counters(
        "stampede_serials_voided_total",
        "Stamps issued and later voided",
        all().map(|(labels, series)| (labels, series.voided)),
    );
    page.gauges(
        "stampede_stock_capacity_serials",
        "Total stamps of the series",
        all().map(|(labels, series)| (labels, series.capacity)),
    );
    page.gauges(
        "stampede_stock_free_serials",
        "Stamps that are neither sold nor reserved; 0 once the series is closed",
        all().map(|(labels, series)| (labels, series.free())),
    );
    page.gauges(
        "stampede_stock_reserved_serials",
        "Stamps reserved for orders that await payment",
        all().map(|(labels, series)| (labels, series.reserved)),
    );
}
