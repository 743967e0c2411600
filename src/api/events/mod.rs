//! Event feed: the events of portals, derived from the audit trail as they are read.
//!
//! No event is stored, so the feed covers the whole history. An index of the ledger tells a reader
//! of one portal's events which entries it can skip, so a new kind of event must be listed there
//! too (`storage::ledger::indexes::events`). Readers near the end of the log share one cache, so a
//! node derives each new entry only once. All reads here block, so they must run on the handler's
//! read pool.

mod cursor;
mod derive;
pub mod service;
mod types;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use prost::Message as _;
use prost_reflect::{DescriptorPool, MessageDescriptor};
use serde_json::Value;
use stampede_domain::portal::FeedPosition;
use stampede_domain::{DrillId, LedgerTime};
use stampede_proto as proto;
use stampede_proto::v1;
use stampede_storage::audit::AuditHash;
use stampede_storage::codec::decode_audit_record;
use stampede_storage::{RocksView, StorageError};

pub use self::derive::PortalEvent;
pub use self::types::TYPES;
use crate::limits::{
    EVENT_CACHE_WEIGHT_MAX, EVENT_COMMANDS_PER_PAGE_MAX, EVENTS_EXAMINED_PER_PAGE_MAX,
};
use crate::rest::to_json::Json;

/// The first entry of a log is its membership, which has no events.
const FIRST_INDEX: u64 = 1;

#[derive(Default)]
pub struct Feed(Mutex<Cache>);

/// Cache of the newest entries that were read. Applied entries never change, so the cache needs no
/// invalidation.
#[derive(Default)]
struct Cache {
    entries: BTreeMap<(u64, Option<DrillId>), Arc<Entry>>,
    weight: usize,
}

struct Entry {
    record: AuditHash,
    time: LedgerTime,
    commands: usize,
    events: Vec<Arc<PortalEvent>>,
}

impl Entry {
    const fn weight(&self) -> usize {
        1 + self.events.len()
    }
}

/// A reader of the feed: a view of one ledger, and the node's cache of derived events.
pub struct Reader {
    pub feed: Arc<Feed>,
    /// Shows the ledger of `drill`.
    pub view: RocksView,
    pub drill: Option<DrillId>,
}

pub struct EventPage {
    pub events: Vec<(FeedPosition, Arc<PortalEvent>)>,
    pub next: FeedPosition,
    pub has_more: bool,
}

impl Reader {
    /// The index after the last applied entry.
    fn end(&self) -> u64 {
        self.view.index().map_or(0, |applied| applied + 1)
    }

    /// Returns up to `size` wanted events, starting at `from`. Every wanted event must be for all
    /// portals, or of an account that starts with `prefix`, which may be empty.
    pub fn page(
        &self,
        from: FeedPosition,
        size: usize,
        prefix: &str,
        is_wanted: impl Fn(&PortalEvent) -> bool,
    ) -> Result<EventPage, StorageError> {
        let is_real = self.drill.is_none();
        let mut index = is_real.then(|| self.view.event_entries(prefix, from.log_index)).flatten();
        let mut events = Vec::new();
        let mut next = from;
        let mut examined = 0;
        let mut derived = 0;
        while events.len() < size
            && examined < EVENTS_EXAMINED_PER_PAGE_MAX
            && derived < EVENT_COMMANDS_PER_PAGE_MAX
        {
            if let Some(index) = &mut index {
                let listed = index.first_from(next.log_index)?.unwrap_or_else(|| self.end());
                next = next.max(FeedPosition::start_of(listed));
            }
            let Some((entry, was_cached)) = self.entry(next.log_index)? else { break };

            examined += entry.weight();
            derived += if was_cached { 0 } else { 1 + entry.commands };
            let log_index = next.log_index;
            let unread = (0..).zip(&entry.events).skip(next.event as usize);
            let mut wanted = unread
                .filter(|(_, it)| is_wanted(it))
                .map(|(event, it)| (FeedPosition { log_index, event }, Arc::clone(it)));
            let room = size - events.len();
            events.extend(wanted.by_ref().take(room));
            next = wanted
                .next()
                .map_or(FeedPosition::start_of(log_index + 1), |(position, _)| position);
        }
        Ok(EventPage { events, next, has_more: next.log_index < self.end() })
    }

    pub fn event_at(
        &self,
        position: FeedPosition,
    ) -> Result<Option<Arc<PortalEvent>>, StorageError> {
        Ok(self
            .entry(position.log_index)?
            .and_then(|(entry, _)| entry.events.get(position.event as usize).cloned()))
    }

    /// Returns the start of the first entry at or after `time`, or the end of the log.
    pub(crate) fn position_at(&self, time: LedgerTime) -> Result<FeedPosition, StorageError> {
        Ok(FeedPosition::start_of(self.view.audit_index_at(time)?.max(FIRST_INDEX)))
    }

    /// Returns an entry and whether it was cached, or `None` if this state does not include it.
    fn entry(&self, index: u64) -> Result<Option<(Arc<Entry>, bool)>, StorageError> {
        if index >= self.end() {
            return Ok(None);
        }
        if let Some(cached) = self.feed.0.lock().entries.get(&(index, self.drill)) {
            return Ok(Some((Arc::clone(cached), true)));
        }
        let Some(stored) = self.view.audit_record(index)? else { return Ok(None) };
        let record = decode_audit_record(&stored)?;
        let hash = AuditHash::of(&stored);
        let events = derive::events_in_record(&self.view, self.drill, &record, hash)?
            .into_iter()
            .map(Arc::new)
            .collect();
        let entry = Arc::new(Entry {
            record: hash,
            time: record.ledger_time,
            commands: record.body.commands().len(),
            events,
        });
        self.feed.0.lock().insert((index, self.drill), Arc::clone(&entry));
        Ok(Some((entry, false)))
    }
}

impl Cache {
    /// Inserts an entry. A full cache evicts the lowest log indexes first, so a reader of old
    /// history does not displace the recent entries that other readers need.
    fn insert(&mut self, key: (u64, Option<DrillId>), entry: Arc<Entry>) {
        self.weight += entry.weight();
        self.weight -= self.entries.insert(key, entry).map_or(0, |replaced| replaced.weight());
        while self.weight > EVENT_CACHE_WEIGHT_MAX
            && let Some((_, oldest)) = self.entries.pop_first()
        {
            self.weight -= oldest.weight();
        }
    }
}

/// Returns an event as JSON, in the format of the REST API.
pub fn to_json(event: &v1::Event) -> Value {
    static EVENT: LazyLock<MessageDescriptor> = LazyLock::new(|| {
        let pool = DescriptorPool::decode(proto::CLIENT_DESCRIPTORS)
            .expect("the build wrote these descriptors");
        pool.get_message_by_name("stampede.v1.Event").expect("the client port has events")
    });
    serde_json::to_value(Json(&EVENT, &event.encode_to_vec()))
        .expect("an event has no map and no enum")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_is_bounded_and_keeps_the_newest_entries() {
        let entry = || {
            Arc::new(Entry {
                record: AuditHash::GENESIS,
                time: LedgerTime(0),
                commands: 0,
                events: Vec::new(),
            })
        };
        let mut cache = Cache::default();
        let max = EVENT_CACHE_WEIGHT_MAX as u64;
        for index in (10..max + 20).chain([5, max]) {
            cache.insert((index, None), entry());
        }
        assert_eq!(cache.weight, EVENT_CACHE_WEIGHT_MAX);
        assert_eq!(cache.entries.len(), EVENT_CACHE_WEIGHT_MAX);
        assert_eq!(cache.entries.keys().next(), Some(&(20, None)));
    }
}
