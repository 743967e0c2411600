//! Thread pool for ledger reads.
//!
//! A RocksDB point read takes microseconds from memory, but milliseconds from a stalling disk. A
//! few slow reads on the async workers would block every call on the node, including heartbeats.
//! This pool has few threads and a bounded queue, and a running thread takes the next read without
//! a wake-up. `spawn_blocking` offers none of that: it starts a thread for each waiting read, up to
//! 512.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};

use parking_lot::{Condvar, Mutex};
use stampede_base::metrics::Counter;
use stampede_storage::count_reads;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::admission::sharer::Sharer;
use crate::limits;

type Job = Box<dyn FnOnce() + Send>;
/// A lane and a caller, with the semaphore at which that caller's page reads wait to enter the
/// lane.
type Gate = ((usize, Sharer), Weak<Semaphore>);

/// Reason why a read produced no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadPoolError {
    #[error("too many reads are queued")]
    Overloaded,
    /// A bug, or a store in an impossible state. The node cannot continue.
    #[error("a read of the ledger panicked")]
    Panicked,
}

/// A queue for one kind of page read. The lanes take turns, so that a flood of one kind does not
/// starve the others.
#[derive(Debug, Clone, Copy)]
pub enum Lane {
    Lists,
    Feed,
    Deliveries,
}

/// Handle to the pool. Clones are cheap, and the threads exit when the last one is dropped.
#[derive(Clone)]
pub(crate) struct ReadPool {
    jobs: Arc<Sender>,
    history: Arc<Semaphore>,
    /// One semaphore for each [`Lane`], with one permit each. A read must hold its lane's permit
    /// before it queues for `history`, so the lanes take turns.
    lanes: Arc<[Semaphore; 3]>,
    /// One gate for each lane and caller. A read must hold its gate's permit before it queues for
    /// the lane, so callers take turns within a lane.
    gates: Arc<Mutex<Vec<Gate>>>,
    /// Each waiting job holds a permit, which bounds the queue.
    queue_slots: Arc<Semaphore>,
    /// The look-ups and cursor moves of all finished reads.
    pub(super) records_read: Arc<Counter>,
}

impl ReadPool {
    /// # Errors
    /// A thread could not be spawned.
    pub(crate) fn start() -> std::io::Result<Self> {
        let jobs = Arc::new(Sender(Arc::default()));
        for number in 0..limits::READ_THREADS {
            let queue = Arc::clone(&jobs.0);
            std::thread::Builder::new()
                .name(format!("ledger-read-{number}"))
                .spawn(move || work(&queue))?;
        }
        Ok(Self {
            jobs,
            history: Arc::new(Semaphore::new(limits::HISTORY_READ_THREADS)),
            lanes: Arc::new(std::array::from_fn(|_| Semaphore::new(1))),
            gates: Arc::default(),
            queue_slots: Arc::new(Semaphore::new(stampede_consensus::limits::READS_WAITING_MAX)),
            records_read: Arc::default(),
        })
    }

    /// Returns whether the next read would be shed.
    #[must_use]
    pub(crate) fn is_full(&self) -> bool {
        self.queue_slots.available_permits() == 0
    }

    /// Runs `read` on one of the threads. Dropping the future cancels it unless it has begun.
    ///
    /// # Errors
    /// See [`ReadPoolError`].
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        let slot =
            self.queue_slots.clone().try_acquire_owned().map_err(|_| ReadPoolError::Overloaded)?;
        self.run_in(slot, read).await
    }

    /// Like [`Self::run`], but waits for room in the queue instead of failing. It serves the
    /// response to a write that has already taken effect. Admission control on writes limits how
    /// many such reads can wait.
    pub(super) async fn run_unshed<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        self.run_in(
            self.queue_slots.clone().acquire_owned().await.expect("the semaphore is never closed"),
            read,
        )
        .await
    }

    async fn run_in<T: Send + 'static>(
        &self,
        slot: OwnedSemaphorePermit,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        let (done, result) = oneshot::channel();
        let records_read = Arc::clone(&self.records_read);
        let job: Job = Box::new(move || {
            drop(slot);
            // Skip a read whose caller has gone away. It no longer counts towards any caller's
            // share, so such reads could otherwise keep the queue full.
            if !done.is_closed() {
                let (found, records) = count_reads(read);
                records_read.add(usize::try_from(records).unwrap_or(usize::MAX));
                drop(done.send(found));
            }
        });
        self.jobs.send(job);
        result.await.map_err(|_| ReadPoolError::Panicked)
    }

    /// Runs the read of a page of history or of a list. Page reads use at most
    /// [`limits::HISTORY_READ_THREADS`] threads at a time.
    ///
    /// # Errors
    /// See [`ReadPoolError`].
    pub(crate) async fn run_page<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        self.run_page_in(Lane::Lists, read).await
    }

    /// Like [`Self::run_page`], in the given lane. The read at the front of a lane waits for at
    /// most one read from each other lane.
    pub(super) async fn run_page_in<T: Send + 'static>(
        &self,
        lane: Lane,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        let own = self
            .gate((lane as usize, Sharer::current()))
            .acquire_owned()
            .await
            .expect("the semaphore is never closed");
        let first =
            self.lanes[lane as usize].acquire().await.expect("the semaphore is never closed");
        let turn =
            self.history.clone().acquire_owned().await.expect("the semaphore is never closed");
        drop((first, own));
        // Hold the permit until the page has been read, even if the caller stops waiting.
        self.run(move || (read(), turn).0).await
    }

    /// Returns the gate of a lane and a caller, creating it if needed. A gate is freed once no read
    /// waits for it or holds it.
    fn gate(&self, key: (usize, Sharer)) -> Arc<Semaphore> {
        let mut gates = self.gates.lock();
        gates.retain(|(_, gate)| gate.strong_count() > 0);
        let open =
            gates.iter().filter(|(owner, _)| *owner == key).find_map(|(_, gate)| gate.upgrade());
        open.unwrap_or_else(|| {
            let gate = Arc::new(Semaphore::new(1));
            gates.push((key, Arc::downgrade(&gate)));
            gate
        })
    }
}

/// Job queue in which a new job wakes at most one thread. A channel with its receiver behind a lock
/// would wake two: the thread that receives the job, and the thread that waits for the lock.
#[derive(Default)]
struct Queue {
    state: Mutex<QueueState>,
    changed: Condvar,
}

#[derive(Default)]
struct QueueState {
    jobs: VecDeque<Job>,
    is_closed: bool,
}

impl Queue {
    /// Waits for a job. Returns `None` once the queue is closed and empty.
    fn next_job(&self) -> Option<Job> {
        let mut state = self.state.lock();
        while state.jobs.is_empty() && !state.is_closed {
            self.changed.wait(&mut state);
        }
        state.jobs.pop_front()
    }
}

/// The sending end of a queue. Dropping it closes the queue.
struct Sender(Arc<Queue>);

impl Sender {
    fn send(&self, job: Job) {
        self.0.state.lock().jobs.push_back(job);
        self.0.changed.notify_one();
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        self.0.state.lock().is_closed = true;
        self.0.changed.notify_all();
    }
}

fn work(queue: &Queue) {
    while let Some(job) = queue.next_job() {
        // The panic is printed to standard error, and the caller sees its channel close. The thread
        // survives to serve other reads.
        let _ = catch_unwind(AssertUnwindSafe(job));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn panicking_read_is_reported_and_threads_survive() {
        let threads = ReadPool::start().unwrap();
        // More panics than there are threads.
        for _ in 0..=limits::READ_THREADS {
            assert_eq!(
                threads.run(|| panic!("intentional test panic")).await,
                Err::<(), _>(ReadPoolError::Panicked)
            );
        }
        assert_eq!(threads.run(|| 7).await, Ok(7));
    }

    #[tokio::test]
    async fn callers_take_turns_with_their_pages() {
        let threads = ReadPool::start().unwrap();
        let order = Arc::new(Mutex::new(Vec::new()));
        let busy = threads.history.clone().try_acquire_owned().unwrap();
        let pages = [1_u8, 1, 1, 2].map(|host| {
            let order = order.clone();
            Sharer::Address([192, 0, 2, host].into())
                .scope(threads.run_page(move || order.lock().push(host)))
        });
        futures_util::future::join(
            futures_util::future::join_all(pages),
            async move { drop(busy) },
        )
        .await;
        assert_eq!(*order.lock(), [1, 2, 1, 1]);
    }

    #[tokio::test]
    async fn abandoned_read_is_skipped() {
        use futures_util::FutureExt as _;
        let threads = ReadPool::start().unwrap();
        let busy = Arc::new(std::sync::Barrier::new(limits::READ_THREADS + 1));
        let mut blockers: Vec<_> = std::iter::repeat_n(busy.clone(), limits::READ_THREADS)
            .map(|busy| threads.run(move || busy.wait()).boxed())
            .collect();
        assert!(blockers.iter_mut().all(|blocker| blocker.now_or_never().is_none()));
        let (ran, has_run) = oneshot::channel();
        assert!(threads.run(move || ran.send(())).now_or_never().is_none());
        busy.wait();
        assert!(has_run.await.is_err());
    }

    #[tokio::test]
    async fn flood_of_lists_starves_no_other_lane() {
        let threads = ReadPool::start().unwrap();
        let order = Arc::new(Mutex::new(Vec::new()));
        let busy = threads.history.acquire().await.unwrap();
        let pages =
            [Lane::Lists; 20].into_iter().chain([Lane::Feed, Lane::Deliveries]).map(|lane| {
                let order = order.clone();
                threads.run_page_in(lane, move || order.lock().push(lane as usize))
            });
        // The pages are polled first, so all of them wait when the thread becomes free.
        futures_util::future::join(futures_util::future::join_all(pages), async { drop(busy) })
            .await;
        assert_eq!(
            order.lock()[..4],
            [Lane::Lists, Lane::Feed, Lane::Deliveries, Lane::Lists].map(|lane| lane as usize)
        );
    }

    #[tokio::test]
    async fn slow_history_pages_leave_a_thread_for_point_reads() {
        let threads = ReadPool::start().unwrap();
        let (release, held) = std::sync::mpsc::channel::<()>();
        let held = Arc::new(Mutex::new(held));
        // As many pages as there are threads, submitted first.
        let pages = (0..limits::READ_THREADS).map(|_| {
            let held = held.clone();
            threads.run_page(move || held.lock().recv().is_err())
        });
        let others = async {
            let read = tokio::time::timeout(Duration::from_secs(20), threads.run(|| 7)).await;
            drop(release);
            read
        };
        let (pages, read) =
            futures_util::future::join(futures_util::future::join_all(pages), others).await;
        assert_eq!(read, Ok(Ok(7)), "read while the pages were being read");
        assert_eq!(
            pages,
            vec![Ok(true); limits::READ_THREADS],
            "and each page was read in the end"
        );
    }
}
