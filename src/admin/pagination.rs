//! Pagination in which all pages of a list come from one ledger state.
//!
//! The first page is a linearizable read. If more pages follow, its snapshot is retained for them.
//! A page token names this node, the list and the position to continue from. Snapshots pin old
//! records and files in the store, so their number is limited and idle ones expire.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use stampede_consensus::Consistency;
use stampede_proto::v1;
use stampede_storage::{Page, RocksView, StorageError};
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::handler::Handler;
use stampede_transport::ledger_node::ClusterNode;
use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

use crate::limits;

/// Snapshot and filter of one list.
#[derive(Clone)]
struct OpenList {
    view: RocksView,
    mark: v1::ReadMark,
    filter: String,
    used_at: Instant,
    /// The last page has been read. The list is retained in case the client did not receive it.
    is_fully_read: bool,
}

/// Lists that are being paged through. Clones are cheap and share their state.
#[derive(Clone, Default)]
pub struct Paginator {
    kept: Arc<Mutex<BTreeMap<Uuid, OpenList>>>,
}

/// Position from which a list continues.
#[derive(Debug, Clone, PartialEq, Eq)]
struct PageToken {
    node_id: u64,
    list: Uuid,
    from: Vec<u8>,
}

impl PageToken {
    /// Returns `None` if `text` is not a token.
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '.');
        let node_id = parts.next()?;
        let list = parts.next()?;
        let from = parts.next()?;
        Some(Self {
            node_id: node_id.parse().ok()?,
            list: list.parse().ok()?,
            from: hex::decode(from).ok()?,
        })
    }

    fn text(&self) -> String {
        format!("{}.{}.{}", self.node_id, self.list, hex::encode(&self.from))
    }
}

impl Paginator {
    /// Reads one page. Returns its read mark, its records and the next page's token, which is empty
    /// after the last page.
    pub async fn page<R: Send + 'static>(
        &self,
        handler: &Handler<ClusterNode>,
        token: &str,
        filter: String,
        within: Duration,
        read: impl FnOnce(&RocksView, &[u8]) -> Result<Page<R>, StorageError> + Send + 'static,
    ) -> Result<(v1::ReadMark, Vec<R>, String), Failure> {
        let node_id = handler.node().status().node_id;
        if token.is_empty() {
            let first = move |view: &RocksView| Ok((view.clone(), read(view, &[])?));
            let (mark, (view, page)) =
                handler.read(Consistency::Linearizable, within, first).await?;
            let next =
                page.next.map(|from| self.retain(node_id, view, mark, filter, from)).transpose()?;
            return Ok((mark, page.records, next.unwrap_or_default()));
        }
        let (token, view, mark) = self.resume(node_id, token, &filter)?;
        let from = token.from.clone();
        let page = handler.look_up(Instant::now() + within, move || read(&view, &from)).await?;
        let next = match page.next {
            Some(from) => PageToken { from, ..token }.text(),
            None => {
                if let Some(list) = self.kept().get_mut(&token.list) {
                    list.is_fully_read = true;
                }
                String::new()
            }
        };
        Ok((mark, page.records, next))
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<Uuid, OpenList>> {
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
    ) -> Result<(PageToken, RocksView, v1::ReadMark), Failure> {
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
        let Some(list) = kept.get_mut(&token.list) else {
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
        Ok((token, list.view.clone(), list.mark))
    }

    /// Retains the first page's snapshot for later pages, and returns the second page's token.
    ///
    /// # Errors
    /// `OVERLOADED` if the maximum number of lists is already open.
    fn retain(
        &self,
        node_id: u64,
        view: RocksView,
        mark: v1::ReadMark,
        filter: String,
        from: Vec<u8>,
    ) -> Result<String, Failure> {
        let list = Uuid::now_v7();
        {
            let mut kept = self.kept();
            while is_full(&kept) {
                evict_one(&mut kept)?;
            }
            kept.insert(
                list,
                OpenList { view, mark, filter, used_at: Instant::now(), is_fully_read: false },
            );
        }
        tokio::spawn(self.clone().expire_when_idle(list));
        Ok(PageToken { node_id, list, from }.text())
    }

    async fn expire_when_idle(self, list: Uuid) {
        loop {
            let idle_at = {
                let mut kept = self.kept();
                let Some(used_at) = kept.get(&list).map(|list| list.used_at) else { return };
                let idle_at = used_at + limits::LIST_IDLE_TIMEOUT;
                if idle_at <= Instant::now() {
                    kept.remove(&list);
                    return;
                }
                idle_at
            };
            sleep_until(idle_at).await;
        }
    }
}

fn is_full(kept: &BTreeMap<Uuid, OpenList>) -> bool {
    let pinned_bytes = RocksView::pinned_buffer_bytes(kept.values().map(|list| &list.view));
    kept.len() >= limits::OPEN_LISTS_MAX || pinned_bytes > limits::OPEN_LISTS_BUFFER_BYTES_MAX
}

/// Evicts a fully read list if there is one, or else the least recently used list if it has been
/// idle long enough to look abandoned.
///
/// # Errors
/// `OVERLOADED` if all lists are in use.
fn evict_one(kept: &mut BTreeMap<Uuid, OpenList>) -> Result<(), Failure> {
    let (id, idlest) = kept
        .iter()
        .min_by_key(|(_, list)| (!list.is_fully_read, list.used_at))
        .expect("the map is full");
    if !idlest.is_fully_read && idlest.used_at.elapsed() < limits::LIST_IDLE_BEFORE_EVICTION {
        let message = format!("{} lists are already being read", kept.len());
        return Err(Failure::new(Reason::Overloaded, message));
    }
    let id = *id;
    kept.remove(&id);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_round_trips_and_rejects_other_text() {
        let token = PageToken { node_id: 3, list: Uuid::from_u128(7), from: vec![3, 0, 255] };
        assert_eq!(PageToken::parse(&token.text()), Some(token.clone()));
        for text in
            ["", "3", "3.x.00", &token.text()[1..], &format!("{}0", token.text()), "é.é.é", "7.12"]
        {
            assert_eq!(PageToken::parse(text), None, "{text}");
        }
    }
}
