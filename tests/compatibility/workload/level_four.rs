//! What came with feature level 4: refunds that were paid twice, and obstacles of payout links.

use stampede_proto::v1::payout_link_service_client::PayoutLinkServiceClient;
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::books::Fate;
use tonic::Response;

use super::level_two::refunds;
use super::{Client, secure};

/// Leaves one assumed duplicate, and books another as a second transfer.
pub(crate) fn pay_refunds_twice(client: &mut Client) {
    for id in ["assumed-duplicate", "paid-twice"] {
        refunds::overpay(client, "bank", id);
        client.run(&format!("refund settle bank/{id} --amount-idr 10000 --reference by-hand-{id}"));
        client.run(&format!("payment reverse bank/{id} --kind refund --reference {id} --yes"));
    }

    // Only the advice names the entry.
    let warning = client.cluster.stampede(&["payment", "get", "bank/paid-twice"]).stderr;
    let warning = String::from_utf8(warning).unwrap();
    let (_, advice) = warning.split_once("`stampede ").unwrap();
    let (advice, _) = advice.split_once('`').unwrap();
    assert_eq!(client.run(&format!("{advice} --yes"))["undone"], "assumed_duplicate");
}

/// Leaves a refund whose payout link the gateway has rejected.
pub(crate) fn reject_link(client: &mut Client, gateways: &Gateways) {
    let id = "py-rejected-link";
    gateways.add(refunds::charge(id, "BCA_VIRTUAL_ACCOUNT"));
    gateways.charge(id).fates = [Fate::Error(400, "API_VALIDATION_ERROR")].into();
    refunds::overpay(client, "xendit", id);
    refunds::until_state(client, id, "needs_destination");

    secure::call(&client.cluster, &client.cluster.client_address(1), async |channel| {
        let mut service = PayoutLinkServiceClient::new(channel);
        service.request_payout_link(refunds::link_request(id)).await.unwrap_err();
        Ok(Response::new(()))
    });
    assert_eq!(client.run(&format!("payment get xendit/{id}"))["obstacle"], "link_rejected");
}
