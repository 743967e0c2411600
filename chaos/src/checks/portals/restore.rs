//! V32 and V33 across a restore.
//!
//! What the portals saw of the old cluster is checked against the old cluster's log. The other
//! checks then get the surviving history: the old cluster's records up to the recovery point, and
//! all of the new cluster's records.

use stampede_chaos_history::wire::portals::{Reaction, Seen};
use stampede_chaos_model::LEDGER_RESTORED;
use stampede_chaos_proto::v1::Event;
use stampede_chaos_util::hash::Set;

use super::events::log_index;
use super::signature::event_in;
use crate::Finding;

/// The records of a run with a restore.
pub(super) struct Histories<'a> {
    pub(super) old: &'a [Seen],
    new: &'a [Seen],
    kept_through: u64,
}

/// The events of a page or a webhook.
fn events_in(seen: &Seen) -> Vec<Event> {
    match seen {
        Seen::Page(page) => page.events.clone(),
        Seen::Delivery(delivery) => event_in(&delivery.body).into_iter().collect(),
        _ => Vec::new(),
    }
}

impl<'a> Histories<'a> {
    /// Returns `None` if no record marks the disaster.
    pub(super) fn split(seen: &'a [Seen], kept_through: u64) -> Option<Self> {
        let lost_at = seen.iter().position(|seen| matches!(seen, Seen::ClusterLost(_)))?;
        let (old, new) = seen.split_at(lost_at);
        Some(Self { old, new, kept_through })
    }

    fn is_kept(&self, event: &Event) -> bool {
        log_index(event) <= self.kept_through
    }

    pub(super) fn surviving(&self) -> Vec<Seen> {
        let mut kept = self.old.to_vec();
        kept.retain_mut(|seen| match seen {
            Seen::Page(page) => {
                page.events.retain(|event| self.is_kept(event));
                !page.events.is_empty()
            }
            Seen::Delivery(it) => event_in(&it.body).is_some_and(|event| self.is_kept(&event)),
            Seen::QuotaList(list) => list.mark.unwrap_or_default().read_index <= self.kept_through,
            _ => true,
        });

        // A portal whose cursor was lost resumes its feed from a time. So it may read the last kept
        // events again, and those repeats are dropped here.
        let pages = kept.iter().filter(|seen| matches!(seen, Seen::Page(_)));
        let mut repeatable: Vec<Event> = pages.flat_map(events_in).collect();
        let last_ms = repeatable.iter().map(|event| event.time_ms).max();
        repeatable.retain(|event| Some(event.time_ms) == last_ms);
        for mut seen in self.new.iter().cloned() {
            if let Seen::Page(page) = &mut seen {
                page.events.retain(|event| !repeatable.contains(event));
            }
            kept.push(seen);
        }
        kept
    }

    pub(super) fn check(&self, finding: &mut Finding) {
        self.endpoints_are_held(finding);
        self.lost_ids_stay_unused(finding);
        self.portals_learn_of_the_restore(finding);
    }

    fn endpoints_are_held(&self, finding: &mut Finding) {
        for seen in self.new.iter().take_while(|seen| !matches!(seen, Seen::HoldEnded(_))) {
            let Seen::Delivery(delivery) = seen else { continue };
            let portal = &delivery.portal;
            finding.violated(&[], None, || {
                format!("{portal} got a webhook after the restore, while its endpoint was held")
            });
        }
    }

    /// A new event must not reuse a lost event's id, because the portal would drop it as a
    /// duplicate.
    fn lost_ids_stay_unused(&self, finding: &mut Finding) {
        let lost = self.old.iter().flat_map(events_in).filter(|event| !self.is_kept(event));
        let ids: Set<String> = lost.map(|event| event.id).collect();
        finding.checked += ids.len() as u64;
        for event in self.new.iter().flat_map(events_in).filter(|event| ids.contains(&event.id)) {
            finding.violated(&[], Some(log_index(&event)), || {
                format!("event {} has the id of one that the restore lost", event.id)
            });
        }
    }

    /// Checks that each portal gets the restore event in its feed and as a webhook. Only portals
    /// that the tool followed to the end have a `Progress` record, so only they are checked.
    fn portals_learn_of_the_restore(&self, finding: &mut Finding) {
        for seen in self.new {
            let Seen::Progress(progress) = seen else { continue };
            let portal = &progress.portal;
            finding.checked += 1;
            let is_its_page = |seen: &&Seen| matches!(seen, Seen::Page(it) if it.portal == *portal);
            let mut feed = self.new.iter().filter(is_its_page).flat_map(events_in);
            let Some(restored) = feed.find(|event| event.r#type == LEDGER_RESTORED) else {
                finding.violated(&[], None, || {
                    format!("the feed of {portal} lacks {LEDGER_RESTORED}")
                });
                continue;
            };
            let is_accepted = self.new.iter().any(|seen| {
                let Seen::Delivery(it) = seen else { return false };
                it.portal == *portal && it.id == restored.id && it.reaction() == Reaction::Accepted
            });
            let index = log_index(&restored);
            let is_passed =
                index < progress.next_log_index && !progress.failures.contains(&restored.id);
            if is_passed && !is_accepted {
                finding.violated(&[], Some(index), || {
                    format!("the endpoint of {portal} never accepted {LEDGER_RESTORED}")
                });
            }
        }
    }
}
