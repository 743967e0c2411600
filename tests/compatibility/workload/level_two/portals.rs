//! Quotas and webhook endpoints.

use stampede_test_support::receiver::Receiver;

use super::{Client, buy};
use crate::harness::until;
use crate::support::json;

pub(super) const READS: [&str; 3] =
    ["portal quota list", "portal webhook secret shop", "portal webhook failures shop"];

/// Leaves quotas, a removed endpoint, and the endpoint of `shop` with one failed event.
pub(super) fn set_up(client: &mut Client) {
    client.run("portal quota set --portal-limit 9000 --account-limit 5000");
    client.run("portal quota set shop --portal-limit 500 --account-limit 50");

    let receiver = Receiver::plain(|_| Some(422));
    set_endpoint(client, "closed", &receiver);
    for change in [
        "disable",
        "enable",
        "replay --failures",
        "replay --from 2024-09-02",
        "discard-failures",
        "remove",
    ] {
        client.run(&format!("portal webhook {change} closed"));
    }
    set_endpoint(client, "shop", &receiver);
    client.run("portal webhook rotate-secret shop");
    buy(client, 5, 1);
    until("the event has failed", || client.run("portal webhook failures shop")[0].is_object());
    // A node that opens the fixture must not call this port, which may be reused by then.
    client.run("portal webhook disable shop");

    let mut delivery = receiver.deliveries().pop().unwrap();
    client.keys.extend(json::keys("a portal's webhook", &delivery.json()));
    delivery.headers.retain(|name, _| name.starts_with("webhook-"));
    client
        .keys
        .extend(json::keys("a portal's webhook headers", &serde_json::json!(delivery.headers)));
}

pub(crate) fn set_endpoint(client: &mut Client, portal: &str, receiver: &Receiver) {
    client.run(&format!("portal webhook set {portal} {} --allow-network 127.0.0.1", receiver.url));
}
