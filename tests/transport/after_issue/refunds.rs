//! `RefundService`, and the status of a refund in every response that has one.

use futures_util::TryStreamExt as _;
use stampede_domain as domain;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::key::{link_key, refund_key};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{AttemptNote, Channel};
use stampede_domain::{Gateway, OrderId, PaymentId, PaymentName, Rupiah, SettlementReference};
use stampede_proto::admin::ledger_event::Event;
use stampede_proto::admin::manual_entry::{self, Entry};
use stampede_proto::admin::refund_service_client::RefundServiceClient;
use stampede_proto::admin::scan_ledger_response::Item;
use stampede_proto::admin::{
    AbandonAttemptRequest, ApproveEntryRequest, ClaimRefundRequest, GetRefundPolicyRequest,
    ListPaymentsRequest, ListRefundsDueRequest, ListRefundsRequest, ManualEntry, RefundPolicy,
    RetryRefundRequest, ScanLedgerRequest, SetRefundPolicyRequest, TransferRequest,
    WatchLedgerRequest,
};
use stampede_proto::v1::{self, RefundPayer as Payer, RefundState as State};
use stampede_test_support::sales::{order_request, payment_request};
use tonic::{Code, Status};

use super::{buy, id, in_drill, settle};
use crate::support::{TEST_TIMEOUT, TestNode, channel, info, ok, start_with_series};

type Refunds = RefundServiceClient<tonic::transport::Channel>;

const AMOUNT: Rupiah = Rupiah::from_idr(5_000);
const AUTOMATIC: RefundPolicy = RefundPolicy {
    version: 1,
    midtrans: true,
    xendit: false,
    payout_links: true,
    dry_run: false,
    daily_cap_idr: 1_000_000,
    second_clerk_above_idr: None,
};

fn name(id: &str) -> PaymentName {
    PaymentName {
        gateway: Gateway::new("midtrans").unwrap(),
        payment_id: PaymentId::new(id).unwrap(),
    }
}

fn payment(payment_id: &str) -> v1::RecordPaymentRequest {
    let payment = payment_request("midtrans", payment_id, &id(1), 5_000);
    v1::RecordPaymentRequest { method: "qris".into(), ..payment }
}

fn claim(payment_id: &str, batch: &str) -> ClaimRefundRequest {
    ClaimRefundRequest {
        gateway: "midtrans".into(),
        payment_id: payment_id.into(),
        batch: batch.into(),
        read_index: 0,
    }
}

fn transfer(payment_id: &str, reference: &str) -> TransferRequest {
    TransferRequest {
        gateway: "midtrans".into(),
        payment_id: payment_id.into(),
        reference: reference.into(),
    }
}

/// A node with a paid order, and these further payments of it, each of which is due back.
async fn start(due: &[&str]) -> (TestNode, Refunds) {
    let mut node = start_with_series().await;
    node.client.place_order(order_request(&id(1), "portal-1", "AAA", 2)).await.unwrap();
    let first = v1::RecordPaymentRequest { amount_idr: 20_000, ..payment("p-1") };
    node.client.record_payment(first).await.unwrap();
    for payment_id in due {
        node.client.record_payment(payment(payment_id)).await.unwrap();
    }
    let refunds = RefundServiceClient::new(channel(&node.admin_address).await);
    (node, refunds)
}

async fn list(service: &mut Refunds) -> Vec<v1::Refund> {
    ok(service.list_refunds(ListRefundsRequest::default()).await).refunds
}

fn ids(refunds: &[v1::Refund]) -> Vec<&str> {
    refunds.iter().map(|refund| refund.payment.as_ref().unwrap().payment_id.as_str()).collect()
}

fn reason<T: std::fmt::Debug>(result: Result<T, Status>) -> String {
    info(&result.unwrap_err()).reason
}

const EVERY_KIND: [&str; 8] =
    ["waiting", "sent", "no-api", "claimed", "disputed", "unconfirmed", "bounced", "paid"];

async fn start_with_every_kind() -> (TestNode, Refunds) {
    let (mut node, mut refunds) = start(&EVERY_KIND).await;
    refunds.set_refund_policy(SetRefundPolicyRequest { policy: Some(AUTOMATIC) }).await.unwrap();
    let defer = |id, obstacle| RefundStep::Defer { attempts: 0, obstacle }.into_command(name(id));
    let start = RefundStep::Start { number: 1, channel: Channel::Refund, amount: AMOUNT }
        .into_command(name("sent"));
    node.execute(vec![
        start,
        defer("no-api", Obstacle::MethodNotRefundable),
        defer("unconfirmed", Obstacle::NotConfirmed),
    ])
    .await;
    refunds.claim_refund(claim("claimed", "monday")).await.unwrap();
    refunds.open_dispute(transfer("disputed", "d-1")).await.unwrap();
    for payment_id in ["bounced", "paid"] {
        node.admin.settle_refund(settle(payment_id, 5_000, "t-1")).await.unwrap();
    }
    refunds.fail_transfer(transfer("bounced", "t-1")).await.unwrap();
    (node, refunds)
}

#[tokio::test]
async fn refunds_in_doubt_are_not_offered_once_automatic_refunds_are_off() {
    let (mut node, mut service) = start(&["sent", "lagging", "untraceable"]).await;
    service.set_refund_policy(SetRefundPolicyRequest { policy: Some(AUTOMATIC) }).await.unwrap();
    let note = AttemptNote::Obstacle(Some(Obstacle::OutcomeUnknown));
    node.execute(vec![
        RefundStep::Start { number: 1, channel: Channel::Refund, amount: AMOUNT }
            .into_command(name("sent")),
        RefundStep::Note { number: 1, note }.into_command(name("sent")),
        RefundStep::Defer { attempts: 0, obstacle: Obstacle::StatusLagging }
            .into_command(name("lagging")),
        RefundStep::Defer { attempts: 0, obstacle: Obstacle::NotTraceable }
            .into_command(name("untraceable")),
    ])
    .await;
    let off = RefundPolicy { version: 2, ..RefundPolicy::default() };
    service.set_refund_policy(SetRefundPolicyRequest { policy: Some(off) }).await.unwrap();

    let unpaid = list(&mut service).await;
    let obstacles: Vec<_> = unpaid.iter().map(|refund| refund.obstacle.as_str()).collect();
    assert_eq!(obstacles, ["outcome_unknown", "status_lagging", "not_traceable"]);
    let by_hand = node.admin.list_refunds_due(ListRefundsDueRequest::default()).await.unwrap();
    assert_eq!(ids(&by_hand.get_ref().refunds), ["untraceable"]);
}

#[tokio::test]
async fn every_response_says_where_a_refund_is() {
    let (mut node, mut service) = start_with_every_kind().await;
    let order = v1::GetOrderRequest { order_id: id(1), ..Default::default() };
    let payments = ok(node.client.get_order(order).await).payments;
    let refunds: Vec<_> = payments.iter().filter_map(|payment| payment.refund.clone()).collect();
    assert_eq!(ids(&refunds), EVERY_KIND);
    let expected = [
        (State::Due, Payer::Automatic, ""),
        (State::InFlight, Payer::Automatic, ""),
        (State::NeedsDestination, Payer::Portal, "method_not_refundable"),
        (State::InFlight, Payer::Clerk, "claimed"),
        (State::Due, Payer::Nobody, "disputed"),
        (State::Due, Payer::Clerk, "not_confirmed"),
        (State::Bounced, Payer::Clerk, "payout_bounced"),
        (State::Paid, Payer::Nobody, ""),
    ];
    assert_eq!(
        refunds.iter().map(|it| (it.state(), it.payer(), it.obstacle.as_str())).collect::<Vec<_>>(),
        expected
    );
    assert!(
        refunds
            .iter()
            .all(|it| it.method == "qris" && it.explanation.is_empty() == it.obstacle.is_empty())
    );
    assert_eq!(
        refunds[0].refundable_until_ms,
        payments[1].recorded_at_ms + 7 * 24 * 60 * 60 * 1_000
    );
    let attempt = refunds[1].attempt.clone().unwrap();
    assert_eq!(
        (attempt.state.as_str(), attempt.key.as_str()),
        ("open", refund_key(&name("sent"), 1).as_str())
    );
    assert_eq!(
        (payments[5].open_disputes.clone(), payments[7].failed_transfers[0].made_due_idr),
        (vec!["d-1".into()], 5_000)
    );

    let listed = ok(node.admin.list_payments(ListPaymentsRequest::default()).await).payments;
    let scan: Vec<_> =
        ok(node.admin.scan_ledger(ScanLedgerRequest {}).await).try_collect().await.unwrap();
    for payment in &payments[1..] {
        let v1::PaymentName { gateway, payment_id } = payment.name.clone().unwrap();
        let found = node
            .client
            .get_payment(v1::GetPaymentRequest { gateway, payment_id, ..Default::default() })
            .await;
        assert_eq!(found.unwrap().into_inner().payment.as_ref(), Some(payment));
        assert!(listed.contains(payment), "{payment:?}");
        assert!(
            scan.iter().any(|record| record.item == payment.refund.clone().map(Item::Refund)),
            "{payment:?}"
        );
    }
    assert_eq!(list(&mut service).await, refunds[..7]);
    node.stop().await;
}

#[tokio::test]
async fn list_to_pay_from_has_only_what_nobody_else_pays() {
    let (mut node, mut service) = start_with_every_kind().await;
    let request = ListRefundsDueRequest { page_size: 1, ..Default::default() };
    let first = ok(node.admin.list_refunds_due(request).await);
    assert_eq!(
        (ids(&first.refunds), first.refunds_skipped, first.next_page_token.as_str()),
        (vec!["bounced"], 6, "")
    );

    let of_clerks = ListRefundsRequest { payers: vec![Payer::Clerk.into()], ..Default::default() };
    let in_flight = vec![State::InFlight.into()];
    let off = RefundPolicy::default();
    for (request, expected) in [
        (
            ListRefundsRequest { states: in_flight.clone(), ..Default::default() },
            &["sent", "claimed"][..],
        ),
        (ListRefundsRequest { states: in_flight, ..of_clerks.clone() }, &["claimed"]),
        (
            ListRefundsRequest { policy: Some(off), ..of_clerks },
            &["waiting", "no-api", "claimed", "unconfirmed", "bounced"],
        ),
    ] {
        assert_eq!(ids(&ok(service.list_refunds(request).await).refunds), expected);
    }
    let policy = ok(service.get_refund_policy(GetRefundPolicyRequest {}).await);
    assert_eq!(policy.policy, Some(AUTOMATIC), "assuming a policy does not set it");
    node.stop().await;
}

#[tokio::test]
async fn page_ends_after_bounded_work_and_the_list_goes_on() {
    const SKIPPED: u64 = 5_500;
    let (mut node, mut service) = start(&[]).await;
    service.set_refund_policy(SetRefundPolicyRequest { policy: Some(AUTOMATIC) }).await.unwrap();
    buy(&mut node, 2).await;
    let order = OrderId::parse(&id(2)).unwrap();
    let pay = |number| {
        domain::Command::from(domain::PaymentReport::new(
            name(&format!("auto-{number}")),
            order,
            AMOUNT,
        ))
    };
    for commands in (0..SKIPPED)
        .map(pay)
        .collect::<Vec<_>>()
        .chunks(stampede_domain::limits::BATCH_COMMANDS_MAX)
    {
        node.execute(commands.to_vec()).await;
    }
    node.client.place_order(order_request(&id(3), "portal-1", "AAA", 1)).await.unwrap();
    node.client.record_payment(payment_request("bank", "by-hand", &id(3), 5_000)).await.unwrap();
    let first = ok(node.admin.list_refunds_due(ListRefundsDueRequest::default()).await);
    assert!(first.refunds.is_empty() && first.refunds_skipped < SKIPPED, "{first:?}");

    // A page also ends by time, so the number of pages depends on the machine.
    let mut skipped = first.refunds_skipped;
    let mut page = first;
    while page.refunds.is_empty() && !page.next_page_token.is_empty() {
        let next = ListRefundsDueRequest { page_token: page.next_page_token, ..Default::default() };
        page = ok(node.admin.list_refunds_due(next).await);
        skipped += page.refunds_skipped;
    }
    assert_eq!((ids(&page.refunds), skipped), (vec!["by-hand"], SKIPPED));
    node.stop().await;
}

#[tokio::test]
async fn nobody_takes_a_refund_that_is_being_paid() {
    let (mut node, mut service) = start_with_every_kind().await;
    let policy = ok(service.get_refund_policy(GetRefundPolicyRequest {}).await);
    let last_index = policy.mark.unwrap().read_index;
    let retry = |payment_id: &str| RetryRefundRequest {
        gateway: "midtrans".into(),
        payment_id: payment_id.into(),
        read_index: last_index,
    };
    let abandon = |number| AbandonAttemptRequest {
        gateway: "midtrans".into(),
        payment_id: "sent".into(),
        number,
    };
    assert_eq!(
        reason(node.admin.settle_refund(settle("sent", 5_000, "t-2")).await),
        "ATTEMPT_OPEN"
    );
    assert_eq!(
        reason(node.admin.settle_refund(settle("bounced", 5_000, "t-1")).await),
        "TRANSFER_FAILED"
    );
    for (payment_id, expected) in [
        ("sent", "ATTEMPT_OPEN"),
        ("claimed", "REFUND_CLAIMED"),
        ("disputed", "PAYMENT_DISPUTED"),
        ("paid", "REFUND_UNKNOWN"),
        ("nobody", "PAYMENT_UNKNOWN"),
    ] {
        assert_eq!(reason(service.claim_refund(claim(payment_id, "tuesday")).await), expected);
    }
    assert_eq!(reason(service.retry_refund(retry("claimed")).await), "REFUND_CLAIMED");
    assert_eq!(reason(service.abandon_attempt(abandon(1)).await), "ATTEMPT_OPEN");
    assert_eq!(service.abandon_attempt(abandon(2)).await.unwrap_err().code(), Code::Aborted);

    let again = ok(service.claim_refund(claim("claimed", "monday")).await);
    let held = again.refund.unwrap().claim.unwrap();
    assert_eq!(
        (again.receipt.unwrap().replayed, held.batch.as_str(), held.amount_idr),
        (true, "monday", 5_000)
    );
    let as_of = |batch| ClaimRefundRequest { read_index: last_index, ..claim("claimed", batch) };
    assert_eq!(reason(service.unclaim_refund(claim("claimed", "monday")).await), "ATTEMPT_STALE");
    service.unclaim_refund(as_of("monday")).await.unwrap();
    for late in [claim("claimed", "monday"), as_of("monday")] {
        assert_eq!(reason(service.claim_refund(late).await), "ATTEMPT_STALE");
    }
    service.retry_refund(retry("unconfirmed")).await.unwrap();
    let automatic =
        ListRefundsRequest { payers: vec![Payer::Automatic.into()], ..Default::default() };
    let automatic = ok(service.list_refunds(automatic).await).refunds;
    assert_eq!(ids(&automatic), ["waiting", "sent", "claimed", "unconfirmed"]);
    node.stop().await;
}

#[tokio::test]
async fn payout_by_link_is_a_settlement_in_the_events() {
    let (mut node, mut service) = start(&["va"]).await;
    let set =
        ok(service.set_refund_policy(SetRefundPolicyRequest { policy: Some(AUTOMATIC) }).await);
    let reference = SettlementReference::new("po-1").unwrap();
    let steps = [
        RefundStep::Defer { attempts: 0, obstacle: Obstacle::MethodNotRefundable },
        RefundStep::Start { number: 1, channel: Channel::Link(1), amount: AMOUNT },
        RefundStep::RecordPayout { number: 1, paid: PaidOut::Link(1, AMOUNT), reference },
    ];
    node.execute(steps.map(|step| step.into_command(name("va"))).to_vec()).await;
    let failed = ok(service.fail_transfer(transfer("va", "po-1")).await).failed.unwrap();

    let from_index = set.receipt.unwrap().position.unwrap().log_index + 1;
    let mut watch =
        ok(node.admin.watch_ledger(WatchLedgerRequest { from_index, after: Vec::new() }).await);
    let mut events = Vec::new();
    while events.len() < 4 {
        let answer =
            tokio::time::timeout(TEST_TIMEOUT, watch.message()).await.unwrap().unwrap().unwrap();
        events.extend(
            answer.entry.into_iter().flat_map(|entry| entry.events).filter_map(|event| event.event),
        );
    }
    assert!(matches!(events[..2], [Event::RefundStep(_), Event::RefundStep(_)]), "{events:?}");
    assert_eq!(
        events[2..],
        [Event::RefundSettled(settle("va", 5_000, "po-1")), Event::TransferFailed(failed)]
    );
    let due = list(&mut service).await.remove(0);
    assert_eq!(
        (due.state(), due.obstacle.as_str()),
        (State::NeedsDestination, "link_failed"),
        "it needs a new link"
    );
    assert_eq!(due.attempt.unwrap().key, link_key(&name("va"), 1));
    node.stop().await;
}

#[tokio::test]
async fn drill_has_its_own_policy_and_claims() {
    let (mut node, mut service) = start(&["same"]).await;
    node.client.record_payment(in_drill(payment("same"))).await.unwrap();
    service
        .set_refund_policy(in_drill(SetRefundPolicyRequest { policy: Some(AUTOMATIC) }))
        .await
        .unwrap();
    let claimed = ok(service.claim_refund(in_drill(claim("same", "drill"))).await).refund.unwrap();
    assert_eq!(
        (claimed.state(), claimed.reason()),
        (State::InFlight, v1::RefundReason::OrderUnknown)
    );
    assert_eq!(
        ok(service.list_refunds(in_drill(ListRefundsRequest::default())).await).refunds,
        [claimed]
    );
    let real = list(&mut service).await.remove(0);
    assert_eq!((real.state(), real.obstacle.as_str()), (State::Due, "automatic_off"));
    node.stop().await;
}

#[tokio::test]
async fn invalid_request_names_its_field() {
    fn field<T: std::fmt::Debug>(result: Result<T, Status>) -> String {
        let info = info(&result.unwrap_err());
        assert_eq!(info.reason, "INVALID_FIELD");
        info.metadata["field"].clone()
    }
    let (mut node, mut service) = start(&["due"]).await;
    for (policy, expected) in [
        (None, "policy"),
        (Some(RefundPolicy { daily_cap_idr: 0, ..AUTOMATIC }), "policy.daily_cap_idr"),
        (
            Some(RefundPolicy { daily_cap_idr: -1, midtrans: false, ..AUTOMATIC }),
            "policy.daily_cap_idr",
        ),
        (
            Some(RefundPolicy { second_clerk_above_idr: Some(-1), ..AUTOMATIC }),
            "policy.second_clerk_above_idr",
        ),
    ] {
        assert_eq!(
            field(service.set_refund_policy(SetRefundPolicyRequest { policy }).await),
            expected
        );
    }
    for (states, payers, expected) in
        [(vec![State::Paid.into()], vec![], "states"), (vec![], vec![4, 4], "payers")]
    {
        let request = ListRefundsRequest { states, payers, ..Default::default() };
        assert_eq!(field(service.list_refunds(request).await), expected);
    }
    let approval = |entry| ApproveEntryRequest {
        gateway: "bank".into(),
        payment_id: "p".into(),
        entry: Some(ManualEntry { entry }),
        read_index: 0,
    };
    let reversal = manual_entry::Reversal { reference: "r".into(), ..Default::default() };
    for (entry, expected) in [
        (None, "entry"),
        (Some(Entry::Payment(manual_entry::Payment::default())), "entry.payment.order_id"),
        (
            Some(Entry::Settlement(manual_entry::Settlement::default())),
            "entry.settlement.amount_idr",
        ),
        (Some(Entry::Reversal(reversal)), "entry.reversal.kind"),
        (Some(Entry::AbandonedAttempt(0)), "entry.abandoned_attempt"),
    ] {
        assert_eq!(field(service.approve_entry(approval(entry)).await), expected);
    }
    assert_eq!(field(service.claim_refund(claim("due", "")).await), "batch");
    assert_eq!(field(service.fail_transfer(transfer("due", "a b")).await), "reference");
    let in_cash = v1::RecordPaymentRequest { method: "cash".into(), ..payment("p") };
    assert_eq!(field(node.client.record_payment(in_cash).await), "method");
    assert_eq!(
        reason(service.approve_entry(approval(Some(Entry::AbandonedAttempt(1)))).await),
        "CALLER_UNKNOWN"
    );
    node.stop().await;
}
