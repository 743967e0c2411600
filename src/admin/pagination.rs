//! Pagination in which all pages of a list come from one ledger state.
//!
//! The first page is a linearizable read. If more pages follow, its snapshot is retained for them.
//! A page token names this node, the list and the position to continue from. Snapshots pin old
//! records and files in the store, so their number is limited and idle ones expire. They also pin
//! write buffers, for which lists and ledger scans share one limit.
//!
//! Many clients read only the start of a list. Such a list must not keep others out, so many lists
//! may be open, and the few that keep sorted keys give them up to newer lists.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use stampede_api::handler::Handler;
use stampede_consensus::Consistency;
use stampede_net::errors::{Failure, Reason};
use stampede_peers::ClusterNode;
use stampede_proto::v1;
use stampede_storage::{LedgerScan, Page, RocksView, SortedKeys, StorageError};
use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

use crate::limits;

/// The state that all pages of one list share.
#[derive(Clone)]
struct ListState {
    view: RocksView,
    read_position: v1::ReadMark,
    sorted: Arc<Mutex<SortedKeys>>,
}

/// State and filter of one list.
#[derive(Clone)]
struct OpenList {
    state: ListState,
    filter: String,
    used_at: Instant,
    /// Whether the last page has been read. The list is still retained, in case the client did not
    /// receive that page.
    is_fully_read: bool,
    keys: Keys,
    has_lost_keys: bool,
}

impl OpenList {
    fn new(state: ListState, filter: String) -> Self {
        Self {
            state,
            filter,
            used_at: Instant::now(),
            is_fully_read: false,
            keys: Keys::None,
            has_lost_keys: false,
        }
    }

    fn looks_abandoned(&self) -> bool {
        self.used_at.elapsed() >= limits::LIST_IDLE_BEFORE_EVICTION
    }

    /// A list that loses its keys sorts them again. It would never end if that could interrupt its
    /// walk, or happen before each page.
    fn can_lose_keys(&self) -> bool {
        let is_being_read = self.state.sorted.is_locked();
        !is_being_read
            && (self.looks_abandoned() || (self.keys == Keys::Sorted && !self.has_lost_keys))
    }
}

/// The sorted keys that a list had after its latest page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Keys {
    None,
    Sorting,
    Sorted,
}

impl Keys {
    fn of(sorted: &SortedKeys) -> Self {
        match (sorted.has_keys(), sorted.is_walking()) {
            (false, _) => Self::None,
            (true, true) => Self::Sorting,
            (true, false) => Self::Sorted,
        }
    }
}

#[derive(Default)]
struct PinnedStates {
    lists: BTreeMap<Uuid, OpenList>,
    scans: Vec<Weak<LedgerScan>>,
}

/// Lists that are being paged through. Clones are cheap and share their state.
#[derive(Clone, Default)]
pub(crate) struct Paginator {
    kept: Arc<Mutex<PinnedStates>>,
}

/// Position from which a list continues.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PageToken {
    node_id: u64,
    list: Uuid,
    /// The number of pages read so far. A sorted list keeps its position while it walks its index,
    /// and a client may take a repeated token for a loop.
    pages_read: u32,
    from: Vec<u8>,
}

impl PageToken {
    /// Returns `None` if `text` is not a token.
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '.');
        let node_id = parts.next()?;
        let list = parts.next()?;
        let position = hex::decode(parts.next()?).ok()?;
        let (pages_read, from) = position.split_first_chunk::<4>()?;
        Some(Self {
            node_id: node_id.parse().ok()?,
            list: list.parse().ok()?,
            pages_read: u32::from_be_bytes(*pages_read),
            from: from.to_vec(),
        })
    }

    /// Release 0.6.0 accepts only three parts, and must parse a token to name the list's node.
    fn text(&self) -> String {
        format!("{}.{}.{:08x}{}", self.node_id, self.list, self.pages_read, hex::encode(&self.from))
    }

    fn followed_by(&self, from: Vec<u8>) -> Self {
        Self { pages_read: self.pages_read.wrapping_add(1), from, ..*self }
    }
}

impl Paginator {
    /// Reads one page. Returns its read position, its records and the next page's token, which is
    /// empty after the last page.
    pub(crate) async fn page<R: Send + 'static>(
        &self,
        handler: &Handler<ClusterNode>,
        token: &str,
        filter: String,
        within: Duration,
        read: impl FnOnce(&RocksView, &[u8]) -> Result<Page<R>, StorageError> + Send + 'static,
    ) -> Result<(v1::ReadMark, Vec<R>, String), Failure> {
        self.sorted_page(handler, token, filter, within, move |view, _, from| read(view, from))
            .await
    }

    /// Like [`Self::page`], for a list that keeps sorted keys between its pages.
    pub(crate) async fn sorted_page<R: Send + 'static>(
        &self,
        handler: &Handler<ClusterNode>,
        token: &str,
        filter: String,
        within: Duration,
        read: impl FnOnce(&RocksView, &mut SortedKeys, &[u8]) -> Result<Page<R>, StorageError>
        + Send
        + 'static,
    ) -> Result<(v1::ReadMark, Vec<R>, String), Failure> {
        let node_id = handler.node().status().node_id;
        let deadline = Instant::now() + within;
        // One buyer's short list must not queue behind the same caller's export.
        let subject = filter.clone();
        let read_page = |state: ListState, from: Vec<u8>| {
            let look_up = move || {
                let mut sorted = state.sorted.lock();
                Ok((read(&state.view, &mut sorted, &from)?, Keys::of(&sorted)))
            };
            handler.look_up_page_about(subject, deadline, look_up)
        };

        if token.is_empty() {
            let (read_position, view) =
                handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await?;
            let state = ListState { view, read_position, sorted: Arc::default() };
            let (page, keys) = read_page(state.clone(), Vec::new()).await?;
            let next = match page.next {
                Some(from) => {
                    let list = self.retain(state, filter, keys)?;
                    PageToken { node_id, list, pages_read: 1, from }.text()
                }
                None => String::new(),
            };
            return Ok((read_position, page.records, next));
        }

        let (token, state) = self.resume(node_id, token, &filter)?;
        let read_position = state.read_position;
        let (page, keys) = read_page(state.clone(), token.from.clone()).await?;
        self.kept().end_page(token.list, &state, keys)?;
        let next = match page.next {
            Some(from) => token.followed_by(from).text(),
            None => {
                if let Some(list) = self.kept().lists.get_mut(&token.list) {
                    list.is_fully_read = true;
                }
                String::new()
            }
        };
        Ok((read_position, page.records, next))
    }

    /// Admits a scan. The write buffers that it pins count against the limit until the scan is
    /// dropped.
    ///
    /// # Errors
    /// `OVERLOADED` if the lists and scans in use pin too much memory.
    pub(crate) fn admit_scan(&self, scan: LedgerScan) -> Result<Arc<LedgerScan>, Failure> {
        let scan = Arc::new(scan);
        let mut kept = self.kept();
        kept.shrink_to(limits::PINNED_BUFFER_BYTES_MAX)?;
        kept.scans.retain(|earlier| earlier.strong_count() > 0);
        kept.scans.push(Arc::downgrade(&scan));
        Ok(scan)
    }

    fn kept(&self) -> MutexGuard<'_, PinnedStates> {
        self.kept.lock()
    }

    /// Finds the snapshot of the list that `token` names. `filter` is this request's filter as
    /// text.
    ///
    /// # Errors
    /// `INVALID_FIELD` if the token is malformed or belongs to another filter, or `LIST_EXPIRED`.
    fn resume(
        &self,
        node_id: u64,
        token: &str,
        filter: &str,
    ) -> Result<(PageToken, ListState), Failure> {
        let token = PageToken::parse(token)
            .ok_or_else(|| Failure::invalid("page_token", "must be empty or a next_page_token"))?;
        if token.node_id != node_id {
            let message = format!(
                "the list is on node {}: send the request there, or start again without a token",
                token.node_id
            );
            return Err(Failure::new(Reason::ListExpired, message).with("node_id", token.node_id));
        }
        let mut kept = self.kept();
        let Some(list) = kept.lists.get_mut(&token.list) else {
            let message = "the list has expired: start again without a token";
            return Err(Failure::new(Reason::ListExpired, message).with("node_id", node_id));
        };
        if list.filter != filter {
            return Err(Failure::invalid(
                "page_token",
                "belongs to a list with a different filter",
            ));
        }
        list.used_at = Instant::now();
        Ok((token, list.state.clone()))
    }

    /// Retains the first page's snapshot for later pages, and returns the list's id.
    ///
    /// # Errors
    /// `OVERLOADED` if too many lists are in use, or they and the scans pin too much memory.
    fn retain(&self, state: ListState, filter: String, keys: Keys) -> Result<Uuid, Failure> {
        let mut kept = self.kept();
        kept.shrink_to(limits::PINNED_BUFFER_BYTES_MAX)?;
        if kept.lists.len() >= limits::OPEN_LISTS_MAX && !kept.try_evict_list() {
            let message = format!("{} lists are already being read", limits::OPEN_LISTS_MAX);
            return Err(Failure::new(Reason::Overloaded, message));
        }

        let list = Uuid::now_v7();
        kept.lists.insert(list, OpenList::new(state, filter));
        if let Err(failure) = kept.note_keys(list, keys) {
            kept.lists.remove(&list);
            return Err(failure);
        }
        tokio::spawn(self.clone().expire_when_idle(list));
        Ok(list)
    }

    async fn expire_when_idle(self, list: Uuid) {
        loop {
            let idle_at = {
                let mut kept = self.kept();
                let Some(used_at) = kept.lists.get(&list).map(|list| list.used_at) else { return };
                let idle_at = used_at + limits::LIST_IDLE_TIMEOUT;
                if idle_at <= Instant::now() {
                    kept.lists.remove(&list);
                    return;
                }
                idle_at
            };
            sleep_until(idle_at).await;
        }
    }
}

impl PinnedStates {
    fn buffer_bytes(&self) -> usize {
        let scans: Vec<Arc<LedgerScan>> = self.scans.iter().filter_map(Weak::upgrade).collect();
        let scanned = scans.iter().map(|scan| scan.view());
        let listed = self.lists.values().map(|list| &list.state.view);
        RocksView::pinned_buffer_bytes(listed.chain(scanned))
    }

    /// Evicts lists until the pinned write buffers have at most `bytes_max`.
    fn shrink_to(&mut self, bytes_max: usize) -> Result<(), Failure> {
        while self.buffer_bytes() > bytes_max {
            if !self.try_evict_list() {
                let message = "open lists and scans hold too much memory: retry when one has ended";
                return Err(Failure::new(Reason::Overloaded, message));
            }
        }
        Ok(())
    }

    /// Records that a page of the list `id` was read from `state`. If the list has lost its keys
    /// meanwhile, those in `state` are about to be freed, and do not count.
    fn end_page(&mut self, id: Uuid, state: &ListState, keys: Keys) -> Result<(), Failure> {
        let Some(list) = self.lists.get_mut(&id) else { return Ok(()) };
        list.used_at = Instant::now();
        let is_current = Arc::ptr_eq(&list.state.sorted, &state.sorted);
        self.note_keys(id, if is_current { keys } else { Keys::None })
    }

    /// Records the keys that the list `latest` has after a page. If too many lists now have keys,
    /// the least recently used one that can lose them does so.
    ///
    /// # Errors
    /// `OVERLOADED` if none can. Then `latest` loses its keys.
    fn note_keys(&mut self, latest: Uuid, keys: Keys) -> Result<(), Failure> {
        if let Some(list) = self.lists.get_mut(&latest) {
            list.keys = keys;
        }
        let with_keys = || self.lists.iter().filter(|(_, list)| list.keys != Keys::None);
        if with_keys().count() <= limits::SORTED_LISTS_MAX {
            return Ok(());
        }

        let idlest = with_keys()
            .filter(|(_, list)| list.can_lose_keys())
            .min_by_key(|(_, list)| list.used_at)
            .map(|(&id, _)| id);
        if let Some(list) = self.lists.get_mut(&idlest.unwrap_or(latest)) {
            list.state.sorted = Arc::default();
            list.keys = Keys::None;
            list.has_lost_keys = true;
        }
        if idlest.is_none() {
            let message = format!("{} sorted lists are being read", limits::SORTED_LISTS_MAX);
            return Err(Failure::new(Reason::Overloaded, message));
        }
        Ok(())
    }

    /// Evicts one list if possible, and returns whether it did. A fully read list goes first.
    /// Otherwise the least recently used list goes, but only if it has been idle long enough to
    /// look abandoned.
    fn try_evict_list(&mut self) -> bool {
        let idlest = self.lists.iter().min_by_key(|(_, list)| (!list.is_fully_read, list.used_at));
        let Some((&id, list)) = idlest else { return false };
        if !list.is_fully_read && !list.looks_abandoned() {
            return false;
        }
        self.lists.remove(&id);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use stampede_storage::{
        CommittedEntry, EntryBody, LedgerStore, LogPosition, MemoryBudget, RocksLedger,
    };

    use super::*;

    fn open_ledger(dir: &Path) -> RocksLedger {
        let memory = MemoryBudget::default();
        RocksLedger::open(&dir.join("ledger"), &dir.join("snapshots"), memory).unwrap()
    }

    /// Returns a list that pins its own write buffer. The list never looks idle, however slowly the
    /// test runs.
    async fn busy_list(ledger: &RocksLedger, index: u64) -> OpenList {
        ledger.flush().await.unwrap();
        let position = LogPosition { index, ..LogPosition::default() };
        ledger.apply(vec![CommittedEntry { position, body: EntryBody::Blank }]).await.unwrap();
        let state = ListState {
            view: ledger.view(),
            read_position: v1::ReadMark::default(),
            sorted: Arc::default(),
        };
        let used_at = Instant::now() + Duration::from_secs(3_600);
        OpenList { used_at, ..OpenList::new(state, String::new()) }
    }

    #[tokio::test]
    async fn fully_read_lists_are_evicted_first_then_idle_ones_and_never_busy_ones() {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_ledger(dir.path());
        let used_at = Instant::now() - limits::LIST_IDLE_BEFORE_EVICTION;
        let busy = busy_list(&ledger, 0).await;
        let idle = OpenList { used_at, ..busy_list(&ledger, 1).await };
        let fully_read = OpenList { is_fully_read: true, ..busy_list(&ledger, 2).await };
        let ids = [0, 1, 2].map(Uuid::from_u128);
        let lists = ids.into_iter().zip([busy, idle, fully_read]).collect();
        let mut kept = PinnedStates { lists, scans: Vec::new() };
        for left in [&ids[..2], &ids[..1]] {
            let bytes = kept.buffer_bytes();
            kept.shrink_to(bytes - 1).unwrap();
            assert!(kept.lists.keys().eq(left));
        }
        assert_eq!(kept.shrink_to(0).unwrap_err().reason, Reason::Overloaded);
        assert_eq!(kept.lists.len(), 1);
    }

    #[tokio::test]
    async fn sorted_list_gives_its_keys_to_another_once_and_never_while_it_sorts() {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_ledger(dir.path());
        let busy = busy_list(&ledger, 0).await;
        let mut kept = PinnedStates::default();
        let ids = Vec::from_iter((0..=limits::SORTED_LISTS_MAX as u128).map(Uuid::from_u128));
        for &id in &ids {
            kept.lists.insert(id, busy.clone());
            kept.note_keys(id, if id == ids[3] { Keys::Sorted } else { Keys::Sorting }).unwrap();
        }
        let without_keys = |kept: &PinnedStates| -> Vec<Uuid> {
            ids.iter().copied().filter(|id| kept.lists[id].keys == Keys::None).collect()
        };
        assert_eq!(without_keys(&kept), [ids[3]]);
        kept.end_page(ids[3], &busy.state, Keys::Sorted).unwrap();
        assert_eq!(without_keys(&kept), [ids[3]], "the keys of that page were already lost");

        assert_eq!(kept.note_keys(ids[3], Keys::Sorting).unwrap_err().reason, Reason::Overloaded);
        kept.note_keys(ids[5], Keys::Sorted).unwrap();
        kept.note_keys(ids[3], Keys::Sorted).unwrap();
        assert_eq!(without_keys(&kept), [ids[5]]);

        assert_eq!(kept.note_keys(ids[5], Keys::Sorting).unwrap_err().reason, Reason::Overloaded);
        assert_eq!(without_keys(&kept), [ids[5]]);
    }

    #[tokio::test]
    async fn new_list_is_refused_while_every_place_has_a_busy_one() {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_ledger(dir.path());
        let busy = busy_list(&ledger, 0).await;
        let paginator = Paginator::default();
        for _ in 0..limits::OPEN_LISTS_MAX {
            paginator.kept().lists.insert(Uuid::now_v7(), busy.clone());
        }
        let retain = || paginator.retain(busy.state.clone(), String::new(), Keys::None);
        assert_eq!(retain().unwrap_err().reason, Reason::Overloaded);

        let finished = *paginator.kept().lists.keys().last().unwrap();
        paginator.kept().lists.get_mut(&finished).unwrap().is_fully_read = true;
        retain().unwrap();
        assert!(!paginator.kept().lists.contains_key(&finished));
    }

    #[tokio::test]
    async fn scan_counts_against_the_limit_until_it_is_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_ledger(dir.path());
        drop(busy_list(&ledger, 0).await);
        let paginator = Paginator::default();
        let scan = paginator.admit_scan(ledger.scan()).unwrap();
        assert_eq!(paginator.kept().shrink_to(0).unwrap_err().reason, Reason::Overloaded);
        drop(scan);
        assert_eq!(paginator.kept().shrink_to(0), Ok(()));
    }

    #[test]
    fn token_round_trips_and_rejects_other_text() {
        let token = PageToken {
            node_id: 3,
            list: Uuid::from_u128(7),
            pages_read: 1,
            from: vec![3, 0, 255],
        };
        assert_eq!(PageToken::parse(&token.text()), Some(token.clone()));
        assert_ne!(token.followed_by(token.from.clone()).text(), token.text());
        for text in
            ["", "3", "3.x.00", &token.text()[1..], &format!("{}0", token.text()), "é.é.é", "7.12"]
        {
            assert_eq!(PageToken::parse(text), None, "{text}");
        }
    }
}
