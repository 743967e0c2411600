//! The books after a restore: a closed month that lost nothing keeps its balances.

use stampede_base::clock;
use stampede_proto::drill::SetClockRequest;
use stampede_proto::drill::drill_service_client::DrillServiceClient;

use super::restored::NewCluster;
use super::{Folder, sell};
use crate::harness::{Cluster, until};

/// Noon of 2024-01-31 in Jakarta.
const LAST_SALE_MS: i64 = 1_706_677_200_000;
const HOUR_MS: i64 = 3_600_000;

fn set_clock(cluster: &Cluster, unix_ms: i64) {
    let ahead_ms = unix_ms - clock::unix_ms().cast_signed();
    let address = format!("http://{}", cluster.admin_address(1));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let mut drill = DrillServiceClient::connect(address).await.unwrap();
        drill.set_clock(SetClockRequest { ahead_ms, gain_ppm: 0 }).await.unwrap();
    });
}

#[test]
fn restore_is_booked_on_its_own_day_and_keeps_the_recovery_point() {
    let january = |cluster: &Cluster| cluster.json(None, &["books", "2024-01"]);
    let mut old = Cluster::new(1);
    old.start(1);
    old.until_started(1);
    set_clock(&old, LAST_SALE_MS);
    old.form();
    sell(&old);
    let folder = Folder::new();
    folder.json(&old, "create", &[]);

    set_clock(&old, LAST_SALE_MS + 24 * HOUR_MS);
    until("January has ended", || january(&old)[0]["ended"] == true);
    let closed = january(&old);
    assert_eq!(closed.as_array().unwrap().last().unwrap()["stock"], 999_998);
    old.kill(1);

    let mut new = NewCluster::of(1);
    new.json(&["backup", "restore", folder.arg()]);
    new.start();
    let new = new.init();

    assert_eq!(january(&new), closed);
    let recent = ["books", "yesterday", "--through", "today", "--records", "serials_skipped"];
    assert_eq!(new.json(None, &recent)[0]["stock"], -999_998);

    let status = new.json(None, &["recover", "status"]);
    let recovery_point_ms = status["recovery_point_at_ms"].as_i64().unwrap();
    assert!((recovery_point_ms - LAST_SALE_MS).abs() < HOUR_MS, "{status}");
}
