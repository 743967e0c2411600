//! openraft's storage test suite, run against our log store and state machine over RocksDB.
//!
//! Every case runs. The suite takes two shortcuts that a running Raft never does, and the adapters
//! here make up for them:
//!
//! - It appends and applies from arbitrary indexes. Our stores reject a gap, because it would mean
//!   lost entries, so [`Gapless`] fills each gap with blank entries.
//! - It installs a snapshot through the sender's own handle. Ours names the sender's directory, so
//!   the files are first transferred, as the network does.

use std::io;
use std::sync::Arc;

use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use openraft::OptionalSend;
use openraft::entry::RaftEntry as _;
use openraft::storage::{EntryResponder, IOFlushed, LogState, RaftLogStorage, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft_rt_tokio::TokioRuntime;
use stampede_storage::{DataDir, MemoryBudget, RocksLedger, RocksLog, RocksSnapshot};
use tempfile::TempDir;

use super::log_store::RaftLog;
use super::state_machine::{SnapshotBuilder, StateMachine};
use crate::types::{
    Entry, LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, Vote, log_id,
};

type Config = TypeConfig<TokioRuntime>;
type Log = RaftLog<RocksLog>;
type Machine = (StateMachine<TokioRuntime, RocksLedger>, RocksLedger);

struct Gapless<T>(T);

/// Returns the blank entries between `last` and the entry `first`.
fn gap(last: Option<LogId>, first: Option<&Entry>) -> Vec<Entry> {
    let (term, next) = last.map_or((0, 0), |last| (last.leader_id.term, last.index + 1));
    let missing = next..first.map_or(0, |first| first.log_id.index);
    missing.map(|index| Entry::new_blank(log_id(term, index))).collect()
}

impl RaftLogStorage<Config> for Gapless<Log> {
    type LogReader = Log;

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Config>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let blanks = gap(self.get_log_state().await?.last_log_id, entries.first());
        self.0.append(blanks.into_iter().chain(entries), callback).await
    }

    async fn get_log_state(&mut self) -> io::Result<LogState<Config>> {
        self.0.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> Log {
        RaftLogStorage::<Config>::get_log_reader(&mut self.0).await
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        RaftLogStorage::<Config>::save_vote(&mut self.0, vote).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        RaftLogStorage::<Config>::save_committed(&mut self.0, committed).await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        RaftLogStorage::<Config>::read_committed(&mut self.0).await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        RaftLogStorage::<Config>::truncate_after(&mut self.0, last).await
    }

    async fn purge(&mut self, through: LogId) -> io::Result<()> {
        RaftLogStorage::<Config>::purge(&mut self.0, through).await
    }
}

impl RaftStateMachine<Config> for Gapless<Machine> {
    type SnapshotData = RocksSnapshot;
    type SnapshotBuilder = SnapshotBuilder<RocksLedger>;

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Config>>> + Unpin + OptionalSend,
    {
        let entries: Vec<EntryResponder<Config>> = entries.try_collect().await?;
        let blanks = gap(self.applied_state().await?.0, entries.first().map(|(entry, _)| entry));
        let all: Vec<io::Result<_>> =
            blanks.into_iter().map(|blank| (blank, None)).chain(entries).map(Ok).collect();
        self.0.0.apply(stream::iter(all)).await
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        sent: RocksSnapshot,
    ) -> io::Result<()> {
        let (machine, ledger) = &mut self.0;
        let mut receiver = ledger.resume_snapshot(sent.manifest().clone()).await.unwrap();
        let missing: Vec<_> = receiver.missing_files().map(|file| file.name.clone()).collect();
        let mut chunks = sent.chunks_of(&missing);
        while let Some(chunk) = chunks.next().await {
            receiver.write(chunk.unwrap()).await.unwrap();
        }
        machine.install_snapshot(meta, receiver.finish().await.unwrap()).await
    }

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        self.0.0.applied_state().await
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        self.0.0.get_snapshot_builder().await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot<RocksSnapshot>>> {
        self.0.0.get_current_snapshot().await
    }
}

struct Stores {
    /// Without the cache, the suite's few entries are read back from RocksDB.
    is_cached: bool,
}

impl StoreBuilder<Config, Gapless<Log>, Gapless<Machine>, TempDir> for Stores {
    async fn build(
        &self,
    ) -> Result<(TempDir, Gapless<Log>, Gapless<Machine>), openraft::StorageError<Config>> {
        let dir = tempfile::tempdir().unwrap();
        let (log, ledger) =
            DataDir::open(dir.path(), 1).unwrap().open_stores(MemoryBudget::default()).unwrap();
        let (log, _) = RaftLog::open(log).await.unwrap();
        let log = if self.is_cached { log } else { log.without_cache() };
        let (machine, _) = StateMachine::new(ledger.clone(), Arc::default(), log.failure().clone());
        Ok((dir, Gapless(log), Gapless((machine, ledger))))
    }
}

#[tokio::test]
async fn suite_passes_with_entries_read_from_the_cache() {
    Suite::test_all(Stores { is_cached: true }).await.unwrap();
}

#[tokio::test]
async fn suite_passes_with_entries_read_from_disk() {
    Suite::test_all(Stores { is_cached: false }).await.unwrap();
}
