//! Thread pool for ledger reads.
//!
//! A RocksDB point read takes microseconds from memory, but milliseconds from a stalling disk. A
//! few slow reads on the async workers would block every call on the node, including heartbeats.
//! This pool has few threads and a bounded queue, and a running thread takes the next read without
//! a wake-up. `spawn_blocking` offers none of that: it starts a thread for each waiting read, up to
//! 512.
//!
//! A point read goes straight to the threads, and one thread is always left for such reads. A page
//! of a list or of history first passes three [gates](Gate), so that slow pages delay other pages
//! as little as possible. Lists have threads of their own, at a lower priority, so that on a busy
//! machine they leave the CPU to sales.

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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lane {
    /// The only lane that is read at a lower priority.
    Lists,
    Feed,
    Deliveries,
    Archive,
    Refunds,
    Recovery,
    /// The orders that label the metrics and logs of payment notifications.
    Labels,
}

/// A queue that admits one page read at a time. A read passes the gates in this order.
#[derive(PartialEq, Eq)]
enum Gate {
    /// A caller's pages about one subject, such as an account. It is held until the page has been
    /// read. So they use one thread however many there are, and leave another to other subjects.
    Subject(Lane, Sharer, String),
    /// It is held until the read has a thread, so the callers take turns within a lane.
    Caller(Lane, Sharer),
    /// It is held until the read has a thread, so the lanes take turns.
    Lane(Lane),
}

/// A gate with its semaphore, which is freed once no read waits for it or holds it.
type OpenGate = (Gate, Weak<Semaphore>);

/// Handle to the pool. Clones are cheap, and the threads exit when the last one is dropped.
#[derive(Clone)]
pub(crate) struct ReadPool {
    /// They serve point reads, and all lanes but that of lists.
    urgent: Arc<Threads>,
    lists: Arc<Threads>,
    gates: Arc<Mutex<Vec<OpenGate>>>,
    /// Each waiting job holds a permit, which bounds the queue.
    queue_slots: Arc<Semaphore>,
    /// The look-ups and cursor moves of all finished reads.
    pub(super) records_read: Arc<Counter>,
}

impl ReadPool {
    /// # Errors
    /// A thread could not be spawned.
    pub(crate) fn start() -> std::io::Result<Self> {
        Ok(Self {
            urgent: Threads::start("ledger-read", limits::READ_THREADS, || ())?,
            lists: Threads::start("ledger-list", limits::PAGE_READ_THREADS, lower_priority)?,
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
        self.run_in(&self.urgent, self.free_slot()?, read).await
    }

    fn free_slot(&self) -> Result<OwnedSemaphorePermit, ReadPoolError> {
        self.queue_slots.clone().try_acquire_owned().map_err(|_| ReadPoolError::Overloaded)
    }

    /// Like [`Self::run`], but waits for room in the queue instead of failing. It serves the
    /// response to a write that has already taken effect. Admission control on writes limits how
    /// many such reads can wait.
    pub(super) async fn run_unshed<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        self.run_in(&self.urgent, acquire(self.queue_slots.clone()).await, read).await
    }

    async fn run_in<T: Send + 'static>(
        &self,
        threads: &Threads,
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
        threads.send(job);
        result.await.map_err(|_| ReadPoolError::Panicked)
    }

    /// Runs the read of a page of history or of a list, once it has passed its gates. Lists use at
    /// most [`limits::PAGE_READ_THREADS`] threads at a time, and so do the other lanes together.
    ///
    /// # Errors
    /// See [`ReadPoolError`].
    pub(super) async fn run_page<T: Send + 'static>(
        &self,
        lane: Lane,
        subject: String,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadPoolError> {
        let threads = if lane == Lane::Lists { &self.lists } else { &self.urgent };
        let caller = Sharer::current();
        let subjects_turn = acquire(self.gate(Gate::Subject(lane, caller, subject))).await;
        let callers_turn = acquire(self.gate(Gate::Caller(lane, caller))).await;
        let lanes_turn = acquire(self.gate(Gate::Lane(lane))).await;
        let thread = acquire(threads.pages.clone()).await;
        drop((lanes_turn, callers_turn));

        // Hold the permits until the page has been read, even if the caller stops waiting.
        let held = (thread, subjects_turn);
        self.run_in(threads, self.free_slot()?, move || (read(), held).0).await
    }

    /// Returns the semaphore of a gate, creating it if needed.
    fn gate(&self, wanted: Gate) -> Arc<Semaphore> {
        let mut gates = self.gates.lock();
        gates.retain(|(_, semaphore)| semaphore.strong_count() > 0);
        let open = gates
            .iter()
            .filter(|(gate, _)| *gate == wanted)
            .find_map(|(_, semaphore)| semaphore.upgrade());
        open.unwrap_or_else(|| {
            let semaphore = Arc::new(Semaphore::new(1));
            gates.push((wanted, Arc::downgrade(&semaphore)));
            semaphore
        })
    }
}

async fn acquire(semaphore: Arc<Semaphore>) -> OwnedSemaphorePermit {
    semaphore.acquire_owned().await.expect("the semaphore is never closed")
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

/// Threads that share a queue. Dropping this handle closes the queue.
struct Threads {
    queue: Arc<Queue>,
    /// One permit for each thread that may read a page.
    pages: Arc<Semaphore>,
}

impl Threads {
    /// Each thread calls `prepare` before its first job.
    fn start(name: &str, count: usize, prepare: fn()) -> std::io::Result<Arc<Self>> {
        let pages = Arc::new(Semaphore::new(limits::PAGE_READ_THREADS));
        let threads = Self { queue: Arc::default(), pages };
        for number in 0..count {
            let queue = Arc::clone(&threads.queue);
            std::thread::Builder::new().name(format!("{name}-{number}")).spawn(move || {
                prepare();
                work(&queue);
            })?;
        }
        Ok(Arc::new(threads))
    }

    fn send(&self, job: Job) {
        self.queue.state.lock().jobs.push_back(job);
        self.queue.changed.notify_one();
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.queue.state.lock().is_closed = true;
        self.queue.changed.notify_all();
    }
}

/// Lowers the priority of this thread. Other systems than Linux would lower the whole process's.
fn lower_priority() {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(limits::LIST_NICENESS)
    {
        tracing::warn!(
            event = "list_priority_kept",
            %error,
            next = "allow the system call setpriority, as the packaged systemd unit does",
            "failed to lower the priority of lists, so they compete with sales for the CPU"
        );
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

    use futures_util::future::{join, join_all};

    use super::*;

    /// Leaves one thread for pages, so that they run in the order of their turns, and occupies it.
    fn occupy_page_threads(threads: &Threads) -> OwnedSemaphorePermit {
        threads.pages.forget_permits(limits::PAGE_READ_THREADS - 1);
        threads.pages.clone().try_acquire_owned().unwrap()
    }

    /// Returns the result of `quick`, which runs while pages about `subjects` block their threads.
    async fn beside_slow_pages(
        threads: &ReadPool,
        lane: Lane,
        subjects: impl Iterator<Item = String>,
        quick: impl Future<Output = Result<u8, ReadPoolError>>,
    ) -> Result<u8, ReadPoolError> {
        let (release, held) = std::sync::mpsc::channel::<()>();
        let held = Arc::new(Mutex::new(held));
        let pages = subjects.map(|subject| {
            let held = held.clone();
            threads.run_page(lane, subject, move || held.lock().recv().is_err())
        });
        let other = async {
            let read = tokio::time::timeout(Duration::from_secs(20), quick).await;
            drop(release);
            read
        };

        let (pages, read) = join(join_all(pages), other).await;
        assert!(pages.iter().all(|page| *page == Ok(true)), "each page was read in the end");
        read.expect("the quick read does not wait for the pages")
    }

    #[tokio::test]
    async fn panicking_read_is_reported_and_threads_survive() {
        let threads = ReadPool::start().unwrap();
        // More panics than there are threads.
        for _ in 0..=limits::READ_THREADS {
            let outcome = threads.run(|| panic!("intentional test panic")).await;
            assert_eq!(outcome, Err::<(), _>(ReadPoolError::Panicked));
        }
        assert_eq!(threads.run(|| 7).await, Ok(7));
    }

    #[tokio::test]
    async fn callers_take_turns_with_their_pages() {
        let threads = ReadPool::start().unwrap();
        let order = Arc::new(Mutex::new(Vec::new()));
        let busy = occupy_page_threads(&threads.lists);
        let pages = [(1_u8, "a"), (1, "b"), (1, "c"), (2, "a")].map(|(host, subject)| {
            let order = order.clone();
            let page =
                threads.run_page(Lane::Lists, subject.to_owned(), move || order.lock().push(host));
            Sharer::Address([192, 0, 2, host].into()).scope(page)
        });
        join(join_all(pages), async move { drop(busy) }).await;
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
    async fn flood_in_one_lane_starves_no_other_lane() {
        let threads = ReadPool::start().unwrap();
        let order = Arc::new(Mutex::new(Vec::new()));
        let busy = occupy_page_threads(&threads.urgent);
        let lanes = [Lane::Feed; 20].into_iter().chain([Lane::Archive, Lane::Deliveries]);
        let pages = lanes.enumerate().map(|(subject, lane)| {
            let order = order.clone();
            threads.run_page(lane, subject.to_string(), move || order.lock().push(lane))
        });
        // The pages are polled first, so all of them wait when the thread becomes free.
        join(join_all(pages), async { drop(busy) }).await;
        assert_eq!(order.lock()[..4], [Lane::Feed, Lane::Archive, Lane::Deliveries, Lane::Feed]);
    }

    #[tokio::test]
    async fn slow_pages_leave_a_thread_for_point_reads() {
        let threads = ReadPool::start().unwrap();
        for lane in [Lane::Lists, Lane::Feed] {
            let subjects = (0..limits::READ_THREADS).map(|subject| subject.to_string());
            let read = beside_slow_pages(&threads, lane, subjects, threads.run(|| 7));
            assert_eq!(read.await, Ok(7));
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn only_lists_are_read_at_a_lower_priority() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        let normal = niceness();
        let threads = ReadPool::start().unwrap();

        let lowered = (normal + limits::LIST_NICENESS).min(19);
        assert_eq!(threads.run_page(Lane::Lists, String::new(), niceness).await, Ok(lowered));
        assert_eq!(threads.run_page(Lane::Archive, String::new(), niceness).await, Ok(normal));
        assert_eq!(threads.run(niceness).await, Ok(normal));
        assert_eq!(niceness(), normal);
    }

    #[tokio::test]
    async fn slow_pages_of_one_account_do_not_delay_another_account_of_that_caller() {
        let threads = ReadPool::start().unwrap();
        let large = std::iter::repeat_n("large".to_owned(), 16);
        let small = threads.run_page(Lane::Lists, "small".to_owned(), || 7);
        assert_eq!(beside_slow_pages(&threads, Lane::Lists, large, small).await, Ok(7));
    }
}
