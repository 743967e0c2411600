//! What came with feature level 5: permanent corrections, and refunds that an order's other
//! payments put in doubt.

use super::level_two::{buy, refunds};
use super::{Client, order_id};

/// The number of the order that the corrected payments name.
const ORDER: u8 = 22;
const WRONG_SETTLEMENT: &str = "refund settle bank/unpaid --amount-idr 10000 --reference not-sent";

fn pay_again(id: &str) -> String {
    format!(
        "order pay {} --gateway bank --payment-id {id} --amount-idr 10000 --method qris",
        order_id(4, ORDER)
    )
}

/// Corrects the entry that `payment get` shows under `key`. Returns the entry's position.
fn correct(client: &mut Client, id: &str, key: &str) -> String {
    let payment = client.run(&format!("payment get bank/{id}"));
    let entry = payment[key].as_str().unwrap();

    client.run(&format!("payment correct bank/{id} --reason typo --entry {entry} --yes"));
    entry.to_owned()
}

/// Leaves a corrected payment, a corrected settlement, and a corrected payment that was allowed.
pub(crate) fn correct_entries(client: &mut Client) {
    buy(client, ORDER, 1);
    for id in ["mistaken", "allowed", "unpaid"] {
        client.run(&pay_again(id));
    }
    client.run(WRONG_SETTLEMENT);

    correct(client, "mistaken", "entry");
    correct(client, "unpaid", "settlement_entry");
    let entry = correct(client, "allowed", "entry");
    client.run(&format!("payment allow bank/allowed --entry {entry} --yes"));

    // This also puts both refusals into the log.
    check_corrections_hold(client);
}

/// The entries that [`correct_entries`] corrected are refused.
pub(crate) fn check_corrections_hold(client: &Client) {
    for line in [&pay_again("mistaken"), WRONG_SETTLEMENT] {
        let output = client.cluster.stampede(&line.split(' ').collect::<Vec<_>>());
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("corrected"), "{line}: {output:?}");
    }
}

/// The entry that [`correct_entries`] allowed can be recorded again.
pub(crate) fn record_allowed_entry(client: &mut Client) {
    client.run(&pay_again("allowed"));
}

/// Leaves a refund with each of the two doubts, one whose doubt a clerk has ended, and a parked
/// one.
pub(crate) fn raise_doubts(client: &mut Client) {
    for (number, gateway, id) in
        [(23, "manual", "receipt"), (24, "manual", "checked"), (25, "bank", "second")]
    {
        let order = buy(client, number, 1);
        client.run(&format!(
            "order pay {order} --gateway {gateway} --payment-id {id} --amount-idr 10000 --method \
             qris"
        ));
    }
    client.run("refund retry manual/checked --yes");
    client.run("payment dispute bank/order-25 --reference first-payment");
    assert_eq!(client.run("payment get manual/receipt")["obstacle"], "same_money");
    assert_eq!(client.run("payment get bank/second")["obstacle"], "first_payment_returned");

    client.run(&pay_again("parked"));
    client.run(&format!("refund claim bank/parked --batch unreachable {}", refunds::AS_CLERK));
}
