//! What came with feature level 3: the books, idempotency keys, selective endpoints and give-ups.

use stampede_proto::v1::StampFromAccountRequest;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_test_support::receiver::Receiver;
use tonic::Request;

use super::{Client, secure};
use crate::harness::until;

/// Reads of the books, whose results do not depend on the date.
pub(crate) const BOOKS: [&str; 3] = [
    "books 2024-01 --through 2124-01",
    "books 2024-01 --through 2124-01 --records sale",
    "books 2024-01 --through 2124-01 --records payout",
];

/// Stamps a document that only an `Idempotency-Key` identifies. Returns whether it was a replay.
pub(crate) fn stamp_with_key(client: &Client, account: &str) -> bool {
    let mut request = Request::new(StampFromAccountRequest {
        account_id: account.to_owned(),
        document_sha256: vec![0x3a; 32],
        ..StampFromAccountRequest::default()
    });
    request.metadata_mut().insert("idempotency-key", "upload-1".parse().unwrap());

    let address = client.cluster.client_address(1);
    let response = secure::call(&client.cluster, &address, async |channel| {
        IssuanceServiceClient::new(channel).stamp_from_account(request).await
    });
    response.receipt.unwrap().replayed
}

/// Leaves a disabled endpoint that takes two types of event.
pub(crate) fn set_selective_endpoint(client: &mut Client) {
    let receiver = Receiver::plain(|_| Some(200));
    client.run(&format!(
        "portal webhook set kiosk {} --allow-network 127.0.0.1 --types order.paid,refund.updated",
        receiver.url
    ));
    client.run("portal webhook disable kiosk");
}

/// Makes node 2 wait for the absent node 3, and gives node 3 up.
pub(crate) fn give_up_member(client: &mut Client) {
    until("the nodes agree", || client.cluster.same_digest());
    client.cluster.kill(3);
    client.cluster.kill(2);
    client.cluster.start_with(2, &["repair.distrust_restarts=true"]);
    until("the two wait for node 3", || {
        client.cluster.stampede(&["member", "give-up", "3", "--dry-run"]).status.success()
    });

    client.run("member give-up 3 --dry-run");
    client.run("member give-up 3 --confirm test");
}
