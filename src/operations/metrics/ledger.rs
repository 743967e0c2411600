//! Metrics of the replicated ledger, equal on all nodes at the same log index.

use std::fmt;

use stampede_admin::recovery::unexplained_gaps;
use stampede_domain::recovery::Recovery;

use super::LedgerStats;
use super::page::Page;

pub(super) fn encode(page: &mut Page<'_>, stats: &LedgerStats) -> fmt::Result {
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
    )?;
    page.counters(
        "stampede_payments",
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
    )?;
    encode_money(page, stats)?;
    page.gauge(
        "stampede_paid_not_issued_orders",
        "Paid orders without stamps: applied payments minus issued and voided orders; 0 by design",
        totals.paid_not_issued(),
    )?;
    page.gauge(
        "stampede_ledger_time_seconds",
        "The ledger's clock, Unix time",
        super::page::as_f64(totals.ledger_time.0) / 1e3,
    )?;
    page.counter("stampede_documents_stamped", "Stamps put on documents", totals.stampings)?;
    encode_recovery(page, stats)?;
    encode_series(page, stats)
}

fn encode_recovery(page: &mut Page<'_>, stats: &LedgerStats) -> fmt::Result {
    let Recovery { open, terms, counts, .. } = &stats.totals.recovery;
    page.gauge(
        "stampede_recovery_open",
        "1 from a restore until `recover finish`; refunds are held",
        u64::from(open.is_some()),
    )?;
    page.gauge(
        "stampede_traffic_held",
        "1 from a restore with --hold until `recover resume`",
        u64::from(terms.holds_traffic),
    )?;
    page.gauge(
        "stampede_rehearsal",
        "1 if the cluster is the rehearsal of a restore",
        u64::from(terms.is_rehearsal),
    )?;
    page.gauge(
        "stampede_restore_certain_loss_idr",
        "Value of the stampings that receipts put back when their order had no unused stamp left",
        counts.surplus_value.as_idr(),
    )?;
    page.gauges(
        "stampede_restore_possible_loss_idr",
        "Upper bound of the value of stamps that a lost history may have used or sold, by cause",
        [
            ([("cause", "unconfirmed_stamps")], counts.unconfirmed_value.as_idr()),
            ([("cause", "gaps")], unexplained_gaps(&stats.series).1.as_idr()),
        ],
    )
}

fn encode_money(page: &mut Page<'_>, stats: &LedgerStats) -> fmt::Result {
    let totals = &stats.totals;
    let due =
        || stats.refunds_due.by_reason().map(|(reason, due)| ([("reason", reason.name())], due));
    page.gauges(
        "stampede_refunds_due_orders",
        "Payments with a refund due, by reason",
        due().map(|(labels, due)| (labels, due.refunds)),
    )?;
    page.gauges(
        "stampede_refunds_due_amount_idr",
        "Amount of the refunds due, by reason",
        due().map(|(labels, due)| (labels, u64::try_from(due.amount_idr).unwrap_or(u64::MAX))),
    )?;
    let oldest = stats
        .oldest_refund_due_at
        .map_or(0, |due_at| totals.ledger_time.0.saturating_sub(due_at.0));
    page.gauge(
        "stampede_oldest_refund_due_age_seconds",
        "Age of the oldest refund due, in ledger time; 0 if none is due",
        super::page::as_f64(oldest) / 1e3,
    )?;
    page.counter(
        "stampede_refunds_settled",
        "Refunds that were paid out, including those that fell due again",
        totals.refunds_settled,
    )?;
    page.gauge(
        "stampede_refunded_idr",
        "Money refunded, less what has come back",
        totals.refunded.as_idr(),
    )?;
    page.gauge("stampede_held_idr", "Money retained from voided orders", totals.held.as_idr())?;
    page.gauge(
        "stampede_received_idr",
        "Money received: issued value, fees, held, refunds due, refunded and reversed together, \
         less lost",
        totals.received.as_idr(),
    )?;
    page.gauge(
        "stampede_fees_idr",
        "Fees that buyers paid on top of the price and did not get back",
        totals.fees.as_idr(),
    )?;
    page.gauge(
        "stampede_reversed_idr",
        "Money that went back at a gateway without having been owed",
        totals.reversed.as_idr(),
    )?;
    page.gauge(
        "stampede_lost_idr",
        "Value of valid stamps whose money is gone, and money returned twice",
        totals.lost.as_idr(),
    )?;
    page.counter(
        "stampede_reversals",
        "Refunds and chargebacks at a gateway that were recorded, including those undone since",
        totals.reversals,
    )?;
    page.counter(
        "stampede_corrections",
        "Wrong payments and settlements that were corrected",
        totals.corrections,
    )?;
    page.gauge(
        "stampede_issued_value_idr",
        "Value of the issued stamps",
        totals.issued_value().as_idr(),
    )
}

fn encode_series(page: &mut Page<'_>, stats: &LedgerStats) -> fmt::Result {
    let all = || stats.series.iter().map(|series| ([("series", series.code.as_str())], series));
    page.counters(
        "stampede_serials_issued",
        "Stamps issued, including those voided since",
        all().map(|(labels, series)| (labels, series.given_out())),
    )?;
    page.counters(
        "stampede_serials_voided",
        "Stamps issued and later voided",
        all().map(|(labels, series)| (labels, series.voided)),
    )?;
    page.gauges(
        "stampede_stock_capacity_serials",
        "Total stamps of the series",
        all().map(|(labels, series)| (labels, series.capacity)),
    )?;
    page.gauges(
        "stampede_stock_free_serials",
        "Stamps that can be ordered",
        all().map(|(labels, series)| (labels, series.free())),
    )?;
    page.gauges(
        "stampede_stock_reserved_serials",
        "Stamps reserved for orders that await payment",
        all().map(|(labels, series)| (labels, series.reserved)),
    )
}
