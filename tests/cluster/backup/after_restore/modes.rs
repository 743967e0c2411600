//! A cluster that holds traffic, a rehearsal, and one that was never restored.

use serde_json::json;

use super::super::{assert_refused, backed_up, text};
use super::{
    FLOOR, assert_on_its_document, assert_sound, finish_over_grpc, notify, redeem, restored, save,
    stamp, status, steps_left, try_stamp,
};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

#[test]
fn held_cluster_takes_only_receipts_until_it_is_resumed() {
    let old = one_node();
    let paid = old.buy(1);
    let open = old.place(2);
    let folder = backed_up(&old);
    let deed = stamp(&old, &paid, "d");
    let new = restored(old, &folder, &[FLOOR[0], FLOOR[1], "--hold"]);

    let document = "e".repeat(64);
    for command in [
        &["order", "place", "--series", "CPN"][..],
        &["stamp", "apply", &paid, "--sha256", &document],
    ] {
        let output = new.stampede(&[command, &["--timeout", "3s"]].concat());
        assert!(matches!(output.status.code(), Some(6 | 8)), "{output:?}");
        assert!(stderr_of(&output).contains("recover resume"), "{output:?}");
    }
    assert_eq!(notify(&new, "inv-1", &open), json!([503, "unavailable"]));
    assert_eq!(new.ok(&format!("order get {open}"))["payments"], json!([]));
    assert!(stderr_of(&new.run("health")).contains("traffic is held"));
    assert_eq!(
        (steps_left(&new), new.metric(1, "stampede_traffic_held")),
        (json!(["resume", "finish"]), Some(1))
    );
    assert_refused(&new.run("recover finish --no-payouts"), 5, &["recover resume"]);
    assert_eq!(finish_over_grpc(&new, true), "TRAFFIC_HELD");
    assert_eq!(redeem(&new, &[&deed]), json!(["restored"]));

    assert_eq!([(); 2].map(|()| new.ok("recover resume")["replayed"].clone()), [false, true]);
    assert_eq!(notify(&new, "inv-1", &open), json!([200, "recorded"]));
    assert_refused(&try_stamp(&new, &paid, "e"), 1, &["ORDER_EXHAUSTED"]);
    assert_on_its_document(&new, &deed);
    assert_eq!(
        status(&new, &["traffic_held", "open", "certain_loss_idr"]),
        json!([false, true, 0])
    );
    assert!(new.log(1).contains("traffic_resumed"));
    assert_sound(&new);
}

#[test]
fn rehearsal_never_sells_stamps_or_offers_a_refund() {
    let old = one_node();
    let paid = old.buy(2);
    let returned = old.buy(1);
    let open = old.place(2);
    old.ok(&format!("order void {returned} --yes"));
    let kept = stamp(&old, &paid, "a");
    let folder = backed_up(&old);
    let new = restored(old, &folder, &["--rehearsal"]);

    new.ok("recover resume");
    let document = "e".repeat(64);
    let receipts = save(&new, "receipts.csv", text(&kept, "recovery_receipt"));
    for command in [
        &["order", "place", "--series", "CPN"][..],
        &["order", "pay", &open, "--gateway", "manual"],
        &["stamp", "apply", &paid, "--sha256", &document],
        &["refund", "settle", "manual", &returned, "--amount-idr", "7500", "--reference", "T-1"],
        &["recover", "receipts", &receipts],
        &["recover", "finish", "--no-payouts"],
    ] {
        assert_refused(&new.stampede(command), 5, &["rehearsal"]);
    }
    assert_eq!(finish_over_grpc(&new, true), "REHEARSAL");
    assert_eq!(notify(&new, "inv-1", &open), json!([503, "unavailable"]));
    assert_eq!(new.ok("refund list"), json!([]));
    assert_on_its_document(&new, &kept);
    assert!(stderr_of(&new.run("status")).contains("rehearsal"));
    assert_eq!(
        (status(&new, &["rehearsal", "steps"]), new.metric(1, "stampede_rehearsal")),
        (json!([true, []]), Some(1))
    );
    assert_sound(&new);
}

#[test]
fn cluster_that_was_never_restored_has_nothing_to_recover() {
    let cluster = one_node();
    let deed = stamp(&cluster, &cluster.buy(1), "d");
    assert_eq!(
        status(&cluster, &["restored", "open", "possible_loss_idr", "steps"]),
        json!([false, false, 0, []])
    );
    assert_refused(&cluster.run("recover resume"), 5, &["NOT_RESTORED"]);
    assert_refused(&cluster.run("recover finish --no-payouts"), 5, &["never restored"]);
    assert_eq!(finish_over_grpc(&cluster, true), "NOT_RESTORED");
    assert_eq!(redeem(&cluster, &[&deed]), json!(["already_recorded"]));
    assert_sound(&cluster);
}
