//! Lost stampings and sales: replacement codes, and receipts.

use serde_json::json;

use super::super::{assert_refused, backed_up, fields, stdout_of, text};
use super::{
    FLOOR, assert_on_its_document, assert_sound, attempt, column, redeem, restored, save, stamp,
    status, steps_left, try_stamp, verified,
};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

#[test]
fn code_of_a_lost_stamping_goes_onto_no_other_document() {
    let old = one_node();
    let order = old.buy(1);
    let folder = backed_up(&old);
    let deed = stamp(&old, &order, "d");
    let new = restored(old, &folder, &FLOOR);

    assert_eq!(verified(&new, &deed), json!(["issued", false, true]));
    assert_refused(
        &new.stampede(&["stamp", "verify", text(&deed, "code"), "--sha256", &"d".repeat(64)]),
        12,
        &["cannot be confirmed"],
    );
    assert_eq!(new.ok(&format!("order get {order}"))["unconfirmed"], true);
    assert_eq!(
        status(&new, &["unconfirmed_idr", "gap_serials", "possible_loss_idr"]),
        json!([10_000, 999, 10_000_000])
    );
    let shown = new.run("recover status");
    assert_refused(&shown, 0, &["Money: ", "skipped 999 serials"]);
    let table = stdout_of(&shown);
    assert!(!table.contains("possible_loss") && !table.contains("gap_idr"), "{table}");
    let next = new.json(None, &["stamp", "apply", "--account", "cli", "--sha256", &"e".repeat(64)]);
    assert_eq!(next["number"], 1000);
    assert_eq!(verified(&new, &deed)[0], "gap");

    assert_eq!(redeem(&new, &[&deed]), json!(["restored"]));
    [&deed, &next].into_iter().for_each(|stamping| assert_on_its_document(&new, stamping));
    assert_eq!(
        status(&new, &["surplus_stamps", "certain_loss_idr", "unconfirmed_idr"]),
        json!([1, 10_000, 0])
    );
    assert_eq!(new.metric(1, "stampede_restore_certain_loss_idr"), Some(10_000));
    assert_eq!(new.metric(1, "stampede_restore_gap_serials"), Some(999));
    let series = new.ok("series list");
    assert_eq!(
        fields(&series[0], &["issued", "skipped", "replacements", "free", "sealed"]),
        json!([1, 999, 1, 998_999, false])
    );
    assert_sound(&new);
}

#[test]
fn stampings_come_back_in_any_order_and_whether_or_not_they_were_repeated() {
    let old = one_node();
    let order = old.buy(3);
    let folder = backed_up(&old);
    let [a, b, c] = ["a", "b", "c"].map(|name| stamp(&old, &order, name));
    let new = restored(old, &folder, &FLOOR);

    let repeated = stamp(&new, &order, "c");
    assert!([&a, &b, &c].iter().all(|lost| lost["code"] != repeated["code"]));
    assert_eq!(redeem(&new, &[&c, &a, &b]), json!(["restored", "restored", "restored"]));
    assert_eq!(redeem(&new, &[&b, &repeated]), json!(["already_recorded", "already_recorded"]));
    [&a, &b, &c, &repeated].into_iter().for_each(|stamping| assert_on_its_document(&new, stamping));
    assert_eq!(stamp(&new, &order, "a")["code"], a["code"]);
    assert_refused(&try_stamp(&new, &order, "f"), 1, &["ORDER_EXHAUSTED"]);
    assert_eq!(status(&new, &["certain_loss_idr", "unconfirmed_stamps"]), json!([0, 0]));
    assert_sound(&new);
}

#[test]
fn order_with_a_lost_stamping_cannot_be_voided() {
    let old = one_node();
    let used = old.buy(1);
    let unused = old.buy(1);
    let folder = backed_up(&old);
    let deed = stamp(&old, &used, "d");
    let new = restored(old, &folder, &FLOOR);

    for flag in ["--dry-run", "--yes"] {
        assert_refused(
            &new.stampede(&["order", "void", &used, flag]),
            5,
            &["RECOVERY_OPEN", "recover finish"],
        );
    }
    redeem(&new, &[&deed]);
    new.ok("recover finish --no-payouts");
    assert_refused(&new.run(&format!("order void {used} --yes")), 1, &["ORDER_STAMPED"]);
    assert_on_its_document(&new, &deed);
    assert_eq!(new.ok(&format!("order void {unused} --yes"))["refund_idr"], 7_500);
    assert_sound(&new);
}

#[test]
fn receipts_put_lost_sales_back_into_a_sealed_series() {
    let old = one_node();
    let kept = old.buy(1);
    let folder = backed_up(&old);
    let stamped_order = old.place(2);
    let paid_order = old.place(1);
    let [sale, other_sale] = [&stamped_order, &paid_order].map(|order| old.pay(order));
    let deed = stamp(&old, &stamped_order, "d");
    let new = restored(old, &folder, &[]);
    assert_eq!(verified(&new, &deed)[0], "gap");

    // The first lacks its account, which only the later receipt of the stamping has.
    let [first, second, third] =
        [&sale, &other_sale, &deed].map(|response| text(response, "recovery_receipt"));
    let saved = format!(
        "\u{feff}Recovery Receipt;Account ID\r\n\"{first}\";\r\n\r\n{second}\r\nsr1.cut\r\n {third} ;cli\r\n"
    );
    let (code, rows) = attempt(&new, &["recover", "receipts", &save(&new, "saved.csv", &saved)]);
    assert_eq!((code, column(&rows, "line")), (12, json!([2, 4, 5, 6])));
    assert_eq!(
        column(&rows, "outcome"),
        json!(["already_recorded", "refused", "refused", "restored"])
    );
    assert!(
        text(&rows[1], "message").ends_with("(ORDER_UNKNOWN)")
            && text(&rows[2], "message").ends_with("(INVALID_FIELD)"),
        "{rows}"
    );
    new.json(None, &["recover", "receipts", &save(&new, "saved.csv", &format!("{second},cli"))]);
    assert_refused(
        &new.stampede(&["recover", "receipts", &save(&new, "empty.csv", "\r\n")]),
        2,
        &["no receipt"],
    );
    assert_on_its_document(&new, &deed);
    assert_eq!(new.ok(&format!("order get {paid_order}"))["codes"], other_sale["codes"]);
    assert_eq!(fields(&new.pay(&paid_order), &["outcome", "replayed"]), json!(["applied", true]));

    let series = new.ok("series list");
    assert_eq!(
        fields(&series[0], &["issued", "restored", "free", "sealed"]),
        json!([4, 3, 0, true])
    );
    assert!(stderr_of(&new.run("series open CPN --capacity 1000000")).contains("retired"));
    assert_refused(&try_stamp(&new, &kept, "e"), 1, &["NO_REPLACEMENT", "recover status"]);
    assert_eq!(steps_left(&new), json!(["series", "finish"]));
    let table = stdout_of(&new.run("recover status"));
    let pasted =
        table.lines().find(|line| line.contains("series open")).unwrap().replace("NEW_CODE", "NEW");
    new.json(None, &pasted.split_whitespace().skip(1).collect::<Vec<_>>());
    assert_eq!(steps_left(&new), json!(["finish"]));
    assert_eq!(stamp(&new, &kept, "e")["series"], "NEW");
    assert_sound(&new);
}

#[test]
fn receipt_above_a_floor_that_was_too_low_is_a_conflict() {
    let old = one_node();
    let folder = backed_up(&old);
    let deed = stamp(&old, &old.buy(1), "d");
    let new = restored(old, &folder, &["--floor", "CPN=0"]);

    new.buy(1);
    assert_eq!(redeem(&new, &[&deed]), json!(["refused"]));
    assert_eq!(new.metric(1, "stampede_receipt_conflicts_total"), Some(1));
    assert_sound(&new);
}
