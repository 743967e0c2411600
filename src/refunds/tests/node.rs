//! In-memory node, which applies the ledger's real rules at a time that the test sets.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use stampede_consensus::{Consistency, Read, ReadError, SubmitError, Submitted};
use stampede_domain::{
    Command, DocumentDigest, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Order, OrderId,
    Payment, PaymentName, Place, Policy, Refund, Reply, Series, SeriesCode, StampNumber, Stamping,
    Totals, apply_at_level,
};
use stampede_storage::StorageError;
use stampede_transport::ledger_node::LedgerNode;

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
        let Ok(decision) =
            apply_at_level(&self.ledger, FeatureLevel::LATEST, place, self.now, command);
        decision.changes.into_iter().for_each(|change| self.ledger.absorb(change));
        decision.reply
    }
}

macro_rules! forward {
    ($($name:ident($($argument:ident: $type:ty),*) -> $found:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> Result<$found, StorageError> {
            let Ok(found) = self.ledger.$name($($argument),*);
            Ok(found)
        })*
    };
}

impl LedgerView for State {
    type Error = StorageError;

    forward! {
        series(code: SeriesCode) -> Option<Series>;
        first_series() -> Option<Series>;
        order(id: OrderId) -> Option<Order>;
        payment(name: &PaymentName) -> Option<Payment>;
        refund(payment: &PaymentName) -> Option<Refund>;
        stamping(order: OrderId, document: DocumentDigest) -> Option<Stamping>;
        policy(version: u32) -> Option<Policy>;
        expiring(until: LedgerTime, limit: usize) -> Vec<Order>;
        holder(series: SeriesCode, number: StampNumber) -> Option<OrderId>;
        document(series: SeriesCode, number: StampNumber) -> Option<DocumentDigest>;
        refunds_due(after: Option<Place>, limit: usize) -> Vec<Refund>;
        unapplied_payments(order: OrderId, limit: usize) -> Vec<Payment>;
    }

    fn totals(&self) -> Result<Totals, StorageError> {
        let Ok(totals) = self.ledger.totals();
        Ok(Totals { ledger_time: self.now, ..totals })
    }
}

#[derive(Clone)]
pub(super) struct MemoryNode(pub(super) Arc<Mutex<State>>);

impl LedgerNode for MemoryNode {
    type View = State;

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
