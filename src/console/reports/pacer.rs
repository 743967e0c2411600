//! Pacing of the console's long reads.
//!
//! These reads run on the same thread as the portals' lists and the audit export. So they run one
//! at a time, and after each read comes a pause of the same length. However many consoles are open,
//! they use at most half of that thread's time.

use std::sync::Arc;

use stampede_api::handler::Handler;
use stampede_consensus::Consistency;
use stampede_net::errors::{Failure, Reason};
use stampede_peers::ClusterNode;
use stampede_proto::v1::ReadMark;
use stampede_storage::{RocksView, StorageError};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, sleep_until, timeout_at};

#[derive(Clone)]
pub(super) struct Pacer {
    pub(super) handler: Handler<ClusterNode>,
    /// The time at which the next read may start.
    turn: Arc<Mutex<Instant>>,
}

impl Pacer {
    pub(super) fn new(handler: Handler<ClusterNode>) -> Self {
        Self { handler, turn: Arc::new(Mutex::new(Instant::now())) }
    }

    /// Does a linearizable read, and returns its read position and a view of the ledger.
    pub(super) async fn view(&self, deadline: Instant) -> Result<(ReadMark, RocksView), Failure> {
        let within = deadline.saturating_duration_since(Instant::now());
        self.handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        deadline: Instant,
        read: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let mut turn = take_turn(&self.turn, deadline).await?;
        // The closure owns the lock, so the pause is set even if the caller has gone away.
        let paced = move || {
            let begun = Instant::now();
            let found = read();
            *turn = Instant::now() + begun.elapsed();
            found
        };
        self.handler.look_up_page(deadline, paced).await
    }
}

/// Waits until the next read may start, for at most half of the time until `deadline`. Without that
/// limit, each call in a long queue would get its turn just before its deadline. No read would then
/// finish in time, and the callers' retries would keep the queue long.
async fn take_turn(
    turn: &Arc<Mutex<Instant>>,
    deadline: Instant,
) -> Result<OwnedMutexGuard<Instant>, Failure> {
    let now = Instant::now();
    let latest_start = now + deadline.saturating_duration_since(now) / 2;
    let wait = async {
        let turn = Arc::clone(turn).lock_owned().await;
        sleep_until(*turn).await;
        turn
    };
    let busy =
        |_| Failure::new(Reason::Overloaded, "other consoles are reading the ledger: try again");
    timeout_at(latest_start, wait).await.map_err(busy)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn queued_read_is_shed_before_its_deadline_and_leaves_the_turn_to_the_next() {
        let turn = Arc::new(Mutex::new(Instant::now()));
        let held = turn.lock().await;
        let deadline = Instant::now() + Duration::from_secs(2);
        let too_late = deadline - Duration::from_millis(10);
        let shed = timeout_at(too_late, take_turn(&turn, deadline)).await.expect("it gave up");
        assert_eq!(shed.unwrap_err().reason, Reason::Overloaded);

        drop(held);
        assert!(take_turn(&turn, deadline + Duration::from_secs(60)).await.is_ok());
    }
}
