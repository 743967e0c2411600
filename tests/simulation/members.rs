//! A simulated operator that replaces a member during the run: token, id, learner, one joint
//! change.
//!
//! Like `member replace`, it retries each step on the current leader until the step is done.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{AbortHandle, Abortable};
use openraft::AsyncRuntime;
use stampede_consensus::{MemberChange, MemberError, MemberPlan, limits};
use stampede_domain::FeatureLevel;
use stampede_storage::LedgerStore as _;
use stampede_storage::proto::MemberNode;
use stampede_testkit::runtime::SimRuntime;

use crate::cluster::{Cluster, SPARE, SimNode};
use crate::directed::{
    A_WHILE, for_each_seed, is_served, leader_and_term, others, roles, run_with_defaults,
    stalled_disk,
};
use crate::disk::give_up;
use crate::world::{RngStream, elapsed, sleep, trace};

const TOKEN: [u8; 16] = [1; 16];
const JOINER: [u8; 16] = [2; 16];
const SECRET: &[u8] = b"secret of the simulation";
/// Timeout of one call.
const TIMEOUT: Duration = Duration::from_millis(500);
/// Pause between two attempts, in microseconds.
const PAUSE: (u64, u64) = (5_000, 60_000);
/// Delay before the operator starts, in microseconds. It spans the fault phase.
const BEGINS: (u64, u64) = (0, 4_000_000);

/// The replacement that the swarm drew, if any.
pub struct Replacement {
    is_done: Arc<AtomicBool>,
    operator: AbortHandle,
}

impl Replacement {
    pub fn start(cluster: &Cluster) -> Self {
        let is_done = Arc::new(AtomicBool::new(cluster.swarm.replaces.is_none()));
        let (operator, registration) = AbortHandle::new_pair();
        if let Some(old) = cluster.swarm.replaces {
            let cluster = cluster.clone();
            let done = is_done.clone();
            let steps = async move {
                sleep(cluster.world.micros(RngStream::Schedule, BEGINS)).await;
                replace(&cluster, old).await;
                done.store(true, Ordering::Release);
            };
            SimRuntime::spawn(Abortable::new(steps, registration));
        }
        Self { is_done, operator }
    }

    /// Checks that the replacement ends after the heal.
    pub async fn finish(self, cluster: &Cluster, deadline: Duration) {
        while !self.is_done.load(Ordering::Acquire) && !cluster.world.is_violated() {
            if elapsed() > deadline {
                self.operator.abort();
                if !gives_up_absent_learner(cluster).await {
                    cluster.world.violate("ReplacementStuck", format!("{:#?}", cluster.statuses()));
                }
                return;
            }
            sleep(limits::PEER_BACKOFF).await;
        }

        if let Some(old) = cluster.swarm.replaces {
            SimRuntime::spawn(give_up_if_awaited(cluster.clone(), old));
        }
    }
}

/// If a majority has lost writes, the nodes may know the end of the joint configuration only as an
/// uncommitted entry. The replaced member may then hold the only copy of a later entry, so they
/// wait for it. The operator reads that in their status, and runs `member give-up`.
async fn give_up_if_awaited(cluster: Cluster, old: u64) {
    sleep(2 * A_WHILE).await;

    let is_awaited = cluster.running().iter().any(|(_, node, _)| {
        node.repair().report().current.is_some_and(|repair| repair.waits_for == [old])
    });
    if is_awaited {
        let result = give_up::ask(&cluster, &[old], false).await;
        trace!(cluster.world, "operator gives up n{old}: {result:?}");
    }
}

/// A majority in repair waits for all members. That includes a learner whose admission got no
/// response, and which therefore cannot start. The operator then runs `member give-up`, which
/// refuses if the voters could elect a leader without it.
async fn gives_up_absent_learner(cluster: &Cluster) -> bool {
    let has_started = cluster.members().contains(&SPARE);
    !has_started && give_up::ask(cluster, &[SPARE], false).await.is_ok()
}

/// Issues the token of [`SPARE`]. Returns false if the run is over.
pub async fn issue_token(cluster: &Cluster) -> bool {
    let secret = *blake3::hash(SECRET).as_bytes();
    let issue = |node: SimNode| async move {
        node.membership()
            .issue_token(TOKEN, secret, stampede_domain::limits::JOIN_TOKEN_VALID_MS_MAX, TIMEOUT)
            .await
    };
    at_leader(cluster, issue).await.is_some()
}

/// Presents the token of [`SPARE`] once, for a program that supports `supported`.
pub async fn admit(node: SimNode, supported: FeatureLevel) -> Result<u64, MemberError> {
    let addresses = MemberNode {
        node_id: 0,
        peer_address: format!("n{SPARE}:peer"),
        client_address: format!("n{SPARE}:client"),
    };
    node.membership().admit(TOKEN, SECRET, JOINER, addresses, supported, TIMEOUT).await
}

/// Adds [`SPARE`] as a learner and starts it. Returns false if the run is over.
pub async fn joins(cluster: &Cluster) -> bool {
    if !issue_token(cluster).await {
        return false;
    }
    let supported = cluster.ledger(SPARE).supported_level();
    let Some(node_id) = at_leader(cluster, |node| admit(node, supported)).await else {
        return false;
    };
    if node_id != SPARE {
        cluster.world.violate(
            "IdMintedTwice",
            format!("the first id to be minted is {SPARE}, it was {node_id}"),
        );
        return false;
    }
    cluster.world.count("nodes joined");
    cluster.join(SPARE);
    cluster.start(SPARE).await;
    true
}

/// Replaces `old` with [`SPARE`].
pub async fn replace(cluster: &Cluster, old: u64) {
    if !joins(cluster).await {
        return;
    }
    let change = MemberChange::Replace { old, new: SPARE };
    let Some(_) = at_leader(cluster, |node| swap(node, change)).await else { return };
    trace!(cluster.world, "n{old} is replaced by n{SPARE}");
    cluster.world.count("members replaced");
    cluster.retire(old);
}

/// Promotes [`SPARE`] to an additional voter.
pub async fn add(cluster: &Cluster) {
    if joins(cluster).await {
        at_leader(cluster, |node| swap(node, MemberChange::Promote { node_id: SPARE })).await;
    }
}

async fn swap(node: SimNode, change: MemberChange) -> Result<MemberPlan, MemberError> {
    node.change_members(change, false, TIMEOUT).await
}

/// Retries `ask` on the current leader until it succeeds. Returns `None` if the run is over.
pub async fn at_leader<T, F>(cluster: &Cluster, ask: impl Fn(SimNode) -> F) -> Option<T>
where
    F: Future<Output = Result<T, MemberError>>,
{
    loop {
        if cluster.world.is_violated() {
            return None;
        }
        if let Some((node, life)) = cluster.leader().and_then(|leader| cluster.node(leader)) {
            let node_id = node.status().node_id;
            match ask(node).await {
                // The response of a node that crashed in the meantime is lost.
                Ok(answer) if cluster.is_alive(node_id, life) => return Some(answer),
                Ok(_) => {}
                Err(MemberError::Token(refusal)) => {
                    cluster.world.violate("TokenRefused", refusal.to_string());
                    return None;
                }
                Err(error) => trace!(cluster.world, "operator at n{node_id}: {error}"),
            }
        }
        sleep(cluster.world.micros(RngStream::Schedule, PAUSE)).await;
    }
}

#[test]
fn second_concurrent_change_is_rejected_as_in_progress() {
    run_with_defaults(1, |cluster, _workload| async move {
        sleep(A_WHILE).await;
        let (leader, _) = leader_and_term(&cluster);
        let node = cluster.expect_node(leader);
        let remove =
            |node_id| node.change_members(MemberChange::Remove { node_id }, false, A_WHILE);
        let results = futures_util::future::join_all(others(leader).into_iter().map(remove)).await;
        assert!(matches!(results[..], [Ok(_), Err(MemberError::InProgress(_))]), "{results:?}");
        assert_eq!(node.status().members.iter().filter(|member| member.voter).count(), 2);
    });
}

/// The replaced node is alive in half of the runs, and may then become the leader.
#[test]
fn next_leader_finishes_an_interrupted_change() {
    for_each_seed(|seed, cluster, workload| async move {
        let [leader, old, stays] = roles(&cluster);
        assert!(joins(&cluster).await);
        sleep(A_WHILE).await;
        if seed % 2 == 0 {
            cluster.retire(old);
        }

        // A leader proposes the final configuration only once it has applied the joint one.
        cluster.ledger(leader).set_faults(stalled_disk(&cluster, A_WHILE));
        let node = cluster.expect_node(leader);
        swap(node, MemberChange::Replace { old, new: SPARE }).await.unwrap_err();
        assert!(cluster.statuses().iter().all(|status| status.joint), "seed {seed}");
        cluster.kill(leader);
        cluster.heal_all().await;
        sleep(2 * A_WHILE).await;

        cluster.retire(old);
        cluster.crash(stays);
        sleep(A_WHILE).await;
        assert!(cluster.statuses().iter().all(|status| !status.joint), "seed {seed}");
        assert!(is_served(&workload, SPARE, A_WHILE).await, "seed {seed}");
    });
}
