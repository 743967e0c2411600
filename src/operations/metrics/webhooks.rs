//! Notices of payment gateways.

use std::fmt;

use super::page::Page;
use crate::transport::gateways::{NoticeMetrics, OTHER_GATEWAY, Outcome, Source};

pub(super) fn encode(page: &mut Page<'_>, notices: &NoticeMetrics) -> fmt::Result {
    let all = Source::ALL.into_iter().flat_map(|source| {
        Outcome::ALL.map(|outcome| {
            let labels = [("gateway", source.name()), ("outcome", outcome.name())];
            (labels, notices.of(source, outcome).get())
        })
    });
    let elsewhere = [("gateway", OTHER_GATEWAY), ("outcome", Outcome::NotConfigured.name())];
    let all = all.chain([(elsewhere, notices.elsewhere.get())]);
    page.counters("stampede_webhook_notices", "Notices of payment gateways, by what became of them", all)?;
    page.counter(
        "stampede_webhook_turned_away",
        "Notices of payment gateways that were told to come again because as many as may be were under way",
        notices.turned_away.get(),
    )?;
    page.counter(
        "stampede_webhook_made_room",
        "Connections to the webhook port that were given up before a whole notice came, while all places were taken",
        notices.made_room.get(),
    )
}
