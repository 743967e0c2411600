//! The progress of refunds, as the console and the metrics show it.

use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::admin::{
    ClaimRefundRequest, RefundPolicy, SetRefundPolicyRequest, TransferRequest,
};
use stampede_proto::v1::command::Command;
use stampede_proto::v1::{self, RefundPayer, RefundState};
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::money::money;
use super::search::{search, story};
use super::{call, order_id, pay, payment, place, submit};
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, one_node};

fn step<T>(
    cluster: &Cluster,
    send: impl AsyncFnOnce(&mut RefundServiceClient<Channel>) -> Result<Response<T>, Status>,
) {
    call(&cluster.admin_address(1), async |channel| {
        send(&mut RefundServiceClient::new(channel)).await
    })
    .unwrap();
}

fn transfer(name: &str, reference: &str) -> TransferRequest {
    let v1::RecordPaymentRequest { gateway, payment_id, .. } = payment(name, 0, 0);
    TransferRequest { gateway, payment_id, reference: reference.to_owned() }
}

fn ids(refunds: &[v1::Refund]) -> Vec<&str> {
    refunds.iter().map(|refund| refund.payment.as_ref().unwrap().payment_id.as_str()).collect()
}

/// The node has no gateway, so the automatic refund stays due.
#[test]
fn only_a_refund_that_waits_for_a_clerk_is_offered_to_one() {
    let cluster = one_node();
    let policy =
        RefundPolicy { version: 1, xendit: true, daily_cap_idr: 9_000, ..RefundPolicy::default() };
    step(&cluster, async |client| {
        client.set_refund_policy(SetRefundPolicyRequest { policy: Some(policy) }).await
    });
    let by_qris =
        v1::RecordPaymentRequest { method: "qris".to_owned(), ..payment("xendit/automatic", 2, 1) };
    submit(&cluster, [place(1, 1), place(2, 1), Command::RecordPayment(by_qris)]);
    submit(
        &cluster,
        [pay("bank/claimed", 1, 20), pay("bank/disputed", 1, 300), pay("bank/open", 1, 4_000)],
    );
    let claim = ClaimRefundRequest {
        gateway: "bank".to_owned(),
        payment_id: "claimed".to_owned(),
        batch: "b-1".to_owned(),
        read_index: 0,
    };
    step(&cluster, async |client| client.claim_refund(claim).await);
    step(&cluster, async |client| client.open_dispute(transfer("bank/disputed", "d-1")).await);

    let money = money(&cluster);
    assert_eq!(
        (ids(&money.oldest_due), ids(&money.oldest_others)),
        (vec!["open"], vec!["automatic", "claimed", "disputed"])
    );
    let groups: Vec<_> = money
        .due_by_status
        .iter()
        .map(|it| (it.state(), it.payer(), it.obstacle.as_str(), it.due.unwrap().amount_idr))
        .collect();
    let expected = [
        (RefundState::Due, RefundPayer::Nobody, "disputed", 300),
        (RefundState::Due, RefundPayer::Automatic, "", 1),
        (RefundState::Due, RefundPayer::Clerk, "automatic_off", 4_000),
        (RefundState::InFlight, RefundPayer::Clerk, "claimed", 20),
    ];
    assert_eq!((groups.as_slice(), money.refund_policy), (&expected[..], Some(policy)));
    let history = search(&cluster, &order_id(1)).history.unwrap();
    assert_eq!(history.refunds.len(), 3);
    assert!(
        money.oldest_others[1..].iter().all(|refund| history.refunds.contains(refund)),
        "{history:?}"
    );

    for (name, value) in [
        (r#"stampede_refunds_blocked_amount_idr{obstacle="disputed"}"#, 300),
        (r#"stampede_refunds_unpaid_amount_idr{state="in_flight",payer="clerk"}"#, 20),
        (r#"stampede_refunds_unpaid{state="due",payer="automatic"}"#, 1),
        (r#"stampede_refund_policy{gateway="xendit",mode="on"}"#, 1),
        (r#"stampede_refund_gateway_unconfigured{gateway="xendit"}"#, 1),
    ] {
        until(name, || cluster.metric(1, name) == Some(value));
    }
    let left: f64 =
        cluster.metric_as(1, r#"stampede_refund_window_left_seconds{method="qris"}"#).unwrap();
    assert!((6.0..=7.0).contains(&(left / 86_400.0)), "{left}");
}

#[test]
fn history_keeps_what_failed_transfers_undid() {
    let cluster = one_node();
    submit(&cluster, [place(1, 2), pay("bank/paid", 1, 20_000)]);
    step(&cluster, async |client| client.open_dispute(transfer("bank/paid", "d-1")).await);
    step(&cluster, async |client| client.fail_transfer(transfer("bank/paid", "d-1")).await);
    cluster
        .ok("payment reverse bank/paid --kind chargeback --reference d-2 --amount-idr 20000 --yes");
    step(&cluster, async |client| client.fail_transfer(transfer("bank/paid", "d-2")).await);
    cluster.ok("refund settle bank/paid --amount-idr 20000 --reference t-1");
    step(&cluster, async |client| client.fail_transfer(transfer("bank/paid", "t-1")).await);
    let expected = [
        "Placed",
        "payment paid 20000",
        "Issued",
        "won paid 0",
        "reversal paid 20000",
        "Voided",
        "won paid 20000",
        "due paid 20000",
        "failed paid 20000",
    ];
    assert_eq!(story(&cluster, 1), expected);
    assert_eq!(search(&cluster, "paid").history.unwrap().refunds[0].state(), RefundState::Bounced);
}

#[test]
fn each_payout_is_timed_once_on_every_node_across_repeats_and_restarts() {
    let mut cluster = Cluster::running();
    submit(&cluster, [pay("bank/by-hand", 9, 100), pay("bank/at-gateway", 9, 100)]);
    for _ in 0..2 {
        cluster.ok("refund settle bank/by-hand --amount-idr 100 --reference t-1");
        cluster.ok(
            "payment reverse bank/at-gateway --kind refund --reference r-1 --amount-idr 100 --yes",
        );
    }
    step(&cluster, async |client| client.fail_transfer(transfer("bank/by-hand", "t-1")).await);
    cluster.ok("refund settle bank/by-hand --amount-idr 100 --reference t-2");
    let leader = cluster.until_leader();
    cluster.kill(leader);
    cluster.start(leader);
    let names = [
        "stampede_refund_due_to_paid_seconds_count",
        "stampede_refunds_settled_total",
        "stampede_refunds_reopened_total",
        "stampede_refunded_idr",
    ];
    until("the nodes have the same ledger", || cluster.same_digest());
    for node in cluster.nodes() {
        assert_eq!(
            names.map(|name| cluster.metric(node, name)),
            [3, 3, 1, 200].map(Some),
            "node {node}"
        );
    }
}
