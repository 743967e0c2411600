//! Metrics of the refunds in the ledger: the sums due, the policy, the speed of payouts, and what
//! the survey has found.

use stampede_base::metrics::publish::{Page, as_f64};
use stampede_domain::limits::REFUND_WAIT_BOUNDS_MS;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::{Payer, RefundState};
use stampede_domain::{LedgerTime, Totals};
use stampede_storage::{DueTotal, RefundsDue};
use strum::IntoEnumIterator;

use crate::survey::RefundSurvey;

const MS_PER_SECOND: f64 = 1e3;

/// Publishes the metrics of payouts, the policy and the survey. Ages are measured against `clock`,
/// because ledger time does not advance while nothing is written.
pub fn publish(page: &mut Page, totals: &Totals, survey: &RefundSurvey, clock: LedgerTime) {
    let now = clock.max(totals.ledger_time);
    let waits = &totals.payouts.waits;
    page.histogram_of(
        "stampede_refund_due_to_paid_seconds",
        "Time from when a refund fell due until it was paid, by any payer; counted from feature \
         level 2",
        REFUND_WAIT_BOUNDS_MS.into_iter().chain([u64::MAX]).zip(waits.counts),
        waits.sum_ms,
        MS_PER_SECOND,
    );
    page.counter(
        "stampede_refunds_reopened_total",
        "Paid refunds that fell due again, because a payout bounced or a reversal was undone",
        totals.payouts.reopened,
    );
    publish_policy(page, totals, now);
    publish_sums(page, survey);
    publish_times(page, survey, now);
}

fn publish_policy(page: &mut Page, totals: &Totals, now: LedgerTime) {
    let policy = &totals.payouts.policy;
    let modes = [("midtrans", policy.midtrans), ("xendit", policy.xendit)].into_iter().flat_map(
        |(gateway, is_on)| {
            [
                ("off", !is_on),
                ("dry_run", is_on && policy.is_dry_run),
                ("on", is_on && !policy.is_dry_run),
            ]
            .map(|(mode, is_in_force)| ([("gateway", gateway), ("mode", mode)], is_in_force))
        },
    );
    page.gauges(
        "stampede_refund_policy",
        "Mode of automatic refunds at a gateway: 1 for the one in force",
        modes,
    );
    page.gauge(
        "stampede_refund_daily_cap_idr",
        "Maximum amount that automatic refunds may pay in a day",
        policy.daily_cap.as_idr(),
    );
    page.gauge(
        "stampede_refund_spent_today_idr",
        "Sum of the attempts since midnight in Jakarta that have not failed",
        totals.payouts.spent_on(now).as_idr(),
    );
}

fn publish_sums(page: &mut Page, survey: &RefundSurvey) {
    let amount = |due: DueTotal| u64::try_from(due.amount_idr).unwrap_or(u64::MAX);
    let states = RefundState::iter().filter(|state| *state != RefundState::Paid);
    let by_status = states.flat_map(|state| Payer::iter().map(move |payer| (state, payer))).map(
        |status @ (state, payer)| {
            (
                [("state", state.name()), ("payer", payer.name())],
                survey.by_status.get(&status).copied().unwrap_or_default(),
            )
        },
    );
    page.gauges(
        "stampede_refunds_unpaid",
        "Survey: refunds that are not paid, by state and by who takes the next step",
        by_status.clone().map(|(labels, due)| (labels, due.refunds)),
    );
    page.gauges(
        "stampede_refunds_unpaid_amount_idr",
        "Survey: amount of the refunds that are not paid",
        by_status.map(|(labels, due)| (labels, amount(due))),
    );
    let by_obstacle = Obstacle::ALL.iter().map(|obstacle| {
        (
            [("obstacle", obstacle.name())],
            survey.by_obstacle.get(obstacle).copied().unwrap_or_default(),
        )
    });
    page.gauges(
        "stampede_refunds_blocked",
        "Survey: refunds that are not being paid automatically, by the obstacle that `stampede \
         refund list` shows",
        by_obstacle.clone().map(|(labels, due)| (labels, due.refunds)),
    );
    page.gauges(
        "stampede_refunds_blocked_amount_idr",
        "Survey: amount of the refunds with an obstacle",
        by_obstacle.map(|(labels, due)| (labels, amount(due))),
    );
}

fn publish_times(page: &mut Page, survey: &RefundSurvey, now: LedgerTime) {
    let seconds =
        |from: LedgerTime, to: LedgerTime| as_f64(to.0.saturating_sub(from.0)) / MS_PER_SECOND;
    let age = |since: Option<&LedgerTime>| since.map_or(0.0, |since| seconds(*since, now));
    page.gauges(
        "stampede_oldest_refund_waiting_age_seconds",
        "Survey: age of the oldest refund due that no gateway has accepted and no clerk has \
         parked; 0 if there is none",
        Payer::iter()
            .map(|payer| ([("payer", payer.name())], age(survey.waiting_since.get(&payer)))),
    );
    page.gauges(
        "stampede_oldest_refund_attempt_age_seconds",
        "Survey: age of the oldest open attempt, before and after the gateway has accepted it; 0 \
         if there is none",
        [("sent", false), ("accepted", true)].map(|(stage, is_accepted)| {
            ([("stage", stage)], age(survey.open_since.get(&is_accepted)))
        }),
    );
    let left = |method| survey.window_ends.get(&method).map_or(f64::NAN, |end| seconds(now, *end));
    page.gauges(
        "stampede_refund_window_left_seconds",
        "Survey: time until the first refund due of a method can no longer be paid by the \
         gateway's API; NaN if none can",
        PaymentMethod::iter().map(|method| ([("method", method.name())], left(method))),
    );
}

pub fn publish_due(
    page: &mut Page,
    totals: &Totals,
    refunds_due: &RefundsDue,
    oldest_due_at: Option<LedgerTime>,
) {
    let due = || refunds_due.by_reason().map(|(reason, due)| ([("reason", reason.name())], due));
    page.gauges(
        "stampede_refunds_due_orders",
        "Payments with a refund due, by reason",
        due().map(|(labels, due)| (labels, due.refunds)),
    );
    page.gauges(
        "stampede_refunds_due_amount_idr",
        "Amount of the refunds due, by reason",
        due().map(|(labels, due)| (labels, u64::try_from(due.amount_idr).unwrap_or(u64::MAX))),
    );
    let oldest = oldest_due_at.map_or(0, |due_at| totals.ledger_time.0.saturating_sub(due_at.0));
    page.gauge(
        "stampede_oldest_refund_due_age_seconds",
        "Age of the oldest refund due, in ledger time; 0 if none is due",
        as_f64(oldest) / 1e3,
    );
    page.counter(
        "stampede_refunds_settled_total",
        "Refunds that were paid out, including those that fell due again",
        totals.refunds_settled,
    );
    page.gauge(
        "stampede_refunded_idr",
        "Money refunded, less what has come back",
        totals.refunded.as_idr(),
    );
}

/// Publishes when the last survey ended. Unlike the other metrics here, it differs between nodes.
pub fn publish_survey_time(page: &mut Page, survey: &RefundSurvey) {
    page.gauge(
        "stampede_refund_survey_timestamp_seconds",
        "Unix time at which this node last finished a survey of the refunds due; 0 if it has not",
        as_f64(survey.at_ms) / MS_PER_SECOND,
    );
}
