//! Metrics of the payout of refunds: its policy, its speed, what the survey of the refunds due has
//! found, and this node's calls to the gateways.

use std::fmt;

use stampede_domain::limits::REFUND_WAIT_BOUNDS_MS;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::status::{Payer, RefundState};
use stampede_domain::{LedgerTime, Totals};
use stampede_gateways::Source;
use stampede_refunds::survey::RefundSurvey;
use stampede_refunds::{AttemptResult, RefundMetrics, RequestResult};
use stampede_storage::DueTotal;

use super::page::{Page, as_f64};

const MS_PER_SECOND: f64 = 1e3;

/// Ages use `clock`, because the ledger's own stalls while nothing is written.
pub(super) fn encode(
    page: &mut Page<'_>,
    totals: &Totals,
    survey: &RefundSurvey,
    clock: LedgerTime,
) -> fmt::Result {
    let now = clock.max(totals.ledger_time);
    let waits = &totals.payouts.waits;
    page.histogram_of(
        "stampede_refund_due_to_paid_seconds",
        "Time from when a refund fell due until it was paid, by any payer; counted from feature \
         level 2",
        REFUND_WAIT_BOUNDS_MS.into_iter().chain([u64::MAX]).zip(waits.counts),
        waits.sum_ms,
        MS_PER_SECOND,
    )?;
    page.counter(
        "stampede_refunds_reopened",
        "Paid refunds that fell due again, because a payout bounced or a reversal was undone",
        totals.payouts.reopened,
    )?;
    encode_policy(page, totals, now)?;
    encode_sums(page, survey)?;
    encode_times(page, survey, now)
}

fn encode_policy(page: &mut Page<'_>, totals: &Totals, now: LedgerTime) -> fmt::Result {
    let policy = &totals.payouts.policy;
    let modes = [("midtrans", policy.midtrans), ("xendit", policy.xendit)].into_iter().flat_map(
        |(gateway, is_on)| {
            [
                ("off", !is_on),
                ("dry_run", is_on && policy.is_dry_run),
                ("on", is_on && !policy.is_dry_run),
            ]
            .map(|(mode, is_in_force)| {
                ([("gateway", gateway), ("mode", mode)], u64::from(is_in_force))
            })
        },
    );
    page.gauges(
        "stampede_refund_policy",
        "Mode of automatic refunds at a gateway: 1 for the one in force",
        modes,
    )?;
    page.gauge(
        "stampede_refund_daily_cap_idr",
        "Most that automatic refunds may pay in a day",
        policy.daily_cap.as_idr(),
    )?;
    page.gauge(
        "stampede_refund_spent_today_idr",
        "Sum of the attempts since midnight in Jakarta that have not failed",
        totals.payouts.spent_on(now).as_idr(),
    )
}

fn encode_sums(page: &mut Page<'_>, survey: &RefundSurvey) -> fmt::Result {
    let amount = |due: DueTotal| u64::try_from(due.amount_idr).unwrap_or(u64::MAX);
    let states = RefundState::ALL.into_iter().filter(|state| *state != RefundState::Paid);
    let by_status = states.flat_map(|state| Payer::ALL.map(|payer| (state, payer))).map(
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
    )?;
    page.gauges(
        "stampede_refunds_unpaid_amount_idr",
        "Survey: amount of the refunds that are not paid",
        by_status.map(|(labels, due)| (labels, amount(due))),
    )?;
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
    )?;
    page.gauges(
        "stampede_refunds_blocked_amount_idr",
        "Survey: amount of the refunds with an obstacle",
        by_obstacle.map(|(labels, due)| (labels, amount(due))),
    )
}

fn encode_times(page: &mut Page<'_>, survey: &RefundSurvey, now: LedgerTime) -> fmt::Result {
    let seconds =
        |from: LedgerTime, to: LedgerTime| as_f64(to.0.saturating_sub(from.0)) / MS_PER_SECOND;
    let age = |since: Option<&LedgerTime>| since.map_or(0.0, |since| seconds(*since, now));
    page.gauges(
        "stampede_oldest_refund_waiting_age_seconds",
        "Survey: age of the oldest refund due that no gateway has accepted; 0 if there is none",
        Payer::ALL.map(|payer| ([("payer", payer.name())], age(survey.waiting_since.get(&payer)))),
    )?;
    page.gauges(
        "stampede_oldest_refund_attempt_age_seconds",
        "Survey: age of the oldest open attempt, before and after the gateway has accepted it; 0 \
         if there is none",
        [("sent", false), ("accepted", true)].map(|(stage, is_accepted)| {
            ([("stage", stage)], age(survey.open_since.get(&is_accepted)))
        }),
    )?;
    let left = |method| survey.window_ends.get(&method).map_or(f64::NAN, |end| seconds(now, *end));
    page.gauges(
        "stampede_refund_window_left_seconds",
        "Survey: time until the first refund due of a method can no longer be paid by the \
         gateway's API; NaN if none can",
        PaymentMethod::ALL.map(|method| ([("method", method.name())], left(method))),
    )
}

/// Encodes what differs between nodes.
pub(super) fn encode_node(
    page: &mut Page<'_>,
    calls: &RefundMetrics,
    survey: &RefundSurvey,
) -> fmt::Result {
    let labels = |source: Source, result| [("gateway", source.name()), ("result", result)];
    page.counters(
        "stampede_refund_gateway_requests",
        "Calls to a gateway's API for refunds, with look-ups, by result: ok; rejected (it \
         declined to pay); failed (no usable response)",
        Source::ALL.into_iter().flat_map(|source| {
            RequestResult::ALL
                .map(|it| (labels(source, it.name()), calls.requests(source, it).get()))
        }),
    )?;
    page.counters(
        "stampede_refund_attempts",
        "Steps of attempts that this node committed, without those of notifications; payout links \
         count under xendit",
        Source::ALL.into_iter().flat_map(|source| {
            AttemptResult::ALL
                .map(|it| (labels(source, it.name()), calls.attempts(source, it).get()))
        }),
    )?;
    page.gauges(
        "stampede_refund_gateway_unconfigured",
        "1 if the refund policy needs a gateway whose URL or key this node lacks",
        Source::ALL.map(|source| ([("gateway", source.name())], calls.unconfigured(source).get())),
    )?;
    page.gauge(
        "stampede_refund_survey_timestamp_seconds",
        "Unix time at which this node last finished a survey of the refunds due; 0 if it has not",
        as_f64(survey.at_ms) / MS_PER_SECOND,
    )
}
