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
use stampede_consensus::Consistency;
use stampede_proto::v1;
use stampede_storage::{LedgerScan, Page, RocksView, SortedKeys, StorageError};
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::handler::Handler;
use stampede_transport::ledger_node::ClusterNode;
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
struct OpenList {
    state: ListState,
    filter: String,
    used_at: Instant,
    /// Whether the last page has been read. The list is still retained, in case the client did not
    /// receive that page.
    is_fully_read: bool,
}

impl OpenList {
    fn looks_abandoned(&self) -> bool {
        self.used_at.elapsed() >= limits::LIST_IDLE_BEFORE_EVICTION
    }

    /// A list whose page is being read may be adding keys, so it counts as having some.
    fn has_keys(&self) -> bool {
        self.state.sorted.try_lock().is_none_or(|sorted| sorted.has_keys())
    }

    /// A list that loses its keys sorts them again. If that could interrupt its walk, it might
    /// never return a record.
    fn can_lose_keys(&self) -> bool {
        self.state.sorted.try_lock().is_some_and(|it| !it.is_walking() || self.looks_abandoned())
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
            let look_up = move || read(&state.view, &mut state.sorted.lock(), &from);
            handler.look_up_page_about(subject, deadline, look_up)
        };

        if token.is_empty() {
            let (read_position, view) =
                handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await?;
            let state = ListState { view, read_position, sorted: Arc::default() };
            let page = read_page(state.clone(), Vec::new()).await?;
            let next =
                page.next.map(|from| self.retain(node_id, state, filter, from)).transpose()?;
            return Ok((read_position, page.records, next.unwrap_or_default()));
        }

        let (token, state) = self.resume(node_id, token, &filter)?;
        let read_position = state.read_position;
        let page = read_page(state, token.from.clone()).await?;
        let next = match page.next {
            Some(from) => {
                self.kept().limit_sorted_keys(token.list)?;
                token.followed_by(from).text()
            }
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

    /// Retains the first page's snapshot for later pages, and returns the second page's token.
    ///
    /// # Errors
    /// `OVERLOADED` if too many lists are in use, or they and the scans pin too much memory.
    fn retain(
        &self,
        node_id: u64,
        state: ListState,
        filter: String,
        from: Vec<u8>,
    ) -> Result<String, Failure> {
        let list = Uuid::now_v7();
        {
            let mut kept = self.kept();
            kept.shrink_to(limits::PINNED_BUFFER_BYTES_MAX)?;
            if kept.lists.len() >= limits::OPEN_LISTS_MAX && !kept.try_evict_list() {
                let message = format!("{} lists are already being read", limits::OPEN_LISTS_MAX);
                return Err(Failure::new(Reason::Overloaded, message));
            }
            kept.lists.insert(
                list,
                OpenList { state, filter, used_at: Instant::now(), is_fully_read: false },
            );
            if let Err(failure) = kept.limit_sorted_keys(list) {
                kept.lists.remove(&list);
                return Err(failure);
            }
        }
        tokio::spawn(self.clone().expire_when_idle(list));
        Ok(PageToken { node_id, list, pages_read: 1, from }.text())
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

    /// Frees the sorted keys of the least recently used list, if too many lists have some since a
    /// page of `latest` was read.
    ///
    /// # Errors
    /// `OVERLOADED` if all those lists are still sorting. Then `latest` loses its keys.
    fn limit_sorted_keys(&mut self, latest: Uuid) -> Result<(), Failure> {
        let sorted = || self.lists.iter().filter(|(_, list)| list.has_keys());
        if !self.lists.get(&latest).is_some_and(OpenList::has_keys)
            || sorted().count() <= limits::SORTED_LISTS_MAX
        {
            return Ok(());
        }

        let idlest = sorted()
            .filter(|(_, list)| list.can_lose_keys())
            .min_by_key(|(_, list)| list.used_at)
            .map(|(&id, _)| id);
        if let Some(list) = self.lists.get_mut(&idlest.unwrap_or(latest)) {
            list.state.sorted = Arc::default();
        }
        if idlest.is_none() {
            let message = format!("{} lists are already being sorted", limits::SORTED_LISTS_MAX);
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

    use stampede_domain::series::SeriesTerms;
    use stampede_domain::{
        AccountId, Command, LedgerTime, OrderId, Quantity, SeriesCode, StampNumber,
    };
    use stampede_storage::{
        CommandBatch, CommittedEntry, EntryBody, LedgerStore, LogPosition, MemoryBudget,
        RocksLedger,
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
        OpenList {
            state: ListState {
                view: ledger.view(),
                read_position: v1::ReadMark::default(),
                sorted: Arc::default(),
            },
            filter: String::new(),
            used_at: Instant::now() + Duration::from_secs(3_600),
            is_fully_read: false,
        }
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

    /// Returns `count` lists of an account with two orders, each after its first order.
    async fn sorted_lists(ledger: &RocksLedger, count: usize) -> Vec<ListState> {
        let series = SeriesCode::new("CPN").unwrap();
        let first = StampNumber::new(0).unwrap();
        let terms = SeriesTerms::new(series, first, 99, 10_000, 3_000, [7; 8]).unwrap();
        let account = AccountId::new("shop.buyer").unwrap();
        let place = |id| Command::PlaceOrder {
            order: OrderId::from_bytes([id; 16]),
            account: account.clone(),
            series,
            quantity: Quantity::new(1).unwrap(),
        };
        let commands = vec![Command::OpenSeries(terms), place(1), place(2)];
        let body = EntryBody::Commands(CommandBatch::new(LedgerTime(1_000), commands));
        let position = LogPosition { term: 1, index: 0 };
        ledger.apply(vec![CommittedEntry { position, body }]).await.unwrap();

        let begin = |_| {
            let (view, mut sorted) = (ledger.view(), SortedKeys::default());
            while sorted.is_walking() {
                view.account_orders_page(&account, &mut sorted, &[], 1, |_| true).unwrap();
            }
            let sorted = Arc::new(Mutex::new(sorted));
            ListState { view, read_position: v1::ReadMark::default(), sorted }
        };
        (0..count).map(begin).collect()
    }

    #[tokio::test]
    async fn oldest_sorted_list_gives_its_keys_to_a_new_one_unless_all_are_sorting() {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_ledger(dir.path());
        let states = sorted_lists(&ledger, limits::SORTED_LISTS_MAX + 2).await;
        let paginator = Paginator::default();
        let retain = |state: &ListState| paginator.retain(1, state.clone(), String::new(), vec![]);
        let have_keys = || paginator.kept().lists.values().map(OpenList::has_keys).collect();

        for state in &states[..=limits::SORTED_LISTS_MAX] {
            retain(state).unwrap();
        }
        let kept: Vec<bool> = have_keys();
        assert_eq!(kept, [&[false][..], &[true; limits::SORTED_LISTS_MAX]].concat());

        let being_read: Vec<_> = states.iter().map(|state| state.sorted.lock()).collect();
        assert_eq!(retain(states.last().unwrap()).unwrap_err().reason, Reason::Overloaded);
        drop(being_read);
        assert_eq!(have_keys(), kept);
    }

    #[tokio::test]
    async fn new_list_is_refused_while_every_place_has_a_busy_one() {
        let dir = tempfile::tempdir().unwrap();
        let ledger = open_ledger(dir.path());
        let busy = busy_list(&ledger, 0).await;
        let paginator = Paginator::default();
        for _ in 0..limits::OPEN_LISTS_MAX {
            let list = OpenList { state: busy.state.clone(), filter: String::new(), ..busy };
            paginator.kept().lists.insert(Uuid::now_v7(), list);
        }
        let retain = || paginator.retain(1, busy.state.clone(), String::new(), Vec::new());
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
