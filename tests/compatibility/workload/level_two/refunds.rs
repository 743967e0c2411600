//! Refunds in every state: claims, bounces, disputes, approvals, and attempts at a mock gateway.

use std::fs;

use stampede_proto::v1::RequestPayoutLinkRequest;
use stampede_proto::v1::payout_link_service_client::PayoutLinkServiceClient;
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::books::{Charge, Fate, LinkState, Product, Status};
use stampede_test_support::gateways::xendit::API_KEY;

use super::{Client, buy, order, place};
use crate::harness::{Cluster, until};
use crate::workload::secure;

/// The payment whose refund Xendit has accepted and not yet paid.
pub(crate) const PENDING: &str = "py-pending";
/// The payment whose payout link is not claimed.
pub(crate) const OPEN_LINK: &str = "py-open-link";
pub(crate) const AS_CLERK: &str = "--tls-dir certs/clerk-ani";
/// The number of the order for which all payments through Xendit come too late.
const ORDER: u8 = 20;
/// The number of the order that all payments through the bank pay a second time.
const BANK_ORDER: u8 = 21;

pub(crate) fn configure(cluster: &mut Cluster, gateways: &Gateways) {
    fs::write(cluster.path("xendit.key"), API_KEY).unwrap();
    cluster.settings.extend([
        format!("gateways.xendit_api_key_file={}", cluster.path("xendit.key").display()),
        format!("gateways.xendit_api_address={}", gateways.xendit),
        "refunds.retry_interval=200ms".to_owned(),
        // The workload finishes a recovery, after which no attempt starts within this time.
        "refunds.status_lag=0s".to_owned(),
    ]);
}

/// Returns commands that are safe to repeat.
pub(super) fn pay_by_hand(client: &mut Client) -> Vec<String> {
    let order = buy(client, BANK_ORDER, 1);
    let pay = |id: &str, amount: u32| {
        format!(
            "order pay {order} --gateway bank --payment-id {id} --amount-idr {amount} --method qris"
        )
    };
    for id in ["claimed", "unclaimed", "bounced", "disputed", "reinstated"] {
        client.run(&pay(id, 10_000));
    }
    client.run(&format!("refund claim bank/claimed --batch monday {AS_CLERK}"));
    client.run("refund claim bank/unclaimed");
    client.run("refund unclaim bank/unclaimed --yes");
    client.run("refund settle bank/bounced --amount-idr 10000 --reference returned");
    client.run("payment reverse bank/reinstated --kind chargeback --reference won --yes");
    client.run("payment dispute bank/disputed --reference open");
    client.run("settings set --second-clerk-above-idr 1000000");
    for id in ["approved", "only-approved"] {
        client.run(&format!("{} --approve {AS_CLERK}", pay(id, 2_000_000)));
    }
    let repeatable = vec![
        "refund bounce bank/bounced --reference returned --yes".to_owned(),
        "payment reinstate bank/reinstated --reference won --yes".to_owned(),
        pay("approved", 2_000_000),
    ];
    for line in &repeatable {
        client.run(line);
    }
    repeatable
}

pub(super) fn pay_automatically(client: &mut Client, gateways: &Gateways) {
    client.run(
        "settings set --automatic-refunds xendit --payout-links true --daily-refund-cap-idr \
         900000 --yes",
    );
    place(client, ORDER, 1);
    client.run(&format!("order cancel {}", order(ORDER)));

    let rejected = Fate::Error(403, "INELIGIBLE_TRANSACTION");
    let failed = Fate::Answered(Status::Failed("REFUND_FAILED"));
    for (id, method, fates, state) in [
        (PENDING, "DANA", vec![Fate::Answered(Status::Pending)], "in_flight"),
        ("py-failed-once", "DANA", vec![failed], "paid"),
        ("py-rejected", "DANA", vec![rejected], "needs_destination"),
        ("py-retried", "DANA", vec![rejected], "needs_destination"),
        ("py-paid-link", "BCA_VIRTUAL_ACCOUNT", vec![], "needs_destination"),
        (OPEN_LINK, "BCA_VIRTUAL_ACCOUNT", vec![], "needs_destination"),
    ] {
        gateways.add(charge(id, method));
        gateways.charge(id).fates = fates.into();
        overpay(client, "xendit", id);
        until_state(client, id, state);
    }
    client.run("refund retry xendit/py-retried");
    until_state(client, "py-retried", "paid");

    request_link(&client.cluster, "py-paid-link");
    request_link(&client.cluster, OPEN_LINK);
    gateways.charge("py-paid-link").links[0].state = LinkState::Claimed(Status::Succeeded);
    until_state(client, "py-paid-link", "paid");
}

/// Pays an order that takes no more money, so that a refund is due.
pub(crate) fn overpay(client: &mut Client, gateway: &str, id: &str) {
    let order = order(if gateway == "bank" { BANK_ORDER } else { ORDER });
    client.run(&format!(
        "order pay {order} --gateway {gateway} --payment-id {id} --amount-idr 10000"
    ));
}

/// Returns a payment as the gateway's books have it.
pub(crate) fn charge(id: &str, method: &'static str) -> Charge {
    Charge::new(Product::Payment, id, &order(ORDER), 10_000, method)
}

pub(crate) fn until_state(client: &mut Client, id: &str, state: &str) {
    let line = format!("payment get xendit/{id}");
    until(&format!("the refund of {id} is {state}"), || client.run(&line)["refund_state"] == state);
}

pub(crate) fn link_request(id: &str) -> RequestPayoutLinkRequest {
    RequestPayoutLinkRequest {
        gateway: "xendit".into(),
        payment_id: id.into(),
        email: "budi@buyer.example".into(),
    }
}

fn request_link(cluster: &Cluster, id: &str) {
    secure::call(cluster, &cluster.client_address(1), async |channel| {
        PayoutLinkServiceClient::new(channel).request_payout_link(link_request(id)).await
    });
}
