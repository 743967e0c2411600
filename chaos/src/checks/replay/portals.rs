//! The portals' model for V32 and V33, which observes the replay: each portal's events, and the
//! quotas at the indexes that the portals' records name.

use std::collections::{BTreeMap, BTreeSet};

use stampede_chaos_history::wire::portals::{Entry, Seen};
use stampede_chaos_history::{DelimitedReader, Place, RunFolder};
use stampede_chaos_model::{
    Answer, Ledger, LoggedCommand, Reply, is_newer_type, is_quota_refusal, portal_of,
};
use stampede_chaos_proto::admin::{ListQuotasResponse, SetQuotaRequest};
use stampede_chaos_proto::v1::Event;

#[derive(Debug, Default)]
pub(crate) struct PortalModel {
    /// The log index of each quota list and each new secret.
    named: BTreeSet<u64>,
    pub(crate) last_index: u64,
    /// By portal, in the order of its feed.
    pub(crate) events: BTreeMap<String, Vec<Event>>,
    /// Each `SetQuota`, with its log index and result.
    pub(crate) quota_sets: Vec<(u64, SetQuotaRequest, Reply)>,
    /// The ledger's time and its quotas at each of the `named` indexes.
    pub(crate) states: BTreeMap<u64, (i64, ListQuotasResponse)>,
    /// The orders that quotas refused, by reason.
    pub(crate) refusals: BTreeMap<String, u64>,
}

impl PortalModel {
    /// Reads `portals.bin` as far as it can. The checks report a file that is not whole.
    pub(crate) fn for_run(folder: &RunFolder) -> Self {
        let entries = DelimitedReader::<Entry>::open(&folder.portals()).into_iter().flatten();
        Self::new(entries.map_while(|entry| entry.ok()?.seen))
    }

    pub(crate) fn new(seen: impl Iterator<Item = Seen>) -> Self {
        let named = seen.filter_map(|seen| match seen {
            Seen::QuotaList(list) => Some(list.mark?.read_index),
            Seen::Secret(secret) => Some(secret.log_index),
            _ => None,
        });
        Self { named: named.collect(), ..Self::default() }
    }

    /// Takes each command in log order, right after `ledger` has executed it.
    pub(crate) fn command(
        &mut self,
        ledger: &Ledger,
        place: Place,
        command: &LoggedCommand,
        reply: &Reply,
    ) {
        for event in ledger.portal_events(place, command, reply) {
            self.events.entry(portal_of(&event.account_id).to_owned()).or_default().push(event);
        }

        if let LoggedCommand::SetQuota(request) = command {
            self.quota_sets.push((place.log_index, (**request).clone(), reply.clone()));
        } else if let Answer::Refused { reason, .. } = &reply.answer
            && is_quota_refusal(reason)
        {
            *self.refusals.entry(reason.to_string()).or_default() += 1;
        }
    }

    /// Takes each log entry, after its commands.
    pub(crate) fn entry(&mut self, ledger: &Ledger, log_index: u64) {
        if self.named.contains(&log_index) {
            self.states.insert(log_index, (ledger.now_ms, ledger.listed_quotas()));
        }
        self.last_index = log_index;
    }

    /// A feed lists the newer types last in their entry.
    pub(crate) fn finish(&mut self) {
        for events in self.events.values_mut() {
            events.sort_by_key(|event| {
                (event.position.map(|position| position.log_index), is_newer_type(&event.r#type))
            });
        }
    }
}
