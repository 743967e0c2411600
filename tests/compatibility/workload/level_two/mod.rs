//! The records of feature level 2 and later, on one node with TLS, serial leases and encrypted
//! backups.
//!
//! File names are relative to the cluster's folder, so that a fixture can repeat the commands.

pub(crate) mod credentials;
pub(crate) mod documents;
pub(crate) mod portals;
pub(crate) mod recovery;
pub(crate) mod refunds;

use std::fs;

use stampede_test_support::gateways::Gateways;

use super::{Client, level_five, level_four, level_three, order_id, secure};
use crate::harness::{Cluster, until};

pub(crate) const ACCOUNT: &str = "shop.budi";
/// How many events [`run`] causes, at least.
pub(crate) const EVENTS: usize = 76;
/// The argument that decrypts the target `backups`.
pub(crate) const IDENTITY: &str = "--identity keys/backup.key";

/// Returns a running cluster that has every kind of record, and commands that are safe to repeat.
pub(crate) fn run(gateways: &Gateways) -> (Client, Vec<String>) {
    let mut client = Client::new(Cluster::new(1));
    secure::create_files(&mut client);
    secure::use_one_serial_key(&mut client.cluster);
    documents::create_files(&mut client);
    recovery::lose_writes(&mut client);

    let key = client.run("backup keygen keys/backup.key");
    let recipient = key["recipient"].as_str().unwrap();
    fs::create_dir(client.file("backups")).unwrap();
    client.cluster.settings.extend([
        format!("backup.target={}", client.file("backups")),
        format!("backup.recipients={recipient}"),
        "backup.archive_interval=1s".to_owned(),
        "backup.serial_leases=true".to_owned(),
        "backup.lease_stamps_min=1000".to_owned(),
        "backup.lease_ahead=1s".to_owned(),
    ]);
    refunds::configure(&mut client.cluster, gateways);
    recovery::restore(&mut client);
    until("the leases have started", || {
        client.cluster.metric(1, "stampede_lease_active") == Some(1)
    });
    until("the target has an owner", || client.cluster.path("backups/cluster.json").exists());
    until("the leader has taken a backup", || {
        client.run("backup list backups")[0]["state"] == "complete"
    });
    recovery::put_writes_back(&mut client);

    portals::set_up(&mut client);
    credentials::manage(&mut client);
    let mut retries = documents::stamp(&mut client);
    retries.extend(refunds::pay_by_hand(&mut client));
    refunds::pay_automatically(&mut client, gateways);

    buy(&mut client, 11, 1);
    level_three::stamp_with_key(&client, ACCOUNT);
    level_three::set_selective_endpoint(&mut client);
    level_four::pay_refunds_twice(&mut client);
    level_four::reject_link(&mut client, gateways);
    level_five::correct_entries(&mut client);
    level_five::raise_doubts(&mut client);

    client.run(&format!("backup create backups --recipient {recipient}"));
    (client, retries)
}

/// Commands that together read back the records of [`run`].
pub(crate) fn reads(client: &mut Client) -> Vec<String> {
    let mut lines = super::reads(client, ACCOUNT);
    // Some of the orders' codes were replaced, so this reads the codes that are on documents.
    lines.retain(|line| !line.starts_with("stamp get"));
    let list = format!("stamp list {ACCOUNT}");
    for stamp in client.run(&list).as_array().unwrap() {
        lines.push(format!("stamp get {}", stamp["code"].as_str().unwrap()));
    }
    lines.push(list);
    lines.extend(documents::verifications());
    lines.extend(portals::READS.map(str::to_owned));
    lines.extend(["refund list --all", "key list"].map(str::to_owned));
    lines
}

pub(crate) fn start(client: &mut Client) {
    client.cluster.start(1);
    client.cluster.until_started(1);
}

fn order(number: u8) -> String {
    order_id(4, number)
}

fn place(client: &mut Client, number: u8, quantity: u8) {
    client.run(&format!(
        "order place --order-id {} --series CPN --quantity {quantity} --account {ACCOUNT}",
        order(number)
    ));
}

/// Places an order and pays it. Returns its id.
pub(crate) fn buy(client: &mut Client, number: u8, quantity: u8) -> String {
    place(client, number, quantity);
    client.run(&format!(
        "order pay {} --gateway bank --payment-id order-{number} --method qris",
        order(number)
    ));
    order(number)
}
