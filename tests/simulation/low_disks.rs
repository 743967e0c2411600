//! Low-disk scenarios in an otherwise healthy cluster: order admission, leadership and payments.

use std::time::Duration;

use stampede_consensus::{RetryReason, SubmitError, limits};
use stampede_domain::{
    AccountId, Action, Command, Gateway, OrderId, Outcome, PaymentId, PaymentName, PaymentOutcome,
    PaymentReport, Quantity, Rupiah, SeriesCode,
};

use crate::cluster::{Cluster, NODES};
use crate::directed::{A_WHILE, NEW_LEADER_WITHIN, for_each_seed, leader_and_term, others, roles};
use crate::world::{elapsed, sleep};

/// Time for a disk's state to reach the leader and its decision to reach all nodes: a heartbeat
/// response, a check and a heartbeat.
const NOTICED_WITHIN: Duration = limits::DISK_POLL_INTERVAL.saturating_mul(3);

fn order(id: u32) -> OrderId {
    OrderId::from_bytes(u128::from(id).to_be_bytes())
}

fn place(id: u32) -> Command {
    let account = AccountId::new("portal-1").unwrap();
    let series = SeriesCode::new("A24").unwrap();
    Action::PlaceOrder { order: order(id), account, series, quantity: Quantity::new(1).unwrap() }
        .into()
}

fn pay(id: u32) -> Command {
    let payment_id = PaymentId::new(&format!("p{id}")).unwrap();
    let payment = PaymentName { gateway: Gateway::new("midtrans").unwrap(), payment_id };
    PaymentReport::new(payment, order(id), Rupiah::payment(10_000).unwrap()).into()
}

/// The outcome of the last of `commands`, or the reason why they were rejected.
async fn submit(
    cluster: &Cluster,
    node_id: u64,
    commands: Vec<Command>,
) -> Result<Outcome, RetryReason> {
    let node = cluster.expect_node(node_id);
    match node.submit(commands, A_WHILE).await {
        Ok(mut submitted) => Ok(submitted.replies.pop().expect("a reply to each").outcome),
        Err(SubmitError::Retry { reason, .. }) => Err(reason),
        Err(error) => panic!("{error}"),
    }
}

async fn accepts_orders(cluster: &Cluster, node_id: u64, id: u32) -> bool {
    let outcome = submit(cluster, node_id, vec![place(id)]).await;
    assert!(
        matches!(outcome, Ok(Outcome::OrderPlaced { .. }) | Err(RetryReason::DiskLow)),
        "{outcome:?}"
    );
    outcome.is_ok()
}

async fn accepts_payment(cluster: &Cluster, node_id: u64, commands: Vec<Command>) -> bool {
    matches!(
        submit(cluster, node_id, commands).await,
        Ok(Outcome::PaymentRecorded(PaymentOutcome::Applied(_)))
    )
}

#[test]
fn majority_of_low_disks_rejects_new_orders_but_accepts_payments() {
    for_each_seed(|seed, cluster, workload| async move {
        workload.open().await;
        let (leader, _) = leader_and_term(&cluster);
        let followers = others(leader);
        let mut ids = 1..;
        for low in [
            followers.clone(),
            vec![leader, followers[0]],
            vec![leader, followers[0], followers[1]],
        ] {
            let unpaid: Vec<u32> = ids.by_ref().take(6).collect();
            for id in &unpaid {
                assert!(accepts_orders(&cluster, leader, *id).await, "seed {seed}");
            }
            // The leader goes last: while two others have space, it would transfer leadership.
            for node_id in low.iter().rev() {
                cluster.set_disk_low(*node_id, true);
                sleep(NOTICED_WITHIN).await;
            }
            for (node_id, unpaid) in NODES.into_iter().zip(unpaid.chunks(2)) {
                let id = ids.next().expect("no end");
                assert!(
                    !accepts_orders(&cluster, node_id, id).await,
                    "seed {seed}: node {node_id}, low {low:?}"
                );
                let batch = vec![Command::new(Action::CancelOrder { order: order(id) }), place(id)];
                assert_eq!(
                    submit(&cluster, node_id, batch).await,
                    Err(RetryReason::DiskLow),
                    "seed {seed}"
                );
                assert!(
                    accepts_payment(&cluster, node_id, vec![pay(unpaid[0])]).await,
                    "seed {seed}: node {node_id}"
                );
                // An order that comes with a payment is admitted with it.
                assert!(
                    accepts_payment(&cluster, node_id, vec![place(unpaid[1]), pay(unpaid[1])])
                        .await,
                    "seed {seed}"
                );
            }
            assert_eq!(
                leader_and_term(&cluster).0,
                leader,
                "seed {seed}: there is no better leader"
            );
            for node_id in &low {
                cluster.set_disk_low(*node_id, false);
            }
            sleep(NOTICED_WITHIN).await;
            for node_id in NODES {
                assert!(
                    accepts_orders(&cluster, node_id, ids.next().expect("no end")).await,
                    "seed {seed}: {node_id}, {low:?}"
                );
            }
        }
    });
}

#[test]
fn low_disk_leader_transfers_leadership_without_rejecting_orders() {
    for_each_seed(|seed, cluster, workload| async move {
        workload.open().await;
        let (low, _) = leader_and_term(&cluster);
        let node = cluster.expect_node(low);
        let mut ids = 1..;
        cluster.set_disk_low(low, true);
        let begun = elapsed();
        while cluster.leader().is_none_or(|leader| leader == low) {
            let id = ids.next().expect("no end");
            assert!(accepts_orders(&cluster, others(low)[0], id).await, "seed {seed}: low {low}");
            assert!(
                elapsed() < begun + NOTICED_WITHIN + NEW_LEADER_WITHIN,
                "seed {seed}: still the leader with a low disk"
            );
        }
        sleep(2 * limits::DISK_LOW_TRANSFER_INTERVAL).await;
        for (node_id, id) in NODES.into_iter().zip(ids) {
            assert!(
                accepts_orders(&cluster, node_id, id).await,
                "seed {seed}: node {node_id}, low {low}"
            );
        }
        assert_ne!(leader_and_term(&cluster).0, low, "seed {seed}");
        assert_eq!(node.metrics().disk_low_step_downs.get(), 1, "seed {seed}");
        assert!(node.status().disk_low && !node.status().refuses_new_orders, "seed {seed}");
    });
}

#[test]
fn unreachable_node_does_not_count_as_having_space() {
    for_each_seed(|seed, cluster, workload| async move {
        workload.open().await;
        let [leader, low, away] = roles(&cluster);
        cluster.set_disk_low(low, true);
        sleep(NOTICED_WITHIN).await;
        assert!(accepts_orders(&cluster, low, 1).await, "seed {seed}: two nodes have space");
        cluster.crash(away);
        sleep(limits::MEMBER_CONTACT_TIMEOUT + NOTICED_WITHIN).await;
        for node_id in [leader, low] {
            assert!(!accepts_orders(&cluster, node_id, 2).await, "seed {seed}: node {node_id}");
        }
        assert!(accepts_payment(&cluster, low, vec![pay(1)]).await, "seed {seed}");
        cluster.start(away).await;
        sleep(A_WHILE).await;
        for (id, node_id) in (3..).zip(NODES) {
            assert!(accepts_orders(&cluster, node_id, id).await, "seed {seed}: node {node_id}");
        }
    });
}
