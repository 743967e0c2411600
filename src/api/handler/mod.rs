//! Request handler: the one path of every write and read of the public API.
//!
//! It calls the node and converts the result for the client. Serial codes are generated here: the
//! ledger holds only numbers, and the key stays in this process.

mod accounts;
mod key_check;
mod present;
pub mod read_pool;
mod read_timer;
mod submit;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use key_check::Keys;
pub(crate) use present::Executed;
use read_pool::{Lane, ReadPool, ReadPoolError};
use read_timer::ReadTimer;
use stampede_base::metrics::Counter;
use stampede_base::trace::{Phase, Spans};
use stampede_consensus::{Consistency, ReadError};
use stampede_domain::serial_keys::KeyRing;
use stampede_domain::{
    Command, DrillId, KeyCheck, LedgerView, Order, OrderId, Outcome, SerialRange, StampNumber,
    serial_code,
};
use stampede_net::errors::{Failure, OnStorageError, Reason, stop_for};
use stampede_net::security::Rights;
use stampede_proto::v1;
use stampede_storage::StorageError;

use crate::admission::concurrency_limit::ConcurrencyLimiter;
use crate::ledger_node::LedgerNode;
use crate::{limits, wire};

/// Number of serial codes that still fit in a response.
pub struct CodeBudget(u32);

impl CodeBudget {
    pub fn per_response(rights: &Rights) -> Self {
        Self(if rights.sees_codes() { limits::RESPONSE_CODES_MAX } else { 0 })
    }
}

/// Request handler. Clones are cheap and share their state.
pub struct Handler<N> {
    inner: Arc<Inner<N>>,
    /// The drill whose ledger every write and read uses in place of the real one.
    drill: Option<DrillId>,
}

struct Inner<N> {
    node: N,
    real_keys: Keys,
    drill_keys: Keys,
    reads: ReadPool,
    limiter: Arc<ConcurrencyLimiter>,
    on_storage_error: OnStorageError,
}

impl<N> Clone for Handler<N> {
    fn clone(&self) -> Self {
        Self { inner: self.inner.clone(), drill: self.drill }
    }
}

impl<N: LedgerNode> Handler<N> {
    /// # Errors
    /// The read threads could not be spawned.
    pub fn start(
        node: N,
        keys: KeyRing,
        on_storage_error: OnStorageError,
    ) -> std::io::Result<Self> {
        let reads = ReadPool::start()?;
        let real_keys = Keys::new(keys);
        let drill_keys = Keys::for_drills();
        let inner =
            Inner { node, real_keys, drill_keys, reads, limiter: Arc::default(), on_storage_error };
        Ok(Self { inner: Arc::new(inner), drill: None })
    }

    /// Returns the handler of a drill's ledger, or of the real one.
    #[must_use]
    pub fn for_ledger(&self, drill: Option<DrillId>) -> Self {
        Self { drill, ..self.clone() }
    }

    pub const fn drill(&self) -> Option<DrillId> {
        self.drill
    }

    fn key_state(&self) -> &Keys {
        if self.drill.is_some() { &self.inner.drill_keys } else { &self.inner.real_keys }
    }

    pub fn limiter(&self) -> &Arc<ConcurrencyLimiter> {
        &self.inner.limiter
    }

    /// Returns the counter of the ledger records that the read pool has read.
    #[must_use]
    pub fn records_read(&self) -> Arc<Counter> {
        Arc::clone(&self.inner.reads.records_read)
    }

    #[must_use]
    pub fn node(&self) -> &N {
        &self.inner.node
    }

    /// Returns the key check of this node's first serial key.
    #[must_use]
    pub fn key_check(&self) -> KeyCheck {
        self.keys().first().key_check()
    }

    #[must_use]
    pub fn keys(&self) -> &KeyRing {
        &self.key_state().held
    }

    /// Submits one command. Its outcome may be a refusal.
    pub async fn execute(
        &self,
        command: Command,
        within: Duration,
    ) -> Result<(v1::Receipt, Outcome), Failure> {
        let submitted = self.submit(vec![command], within).await?;
        let reply = submitted.replies.into_iter().next().ok_or_else(unexpected_reply)?;
        Ok((wire::receipt(reply.place, reply.replayed, submitted.term), reply.outcome))
    }

    /// Converts a range of serial numbers to its wire form. The codes are included only if all of
    /// them fit into the response.
    pub async fn range_with_codes(
        &self,
        range: &SerialRange,
        deadline: Instant,
        budget: &mut CodeBudget,
    ) -> Result<v1::SerialRange, Failure> {
        let quantity = range.quantity.get();
        if quantity > budget.0 {
            return Ok(wire::serial_range(range, Vec::new()));
        }
        let key = self.code_key(range.series, self.key_of_series(range.series, deadline).await?);
        let mut codes = Vec::with_capacity(quantity as usize);
        for number in range.numbers() {
            let number = StampNumber::new(number).map_err(|error| {
                let cause = format!("serial number {error}");
                self.stop_for(StorageError::Corrupt {
                    what: format!("range of series {}", range.series),
                    cause,
                })
            })?;
            codes.push(serial_code::encode(&key, range.series, number).as_str().to_owned());
            budget.0 -= 1;
            if budget.0.is_multiple_of(limits::CODES_PER_YIELD) {
                tokio::task::yield_now().await;
            }
        }
        Ok(wire::serial_range(range, codes))
    }

    /// Reads one state of the ledger, off the async workers.
    pub async fn read<T: Send + 'static>(
        &self,
        consistency: Consistency,
        within: Duration,
        look_up: impl FnOnce(&N::View) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<(v1::ReadMark, T), Failure> {
        let deadline = tokio::time::Instant::now() + within;
        let (read_position, view) = self.state(consistency, within).await?;
        // The view holds a store snapshot, so it is dropped on the read thread too.
        let found = self.look_up(deadline, move || look_up(&view)).await?;
        Ok((read_position, found))
    }

    /// Like [`Self::read`], for a read of only a few records. It runs on the current thread if the
    /// records are in memory, and on the read pool otherwise.
    pub(super) async fn short_read<T: Send + 'static>(
        &self,
        consistency: Consistency,
        within: Duration,
        look_up: impl Fn(&N::View) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<(v1::ReadMark, T), Failure> {
        let deadline = tokio::time::Instant::now() + within;
        let (read_position, view) = self.state(consistency, within).await?;
        if let Some(found) = Self::find_in_memory(&view, &look_up) {
            return Ok((read_position, found));
        }
        let found = self.look_up(deadline, move || look_up(&view)).await?;
        Ok((read_position, found))
    }

    /// Returns an order as this node knows it, for metrics and logs, or `None` if it is unknown or
    /// not read in time. A read from the disk queues like a page, so it delays no point read.
    pub async fn peek_order(&self, order: OrderId, within: Duration) -> Option<Order> {
        let deadline = tokio::time::Instant::now() + within;
        let read = self.inner.node.read(Consistency::Stale, within).await.ok()?;
        let view = self.own_ledger(read.view).ok()?;
        if let Some(found) =
            Self::find_in_memory(&view, &|view: &N::View| view.get::<Order>(&order))
        {
            return found;
        }
        self.look_up_in(Lane::Labels, deadline, move || view.get::<Order>(&order)).await.ok()?
    }

    /// Runs `look_up` without touching the disk, and returns `None` on any failure. The caller then
    /// repeats the look-up on the read pool, so a real storage error is still reported.
    fn find_in_memory<T>(
        view: &N::View,
        look_up: &impl Fn(&N::View) -> Result<T, StorageError>,
    ) -> Option<T> {
        let view = N::memory_only(view)?;
        catch_unwind(AssertUnwindSafe(|| look_up(&view))).ok()?.ok()
    }

    /// Returns a view of this handler's ledger, with its read position.
    async fn state(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> Result<(v1::ReadMark, N::View), Failure> {
        Spans::current().begin(Phase::Read);
        let read = self.inner.node.read(consistency, within).await.map_err(|error| {
            let leader = match &error {
                ReadError::Retry { leader, .. } => *leader,
                ReadError::Stopped(_) => None,
            };
            self.with_leader(Failure::from(&error), leader)
        })?;
        // This does not block, because a view keeps the real ledger's totals in memory.
        let ledger_time = read.view.totals().map_err(|error| self.stop_for(error))?.ledger_time;
        let read_position =
            v1::ReadMark { read_index: read.index, ledger_time_ms: wire::ms(ledger_time.0) };
        Ok((read_position, self.own_ledger(read.view)?))
    }

    /// Reads the ledger for the response to a write at `log_index`. The write was executed, so
    /// any failure is an unknown outcome for the client.
    pub(super) async fn read_after_write<T: Send + 'static>(
        &self,
        log_index: u64,
        deadline: Instant,
        look_up: impl FnOnce(&N::View) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (_, found) = self.read_from(log_index, deadline, look_up).await?;
        Ok(found)
    }

    /// Like [`Self::read_after_write`], but tries the current thread first, as [`Self::short_read`]
    /// does.
    pub async fn short_read_after_write<T: Send + 'static>(
        &self,
        log_index: u64,
        deadline: Instant,
        look_up: impl Fn(&N::View) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (_, view) = self.state_from(log_index, deadline).await?;
        if let Some(found) = Self::find_in_memory(&view, &look_up) {
            return Ok(found);
        }
        self.look_up_after_write(deadline, move || look_up(&view)).await
    }

    /// Like [`Self::read_after_write`], and also returns the index of the state. The read is
    /// linearizable unless this node has applied `log_index`.
    pub(super) async fn read_from<T: Send + 'static>(
        &self,
        log_index: u64,
        deadline: Instant,
        look_up: impl FnOnce(&N::View) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<(u64, T), Failure> {
        let (index, view) = self.state_from(log_index, deadline).await?;
        let found = self.look_up_after_write(deadline, move || look_up(&view)).await?;
        Ok((index, found))
    }

    /// Returns a view that includes the write at `log_index`, and the view's last applied index.
    async fn state_from(
        &self,
        log_index: u64,
        deadline: Instant,
    ) -> Result<(u64, N::View), Failure> {
        let unknown = |message: String| Failure::new(Reason::OutcomeUnknown, message);
        let read = |consistency| {
            self.inner.node.read(consistency, deadline.saturating_duration_since(Instant::now()))
        };
        // A forwarded command may be answered before this node has applied it.
        let stampede_consensus::Read { view, index, .. } = match read(Consistency::Stale).await {
            Ok(applied) if applied.index >= log_index => applied,
            _ => {
                read(Consistency::Linearizable).await.map_err(|error| unknown(error.to_string()))?
            }
        };
        let view = self.own_ledger(view).map_err(|failure| unknown(failure.message))?;
        Ok((index, view))
    }

    /// If this handler serves a drill, returns the view of that drill's ledger. Otherwise returns
    /// `view` unchanged.
    fn own_ledger(&self, view: N::View) -> Result<N::View, Failure> {
        let Some(drill) = self.drill else { return Ok(view) };
        N::view_of_drill(&view, drill)
            .ok_or_else(|| Failure::new(Reason::LevelTooLow, "this node has no drill ledgers"))
    }

    async fn look_up_after_write<T: Send + 'static>(
        &self,
        deadline: Instant,
        look_up: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (timer, job) = ReadTimer::attach(look_up);
        let found =
            self.await_read(deadline.into(), &timer, self.inner.reads.run_unshed(job)).await;
        found.map_err(|failure| Failure::new(Reason::OutcomeUnknown, failure.message))
    }

    /// Runs `look_up` on the read pool, off the async workers.
    pub async fn look_up<T: Send + 'static>(
        &self,
        deadline: tokio::time::Instant,
        look_up: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (timer, job) = ReadTimer::attach(look_up);
        self.await_read(deadline, &timer, self.inner.reads.run(job)).await
    }

    /// Like [`Self::look_up`], for a page of history or a list, which must not delay point reads.
    /// A caller's pages are read one at a time, at a lower priority than sales.
    pub async fn look_up_page<T: Send + 'static>(
        &self,
        deadline: tokio::time::Instant,
        look_up: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        self.look_up_in(Lane::Lists, deadline, look_up).await
    }

    /// Like [`Self::look_up_page`], for a page about `subject`, such as an account. It does not
    /// queue behind the caller's pages about another subject, so a portal's buyers do not wait for
    /// its largest account.
    pub async fn look_up_page_about<T: Send + 'static>(
        &self,
        subject: String,
        deadline: tokio::time::Instant,
        look_up: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (timer, job) = ReadTimer::attach(look_up);
        self.await_read(deadline, &timer, self.inner.reads.run_page(Lane::Lists, subject, job))
            .await
    }

    /// Like [`Self::look_up_page`], but queues in `lane`, which also sets the priority.
    pub async fn look_up_in<T: Send + 'static>(
        &self,
        lane: Lane,
        deadline: tokio::time::Instant,
        look_up: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let (timer, job) = ReadTimer::attach(look_up);
        self.await_read(deadline, &timer, self.inner.reads.run_page(lane, String::new(), job)).await
    }

    async fn await_read<T>(
        &self,
        deadline: tokio::time::Instant,
        timer: &ReadTimer,
        read: impl Future<Output = Result<Result<T, StorageError>, ReadPoolError>>,
    ) -> Result<T, Failure> {
        let is_short = deadline < tokio::time::Instant::now() + limits::READ_SLOW_AFTER;
        let slow = |_| match is_short {
            true => {
                Failure::new(Reason::NotInTime, "the deadline passed before the ledger was read")
            }
            false => timer.failure(Instant::now()),
        };
        let looked_up = tokio::time::timeout_at(deadline, read).await.map_err(slow)?;
        looked_up.map_err(|error| self.pool_failure(error))?.map_err(|error| self.stop_for(error))
    }

    fn pool_failure(&self, error: ReadPoolError) -> Failure {
        match error {
            ReadPoolError::Overloaded => Failure::new(Reason::Overloaded, error.to_string()),
            ReadPoolError::Panicked => {
                let cause = error.to_string();
                (self.inner.on_storage_error)(&StorageError::Io {
                    operation: "read the ledger",
                    cause: cause.clone(),
                });
                Failure::new(Reason::NodeStopped, cause)
            }
        }
    }

    pub fn stop_for(&self, error: StorageError) -> Failure {
        stop_for(&self.inner.on_storage_error, &error)
    }

    pub fn with_leader(&self, failure: Failure, leader: Option<u64>) -> Failure {
        let address = leader.and_then(|id| self.inner.node.client_address(id));
        failure.with_leader(leader, address)
    }
}

/// Error for a reply that belongs to another kind of command. That is a bug, never a refusal.
pub fn unexpected_reply() -> Failure {
    Failure::new(Reason::OutcomeUnknown, "the ledger's reply does not match the command")
}
