//! In-memory node, which applies the ledger's real rules at a time that the test sets.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::{Consistency, Read, ReadError, SubmitError, Submitted};
use stampede_domain::ledger::{DrillView, Fallible, LookUp, Record};
use stampede_domain::{
    Command, DrillId, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Place, Reply, Totals,
    apply, forward_queries,
};
use stampede_storage::StorageError;

/// A time in 2100. The engine uses the later of the ledger's time and the wall clock.
const START: LedgerTime = LedgerTime(4_102_444_800_000);

#[derive(Clone)]
pub(super) struct State {
    ledger: MemoryLedger,
    index: u64,
    pub(super) now: LedgerTime,
}

impl State {
    pub(super) fn new() -> Self {
        Self { ledger: MemoryLedger::default(), index: 0, now: START }
    }

    pub(super) fn apply(&mut self, command: &Command) -> Reply {
        self.index += 1;
        let place = Place { log_index: self.index, offset: 0 };
        let Ok(decision) = apply(&self.ledger, FeatureLevel::LATEST, place, self.now, command);
        decision.changes.into_iter().for_each(|change| self.ledger.absorb(change));
        decision.reply
    }
}

impl Fallible for State {
    type Error = StorageError;
}

impl<R: Record> LookUp<R> for State {
    fn look_up(&self, key: &R::Key) -> Result<Option<R>, StorageError> {
        Ok(self.ledger.peek::<R>(key).cloned())
    }
}

impl LedgerView for State {
    forward_queries!(indexes, this => this.ledger, |never| match never {});

    fn totals(&self) -> Result<Totals, StorageError> {
        let Ok(totals) = self.ledger.totals();
        Ok(Totals { ledger_time: self.now, ..totals })
    }

    fn feature_level(&self) -> Result<FeatureLevel, StorageError> {
        Ok(FeatureLevel::LATEST)
    }

    fn drill(&self, _: DrillId) -> Result<DrillView<'_, StorageError>, StorageError> {
        unreachable!("these tests use no drill")
    }
}

#[derive(Clone)]
pub(super) struct MemoryNode(pub(super) Arc<Mutex<State>>);

impl LedgerNode for MemoryNode {
    type View = State;

    stampede_testkit::stub_ledger_node!();

    async fn submit(&self, commands: Vec<Command>, _: Duration) -> Result<Submitted, SubmitError> {
        let mut state = self.0.lock().unwrap();
        let replies = commands.iter().map(|command| state.apply(command)).collect();
        Ok(Submitted { term: 1, replies })
    }

    async fn read(&self, _: Consistency, _: Duration) -> Result<Read<State>, ReadError> {
        let view = self.0.lock().unwrap().clone();
        Ok(Read { index: view.index, term: 1, view })
    }

    fn level(&self) -> FeatureLevel {
        FeatureLevel::LATEST
    }

    fn client_address(&self, _: u64) -> Option<String> {
        None
    }
}
