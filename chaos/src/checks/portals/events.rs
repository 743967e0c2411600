//! V32: a portal's feed and its webhooks have the events that the model derives from the log.
//!
//! Ids are opaque, so an event is recognised by its content. The feed must have each event once and
//! in order. Webhooks may repeat and overtake each other, but an event counts as delivered only if
//! its endpoint accepted it. An endpoint that has chosen its types gets those and no others.

use std::collections::BTreeMap;

use stampede_chaos_history::wire::portals::{
    DELIVERY_MS, Delivery, Progress, Reaction, SURGE_DELIVERY_MS, Secret, Seen,
};
use stampede_chaos_model::{LEDGER_RESTORED, REFUNDS_RELEASED, is_newer_type};
use stampede_chaos_proto::v1::Event;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::stats::{Spread, float};

use super::signature::{event_in, is_signed_with};
use super::{Expected, PortalResults};
use crate::measurement::Objective;
use crate::{Finding, Rule, Violation, limits};

/// Identifies an event of the model by its portal and its index in that portal's events.
type Known<'a> = (&'a str, usize);

struct EventCheck<'a> {
    expected: &'a Expected,
    /// The model's events by their log index.
    by_index: Map<u64, Vec<Known<'a>>>,
    ids: Map<Known<'a>, String>,
    events: Map<String, Known<'a>>,
    /// The first webhook body seen for each event id. The key's flag is set for a body from release
    /// 0.3.0, which has fewer fields.
    bodies: Map<(&'a str, bool), &'a [u8]>,
    /// The events that reached their endpoint, each with whether it was ever accepted.
    sent: Map<Known<'a>, bool>,
    /// When an endpoint first accepted or refused each event.
    answered_at_ms: Map<Known<'a>, i64>,
    /// The number of events that each feed has delivered in order.
    read: Map<&'a str, usize>,
}

pub(super) fn log_index(event: &Event) -> u64 {
    event.position.unwrap_or_default().log_index
}

fn describe(event: &Event) -> String {
    format!("{} of order {}", event.r#type, event.order_id)
}

fn is_answered(delivery: &Delivery) -> bool {
    matches!(delivery.reaction(), Reaction::Accepted | Reaction::Refused)
}

pub(super) fn check(
    seen: &[Seen],
    expected: &Expected,
    results: &mut PortalResults,
    finding: &mut Finding,
) {
    let mut check = EventCheck::new(expected);
    let mut secrets: BTreeMap<&str, Vec<&Secret>> = BTreeMap::new();
    for seen in seen {
        if let Seen::Secret(secret) = seen {
            secrets.entry(&secret.portal).or_default().push(secret);
        }
    }
    results.add("events", 0);
    for seen in seen {
        match seen {
            Seen::Page(page) => {
                results.add("events", page.events.len() as u64);
                page.events.iter().for_each(|event| check.check_read(&page.portal, event, finding));
            }
            Seen::Delivery(delivery) => {
                let secrets = secrets.get(delivery.portal.as_str()).map_or(&[][..], Vec::as_slice);
                results.add(delivery.reaction().name(), 1);
                results.add(
                    "after_rotation",
                    secrets.get(1).is_some_and(|new| is_signed_with(&new.secret, delivery)).into(),
                );
                let failing = results.failing_endpoints.get_or_insert_default();
                if !is_answered(delivery) {
                    failing.insert(delivery.portal.clone());
                }
                check.check_delivery(delivery, secrets, finding);
            }
            _ => {}
        }
    }
    let read_through = seen.iter().find_map(|seen| {
        if let Seen::FeedsReadThrough(index) = seen { Some(*index) } else { None }
    });
    let hold_ended_ms =
        seen.iter().find_map(|seen| if let Seen::HoldEnded(ms) = seen { Some(*ms) } else { None });
    for portal in secrets.into_keys() {
        let progress = seen.iter().find_map(|seen| match seen {
            Seen::Progress(progress) if progress.portal == portal => Some(progress),
            _ => None,
        });
        match read_through.zip(progress) {
            Some((read_through, progress)) => check.check_complete(progress, read_through, finding),
            None => finding.doubt(1, "portals were not followed to the end"),
        }

        let delays = |is_in_surge| {
            Some((portal.to_owned(), check.delays(portal, hold_ended_ms, is_in_surge)?))
        };
        results.delivery_ms.extend(delays(false));
        results.surge_delivery_ms.extend(delays(true));
    }
}

/// Checks the objective that a healthy endpoint gets its webhooks in time, even if it refuses some
/// of them or if other endpoints fail.
pub(super) fn check_delays(
    results: &PortalResults,
    required: &BTreeMap<String, u64>,
    finding: &mut Finding,
) {
    let failing = results.failing_endpoints.as_ref();
    let has_failed = |portal: &str| failing.is_some_and(|failing| failing.contains(portal));

    for (key, objective, delays, when) in [
        (DELIVERY_MS, Objective::WebhookDelay, &results.delivery_ms, ""),
        (
            SURGE_DELIVERY_MS,
            Objective::SurgeWebhookDelay,
            &results.surge_delivery_ms,
            " in the surge",
        ),
    ] {
        let Some(&within_ms) = required.get(key) else { continue };
        for (portal, delay) in delays.iter().filter(|(portal, _)| !has_failed(portal)) {
            finding.checked += 1;
            finding.measurements.time_ms(objective, within_ms, delay.p95);
            if delay.p95 > float(within_ms) {
                let why = format!(
                    "the p95 of the webhooks' delay{when} is {} ms for {portal}; the bound is \
                     {within_ms} ms",
                    delay.p95
                );
                finding.record(Violation::of(Rule::WEBHOOK_DELAY, why));
            }
        }
    }
}

impl<'a> EventCheck<'a> {
    fn new(expected: &'a Expected) -> Self {
        let mut by_index: Map<u64, Vec<Known>> = Map::default();
        for (portal, events) in &expected.model.events {
            events.iter().enumerate().for_each(|(at, event)| {
                by_index.entry(log_index(event)).or_default().push((portal, at))
            });
        }
        Self {
            expected,
            by_index,
            ids: Map::default(),
            events: Map::default(),
            bodies: Map::default(),
            sent: Map::default(),
            answered_at_ms: Map::default(),
            read: Map::default(),
        }
    }

    fn events_of(&self, portal: &str) -> &'a [Event] {
        self.expected.model.events.get(portal).map_or(&[], Vec::as_slice)
    }

    /// Whether a node of release 0.3.0 sent this event during an upgrade.
    fn is_unnumbered(&self, event: &Event) -> bool {
        event.sequence == 0 && log_index(event) <= self.expected.mixed_through
    }

    /// Whether a node below feature level 3 may have left this event of the model out.
    fn is_optional(&self, event: &Event) -> bool {
        is_newer_type(&event.r#type) && log_index(event) < self.expected.all_types_from
    }

    /// Looks up a received event in the model, and checks its portal and its id. A mismatch is
    /// reported in `finding`.
    fn recognise(
        &mut self,
        portal: &str,
        how: &str,
        event: &Event,
        finding: &mut Finding,
    ) -> Option<Known<'a>> {
        let index = log_index(event);
        if index > self.expected.model.last_index {
            finding.doubt(1, "events are beyond the exported log");
            return None;
        }
        finding.checked += 1;
        let is_unnumbered = self.is_unnumbered(event);
        let mut content = Event { id: String::new(), ..event.clone() };
        let mut is_same = |due: &Event| {
            if is_unnumbered {
                content.sequence = due.sequence;
            }
            *due == content
        };
        let mut there = self.by_index.get(&index).into_iter().flatten().copied();
        let fault = match there.find(|(owner, at)| is_same(&self.events_of(owner)[*at])) {
            None => "that the log does not have",
            // These events belong to no portal, and every portal may get them.
            Some(_) if [REFUNDS_RELEASED, LEDGER_RESTORED].contains(&event.r#type.as_str()) => {
                return None;
            }
            Some((owner, _)) if owner != portal => "of another portal",
            Some(_) if event.id.is_empty() => "without an id",
            Some(known)
                if *self.ids.entry(known).or_insert_with(|| event.id.clone()) != event.id =>
            {
                "under a second id"
            }
            Some(known) if *self.events.entry(event.id.clone()).or_insert(known) != known => {
                "with the id of another"
            }
            known => return known,
        };
        finding.violated(&[], Some(index), || {
            format!("{portal} got an event {fault}, {how}: {}", describe(event))
        });
        None
    }

    fn check_read(&mut self, portal: &str, event: &Event, finding: &mut Finding) {
        let Some((portal, at)) = self.recognise(portal, "from its feed", event, finding) else {
            return;
        };
        let events = self.events_of(portal);
        let next = self.read.get(portal).copied().unwrap_or(0);
        if at < next {
            let text = || {
                format!(
                    "the feed of {portal} has an event twice or out of order: {}",
                    describe(event)
                )
            };
            return finding.violated(&[], Some(log_index(event)), text);
        }
        if let Some(skipped) = events[next..at].iter().find(|event| !self.is_optional(event)) {
            finding.violated(&[], Some(log_index(skipped)), || {
                format!("the feed of {portal} skipped {}", describe(skipped))
            });
        }
        self.read.insert(portal, at + 1);
    }

    fn check_delivery(
        &mut self,
        delivery: &'a Delivery,
        secrets: &[&Secret],
        finding: &mut Finding,
    ) {
        let Delivery { portal, id, body, .. } = delivery;
        let Some(event) = event_in(body).filter(|event| event.id == *id) else {
            return finding.violated(&[], None, || {
                format!("{portal} got webhook {id}, whose body is not an event with that id")
            });
        };
        let form = (id.as_str(), self.is_unnumbered(&event));
        let has_changed = *self.bodies.entry(form).or_insert(body) != body.as_slice();
        let fault = has_changed.then_some("has another body than before");
        if let Some(fault) =
            fault.or_else(|| self.wrong_signature(delivery, log_index(&event), secrets))
        {
            finding.violated(&[], Some(log_index(&event)), || {
                format!("{portal} got webhook {id}, which {fault}")
            });
        }
        let Some(known) = self.recognise(portal, "as a webhook", &event, finding) else { return };
        *self.sent.entry(known).or_default() |= delivery.reaction() == Reaction::Accepted;
        if is_answered(delivery) {
            self.answered_at_ms.entry(known).or_insert(delivery.received_at_ms);
        }
    }

    /// Checks a webhook's timestamp and signatures. After a rotation, a webhook must still be
    /// signed with the old secret during the overlap, and must not be afterwards.
    fn wrong_signature(
        &self,
        delivery: &Delivery,
        event_index: u64,
        secrets: &[&Secret],
    ) -> Option<&'static str> {
        let sent_at_ms =
            delivery.timestamp.parse::<i64>().unwrap_or_default().saturating_mul(1_000);
        let received_at_ms = delivery.received_at_ms.cast_unsigned();
        let has_wrong_clock =
            self.expected.wrong_clocks_ms.iter().any(|period| period.contains(&received_at_ms));
        let age_ms = sent_at_ms.abs_diff(delivery.received_at_ms);
        if age_ms > limits::WEBHOOK_AGE_MS_MAX && !has_wrong_clock {
            return Some("has a timestamp that a receiver would reject");
        }
        let is_signed = |secret: &Secret| is_signed_with(&secret.secret, delivery);
        if !secrets.iter().any(|secret| is_signed(secret)) {
            return Some("has no valid signature");
        }
        let [old, new] = secrets else { return None };
        let (rotated_at_ms, _) = self.expected.model.states.get(&new.log_index)?;
        let overlap_ends_ms = *rotated_at_ms + new.overlap_ms;
        // A deposed leader may not know of the rotation, and so may keep using the old secret. The
        // sender certainly knows of it if it used the new secret, or sent an event from after the
        // rotation.
        let knows_rotation = is_signed(new) || event_index > new.log_index;
        match is_signed(old) {
            false if sent_at_ms + limits::SECRET_SLACK_MS < overlap_ends_ms => {
                Some("lacks the old secret within the overlap")
            }
            true if knows_rotation && sent_at_ms > overlap_ends_ms + limits::SECRET_SLACK_MS => {
                Some("has the old secret after the overlap")
            }
            _ => None,
        }
    }

    /// Checks that the portal missed no event. The cluster's delivery cursor may move past an event
    /// only if the endpoint accepted the event, or the cluster lists it as a failure.
    fn check_complete(&self, progress: &Progress, read_through: u64, finding: &mut Finding) {
        let Some((portal, events)) = self.expected.model.events.get_key_value(&progress.portal)
        else {
            return;
        };
        let read = self.read.get(portal.as_str()).copied().unwrap_or(0);
        let unread = events[read..].iter().find(|event| !self.is_optional(event));
        if let Some(unread) = unread.filter(|event| log_index(event) <= read_through) {
            finding.violated(&[], Some(log_index(unread)), || {
                format!("the feed of {portal} ends before {}", describe(unread))
            });
        }
        for (at, event) in events.iter().enumerate() {
            let known = (portal.as_str(), at);
            let index = log_index(event);
            finding.checked += 1;
            let types = &progress.event_types;
            let is_chosen = types.is_empty() || types.contains(&event.r#type);
            if !is_chosen && self.sent.contains_key(&known) {
                finding.violated(&[], Some(index), || {
                    format!("{portal} got a type that it did not choose: {}", describe(event))
                });
            }
            if !is_chosen || self.is_optional(event) || self.sent.get(&known) == Some(&true) {
                continue;
            }
            let is_listed = self.ids.get(&known).is_some_and(|id| progress.failures.contains(id));
            if index < progress.next_log_index && !is_listed {
                finding.violated(&[], Some(index), || {
                    format!(
                        "the endpoint of {portal} never accepted {}, which the cluster counts as \
                         delivered",
                        describe(event)
                    )
                });
            } else if index <= read_through {
                finding.doubt(1, "events were still to be delivered when the run ended");
            }
        }
    }

    /// The delays of the portal's webhooks, either in the surge or outside it. The events of the
    /// set-up are left out, and so are those that were held after a restore, until an admin resumed
    /// the endpoint.
    fn delays(
        &self,
        portal: &str,
        hold_ended_ms: Option<i64>,
        is_in_surge: bool,
    ) -> Option<Spread> {
        let was_held = |at: usize, at_ms: i64| {
            let waited_ms = self.events_of(portal)[at].time_ms..=at_ms;
            hold_ended_ms.is_some_and(|ended_ms| waited_ms.contains(&ended_ms))
        };
        let is_in_period = |at: usize| {
            let time_ms = self.events_of(portal)[at].time_ms.cast_unsigned();
            time_ms >= self.expected.arrivals_start_ms
                && self.expected.surge_ms.contains(&time_ms) == is_in_surge
        };

        let answered = self.answered_at_ms.iter().filter(|((owner, at), at_ms)| {
            *owner == portal && !was_held(*at, **at_ms) && is_in_period(*at)
        });
        let delay_ms = |at: usize, at_ms: i64| {
            (at_ms - self.events_of(portal)[at].time_ms).max(0).cast_unsigned()
        };
        Spread::of(answered.map(|((_, at), at_ms)| float(delay_ms(*at, *at_ms))))
    }
}
