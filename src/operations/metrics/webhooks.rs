//! Metrics of the webhook notifications from payment gateways.

use std::fmt;

use stampede_gateways::{OTHER_GATEWAY, Outcome, Source, WebhookMetrics};

use super::page::Page;

pub(super) fn encode(page: &mut Page<'_>, notices: &WebhookMetrics) -> fmt::Result {
    let all = Source::ALL.into_iter().flat_map(|source| {
        Outcome::ALL.map(|outcome| {
            let labels = [("gateway", source.name()), ("outcome", outcome.name())];
            (labels, notices.of(source, outcome).get())
        })
    });
    let elsewhere = [("gateway", OTHER_GATEWAY), ("outcome", Outcome::NotConfigured.name())];
    let all = all.chain([(elsewhere, notices.elsewhere.get())]);
    page.counters(
        "stampede_webhook_notices",
        "Webhook notifications from payment gateways, by outcome",
        all,
    )?;
    let polls = [
        ("paid", &notices.polled_paid),
        ("unpaid", &notices.polled_unpaid),
        ("failed", &notices.polls_failed),
    ];
    page.counters(
        "stampede_midtrans_polls",
        "Status requests to Midtrans about unpaid orders that are about to expire, by result",
        polls.map(|(result, count)| ([("result", result)], count.get())),
    )?;
    page.counter(
        "stampede_webhook_turned_away",
        "Webhook notifications shed at the concurrency limit; the gateway is asked to retry",
        notices.turned_away.get(),
    )?;
    page.counter(
        "stampede_webhook_made_room",
        "Webhook connections evicted at the connection limit before they had sent a whole request",
        notices.made_room.get(),
    )
}
