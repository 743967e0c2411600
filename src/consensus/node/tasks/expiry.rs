//! Leader task that proposes the expiry of overdue orders.
//!
//! The task only checks whether any order is due. Which orders expire is decided by ledger time
//! when the entry is applied.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;
use stampede_domain::{Command, DrillId, LedgerTime, Outcome};
use stampede_storage::LedgerStore;

use crate::health::cluster_clock::ClusterClock;
use crate::limits;
use crate::proposer::Proposer;
use crate::proposer::request::RequestSource;
use crate::proposer::target::Target;
use crate::types::TypeConfig;

/// Runs until `stopped`.
pub(crate) async fn run<RT: AsyncRuntime, S: LedgerStore, T: Target<RT>>(
    ledger: S,
    proposer: Arc<Proposer<RT, T>>,
    time: Arc<ClusterClock<RT>>,
    stopped: Arc<AtomicBool>,
) {
    while !stopped.load(Ordering::Acquire) {
        TypeConfig::<RT>::sleep(limits::EXPIRY_POLL_INTERVAL).await;
        // A cluster that does not sell refuses payments, so its orders must not expire for lack of
        // one.
        if !ledger.meta().cluster.level.sells() {
            continue;
        }
        while proposer.leads() && is_due(&ledger, time.now()).await && expire(&proposer, None).await
        {
        }
        // A read error can be ignored here: it stops the ledger, and the next apply reports it.
        let drills = if proposer.leads() {
            ledger.drills_with_expired(time.now()).await.unwrap_or_default()
        } else {
            Vec::new()
        };
        for drill in drills {
            while expire(&proposer, Some(drill)).await {}
        }
    }
}

/// Proposes one `ExpireOrders`. Returns true if it reached its limit, so more orders may be due.
async fn expire<RT: AsyncRuntime, T: Target<RT>>(
    proposer: &Arc<Proposer<RT, T>>,
    drill: Option<DrillId>,
) -> bool {
    let command =
        Command::ExpireOrders { limit: stampede_domain::limits::EXPIRE_ORDERS_MAX }.in_drill(drill);
    // Submit as a peer, so that it is never forwarded: a new leader runs its own expiry.
    let submitted =
        proposer.submit(vec![command], limits::EXPIRY_PROPOSE_TIMEOUT, RequestSource::Peer).await;
    submitted
        .inspect_err(|error| tracing::debug!(event = "orders_not_expired", %error, "failed to expire orders; will retry"))
        .is_ok_and(|submitted| expired(&submitted.replies) == stampede_domain::limits::EXPIRE_ORDERS_MAX)
}

async fn is_due<S: LedgerStore>(ledger: &S, now: LedgerTime) -> bool {
    ledger.has_expired(now).await.unwrap_or_else(|error| {
        tracing::error!(event = "expiry_search_failed", %error, "failed to search the ledger for expired orders");
        // Propose anyway: applying the entry repeats the read, and a failure there stops the node.
        true
    })
}

fn expired(replies: &[stampede_domain::Reply]) -> u32 {
    replies
        .iter()
        .map(|reply| if let Outcome::OrdersExpired { count } = reply.outcome { count } else { 0 })
        .sum()
}
