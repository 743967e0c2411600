//! Pacing of the console's long reads.
//!
//! They share the thread for pages with the portals' lists and the audit export. So they run one at
//! a time, and each is followed by a pause as long as itself: however many consoles are open, they
//! take at most half of that thread.

use std::sync::Arc;

use stampede_consensus::Consistency;
use stampede_proto::v1::ReadMark;
use stampede_storage::{RocksView, StorageError};
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::handler::Handler;
use stampede_transport::ledger_node::ClusterNode;
use tokio::sync::Mutex;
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

    /// Returns the state of a linearizable read.
    pub(super) async fn view(&self, deadline: Instant) -> Result<(ReadMark, RocksView), Failure> {
        let within = deadline.saturating_duration_since(Instant::now());
        self.handler.read(Consistency::Linearizable, within, |view| Ok(view.clone())).await
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        deadline: Instant,
        read: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let wait = async {
            let turn = self.turn.clone().lock_owned().await;
            sleep_until(*turn).await;
            turn
        };
        let busy = |_| {
            Failure::new(Reason::Overloaded, "other consoles are reading the ledger: try again")
        };
        let mut turn = timeout_at(deadline, wait).await.map_err(busy)?;
        // The read keeps the turn, so its pause follows even if the caller has gone away.
        let paced = move || {
            let begun = Instant::now();
            let found = read();
            *turn = Instant::now() + begun.elapsed();
            found
        };
        self.handler.look_up_page(deadline, paced).await
    }
}
