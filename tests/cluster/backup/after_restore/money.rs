//! Lost payouts and payments: held refunds, `recover finish`, and gateways that retry early.

use serde_json::{Value, json};

use super::super::{assert_refused, backed_up, fields};
use super::{
    FLOOR, assert_sound, attempt, column, finish_over_grpc, notify, redeem, restored, save, stamp,
    status, steps_left, try_stamp,
};
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

/// Returns the payment of an order that is voided, for a refund of Rp7 500.
fn voided(cluster: &Cluster) -> String {
    let order = cluster.buy(1);
    cluster.ok(&format!("order void {order} --yes"));
    format!("manual/{order}")
}

fn settle<'a>(payment: &'a str, reference: &'a str) -> [&'a str; 7] {
    ["refund", "settle", payment, "--amount-idr", "7500", "--reference", reference]
}

/// Saves a file of payouts with these rows, and returns its path.
fn payouts(cluster: &Cluster, name: &str, rows: &str) -> String {
    save(cluster, name, &format!("payment,amount,reference,status\n{rows}"))
}

/// Runs `recover finish` on a file with these rows, and returns its exit code and their outcomes.
fn finish(cluster: &Cluster, rows: &[String], flags: &[&str]) -> (i32, Value) {
    let file = payouts(cluster, "payouts.csv", &rows.join("\n"));
    let (code, printed) =
        attempt(cluster, &[&["recover", "finish", "--payouts", &file], flags].concat());
    let stays_open = flags.contains(&"--dry-run") || flags.contains(&"--keep-open");
    assert_eq!(printed["finished"], code == 0 && !stays_open);
    (code, column(&printed["payouts"], "outcome"))
}

#[test]
fn refund_that_the_lost_history_paid_out_is_not_offered_again() {
    let old = one_node();
    let [earlier, lost, unpaid] = [(); 3].map(|()| voided(&old));
    old.json(None, &settle(&earlier, "T-1"));
    let folder = backed_up(&old);
    old.json(None, &settle(&lost, "T-2"));
    let new = restored(old, &folder, &FLOOR);

    assert_eq!(new.ok("refund list"), json!([]));
    assert_eq!(column(&new.ok("refund list --held"), "payment"), json!([lost, unpaid]));
    for command in ["refund list", "payment list", "report", "status", "health"] {
        let said = stderr_of(&new.run(command));
        assert!(
            said.contains("are held") && said.contains("recover status"),
            "{command:?}: {said}"
        );
    }
    assert_eq!(new.metric(1, "stampede_refunds_due_orders{reason=\"void\"}"), Some(2));
    assert_eq!(
        status(&new, &["open", "refunds_held", "refunds_held_idr"]),
        json!([true, 2, 15_000])
    );
    assert_refused(&new.stampede(&settle(&lost, "T-3")), 5, &["RECOVERY_OPEN"]);
    let file = payouts(&new, "second.csv", &format!("{lost},7500,T-3,paid"));
    assert_refused(
        &new.stampede(&["refund", "settle", "--file", &file]),
        5,
        &["row 2", "recover finish --payouts"],
    );
    assert_refused(&new.run("recover finish"), 2, &["--no-payouts"]);

    let mut rows = [
        format!("{earlier},7500,T-1,success"),
        format!("{lost},7500,T-2,success"),
        format!("{unpaid},7500,T-4,pending"),
    ];
    assert_eq!(
        finish(&new, &rows, &["--dry-run"]),
        (12, json!(["already_recorded", "would_record", "pending"]))
    );
    assert_eq!(status(&new, &["refunds_held"]), json!([2]));
    assert_eq!(finish(&new, &rows, &[]), (12, json!(["already_recorded", "settled", "pending"])));
    let others = [format!("{earlier},7500,T-9,success"), "manual/none,7500,T-5,success".to_owned()];
    for flags in [&["--dry-run"][..], &[]] {
        assert_eq!(finish(&new, &others, flags), (12, json!(["refused", "payment_unknown"])));
    }
    assert_eq!(
        (new.ok("refund list"), new.metric(1, "stampede_recovery_open")),
        (json!([]), Some(1))
    );

    rows[2] = format!("{unpaid},7500,T-4,failed");
    for _ in 0..2 {
        assert_eq!(
            finish(&new, &rows, &[]),
            (0, json!(["already_recorded", "already_recorded", "not_paid_out"]))
        );
    }
    assert_eq!(column(&new.ok("refund list"), "payment"), json!([unpaid]));
    assert_refused(&new.stampede(&settle(&lost, "T-3")), 1, &["REFUND_REUSED"]);
    new.json(None, &settle(&unpaid, "T-6"));
    assert_eq!((steps_left(&new), new.metric(1, "stampede_recovery_open")), (json!([]), Some(0)));
    assert!(!stderr_of(&new.run("status")).contains("held"));
    assert_sound(&new);
}

#[test]
fn payout_of_a_lost_void_voids_the_order_again_or_is_a_loss() {
    let old = one_node();
    let [unused, used, at_gateway] = [(); 3].map(|()| old.buy(1));
    let folder = backed_up(&old);
    let new = restored(old, &folder, &FLOOR);

    stamp(&new, &used, "a");
    let reverse = format!("payment reverse manual/{at_gateway} --kind refund --reference r-1");
    new.ok(&format!("{reverse} --amount-idr 4000 --yes"));
    let gateway = payouts(&new, "gateway.csv", &format!("manual/{at_gateway},4000,other,paid"));
    let rows =
        [format!("manual/{unused},7500,T-1,success"), format!("manual/{used},7500,T-2,success")];
    let outcomes = json!(["voided_and_settled", "reversed", "already_recorded"]);
    assert_eq!(finish(&new, &rows, &["--gateway-payouts", &gateway]), (0, outcomes));
    assert_eq!(finish(&new, &rows, &[]), (0, json!(["already_recorded", "already_recorded"])));
    assert_eq!(new.ok(&format!("order get {unused}"))["state"], "voided");
    assert_eq!(new.json(None, &["payment", "get", &format!("manual/{used}")])["lost_idr"], 7_500);
    assert_eq!(new.ok("refund list"), json!([]));
    assert_sound(&new);
}

#[test]
fn payouts_during_the_hold_void_the_refunded_stamps_and_leave_bounces_for_later() {
    let old = one_node();
    let refunded = old.buy(1);
    let repaid = voided(&old);
    old.json(None, &settle(&repaid, "T-1"));
    let folder = backed_up(&old);
    let new = restored(old, &folder, &[FLOOR[0], FLOOR[1], "--hold"]);

    let rows = [
        format!("manual/{refunded},7500,T-2,failed"),
        format!("manual/{refunded},7500,T-3,success"),
        format!("{repaid},7500,T-1,returned"),
        format!("{repaid},7500,T-4,success"),
    ];
    let outcomes = json!(["not_paid_out", "voided_and_settled", "deferred", "deferred"]);
    assert_eq!(finish(&new, &rows, &["--keep-open"]), (0, outcomes));
    let unknown = ["manual/none,7500,T-5,success".to_owned()];
    assert_eq!(finish(&new, &unknown, &["--keep-open"]), (0, json!(["payment_unknown"])));
    let second = [format!("{repaid},7500,T-6,success")];
    assert_eq!(finish(&new, &second, &["--keep-open"]), (12, json!(["refused"])));
    assert_eq!(status(&new, &["traffic_held", "open"]), json!([true, true]));

    new.ok("recover resume");
    let stamping = try_stamp(&new, &refunded, "e");
    assert_refused(&stamping, 1, &["ORDER_VOIDED"]);
    let outcomes = json!(["not_paid_out", "already_recorded", "bounced", "settled"]);
    assert_eq!(finish(&new, &rows, &["--keep-open"]), (0, outcomes));
    assert_eq!(status(&new, &["open"]), json!([true]));
    assert_eq!(finish(&new, &rows, &[]).0, 0);
    assert_eq!(new.ok("refund list"), json!([]));
    assert_sound(&new);
}

#[test]
fn notification_that_arrives_before_its_lost_order_ends_in_stamps() {
    let old = one_node();
    let open = old.place(2);
    let folder = backed_up(&old);
    let [plain, suffixed, by_receipt, abandoned] = [(); 4].map(|()| old.place(2));
    assert_eq!(notify(&old, "inv-3", &by_receipt), json!([200, "recorded"]));
    let sale = old.json(None, &["order", "get", &by_receipt]);
    let new = restored(old, &folder, &FLOOR);

    assert_eq!(new.pay(&open)["outcome"], "applied");
    for (invoice, id) in [
        ("inv-1", &plain),
        ("inv-2", &format!("{suffixed}-try-again")),
        ("inv-3", &by_receipt),
        ("inv-4", &abandoned),
    ] {
        assert_eq!(notify(&new, invoice, id), json!([200, "refund_due"]));
    }
    assert_eq!(status(&new, &["payments_waiting", "payments_waiting_idr"]), json!([4, 80_000]));
    assert_eq!(steps_left(&new), json!(["orders", "finish"]));
    assert_refused(&new.run("recover finish --no-payouts"), 5, &["4 payments", "--refund-waiting"]);
    for order in [&plain, &suffixed] {
        new.ok(&format!("order place --order-id {order} --series CPN --quantity 2"));
        until("the waiting payment has issued the order", || {
            new.ok(&format!("order get {order}"))["state"] == "issued"
        });
    }
    assert_eq!(redeem(&new, &[&sale]), json!(["restored"]));
    assert_eq!(
        fields(&new.json(None, &["order", "get", &by_receipt]), &["state", "codes"]),
        fields(&sale, &["state", "codes"])
    );
    assert_eq!(notify(&new, "inv-1", &plain), json!([200, "replayed"]));

    assert_eq!(
        status(&new, &["payments_waiting", "payments_reapplied", "sales_restored"]),
        json!([1, 2, 1])
    );
    assert_eq!(finish_over_grpc(&new, false), "RECOVERY_OPEN");
    assert_eq!(status(&new, &["open", "payments_waiting"]), json!([true, 1]));
    new.ok("recover finish --no-payouts --refund-waiting");
    assert_eq!(finish_over_grpc(&new, false), "replayed");
    assert_eq!(column(&new.ok("refund list --all"), "order_id"), json!([abandoned]));
    assert_sound(&new);
}

#[test]
fn bounce_that_the_lost_history_recorded_is_recorded_again() {
    let old = one_node();
    let [repaid, bounced, netted] = [(); 3].map(|()| voided(&old));
    old.json(None, &settle(&repaid, "T-1"));
    old.json(None, &settle(&bounced, "T-2"));
    let folder = backed_up(&old);
    let new = restored(old, &folder, &FLOOR);

    let rows = [
        (&repaid, "T-1,success"),
        (&repaid, "T-1,returned"),
        (&repaid, "T-3,success"),
        (&bounced, "T-2,returned"),
        (&netted, "T-4,success"),
    ]
    .map(|(payment, rest)| format!("{payment},7500,{rest}"));
    let returns = payouts(&new, "returns.csv", &format!("{netted},7500,T-4,returned"));
    let outcomes = |undone, paid| {
        json!(["not_paid_out", undone, paid, undone, "not_paid_out", "not_paid_out"])
    };
    assert_eq!(
        finish(&new, &rows, &["--payouts", &returns, "--dry-run"]),
        (0, outcomes("would_record", "would_record"))
    );
    assert_eq!(finish(&new, &rows, &["--payouts", &returns]), (0, outcomes("bounced", "settled")));
    assert_eq!(column(&new.ok("refund list"), "payment"), json!([netted, bounced]));
    assert_sound(&new);
}
