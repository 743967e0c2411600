//! Two clerks with their own credentials: claims, and the second clerk's approval.

use std::process::Output;

use serde_json::{Value, json};

use super::{run_as, secure};
use crate::harness::Cluster;
use crate::support::output::{assert_ok, assert_refused};

const UNKNOWN_ORDER: &str = "0192f8c0-7b1e-7c3a-9d52-4e6f8a0b1c2d";

fn run(cluster: &Cluster, folder: &str, line: &str) -> Output {
    run_as(cluster, folder, &line.split_whitespace().collect::<Vec<_>>())
}

#[test]
fn one_clerk_cannot_record_and_refund_a_trillion_alone() {
    let (cluster, ca) = secure(1);
    let [ani, budi] = ["ani", "budi"].map(|name| ca.client("clerk", name));
    assert_refused(
        &run(&cluster, &ani, "settings set --second-clerk-above-idr off"),
        4,
        "NOT_PERMITTED",
    );
    cluster.json(None, &["settings", "set", "--second-clerk-above-idr", "1.000.000"]);
    let pay = |id: &str, idr: u64| {
        format!("order pay {UNKNOWN_ORDER} --gateway manual --payment-id {id} --amount-idr {idr}")
    };
    assert_ok(&run(&cluster, &ani, &pay("small", 1_000_000)));

    let large = pay("large", 1_000_000_000_000);
    assert_refused(&run(&cluster, &ani, &large), 5, "APPROVAL_REQUIRED");
    assert_refused(&run(&cluster, &ca.folder("admin-ops"), &large), 5, "APPROVAL_REQUIRED");
    assert_ok(&run(&cluster, &ani, &format!("{large} --approve")));
    assert_refused(&run(&cluster, &ani, &large), 5, "APPROVAL_REQUIRED");
    assert_ok(&run(&cluster, &budi, &format!("{} --approve", pay("large", 2_000_000))));
    assert_refused(&run(&cluster, &ani, &large), 5, "APPROVAL_REQUIRED");
    assert_refused(&run(&cluster, &ani, "payment get manual/large"), 7, "PAYMENT_UNKNOWN");

    let settle = |reference: &str| {
        format!("refund settle manual/large --amount-idr 1000000000000 --reference {reference}")
    };
    let with_second_clerk = |line: &str| {
        assert_refused(&run(&cluster, &ani, line), 5, "--approve");
        let before = run(&cluster, &ani, "payment get manual/large").stdout;
        assert_ok(&run(&cluster, &budi, &format!("{line} --approve")));
        assert_eq!(
            run(&cluster, &ani, "payment get manual/large").stdout,
            before,
            "an approval records nothing"
        );
        assert_eq!(assert_ok(&run(&cluster, &ani, line))["replayed"], false, "{line}");
    };
    for line in
        [&large, &settle("t-1"), "refund bounce manual/large --reference t-1 --yes", &settle("t-2")]
    {
        with_second_clerk(line);
    }
    let entry =
        assert_ok(&run(&cluster, &ani, "payment get manual/large"))["settlement_entry"].clone();
    with_second_clerk(&format!(
        "payment correct manual/large --reason typo --entry {} --yes",
        entry.as_str().unwrap()
    ));
    with_second_clerk(
        "payment reverse manual/large --kind chargeback --reference d-1 --amount-idr 2000000 --yes",
    );
    with_second_clerk("payment reinstate manual/large --reference d-1 --yes");

    let export = cluster.path("audit.jsonl").display().to_string();
    cluster.json(None, &["audit", "export", &export]);
    cluster.json(None, &["audit", "verify", &export]);
    let lines = std::fs::read_to_string(export).unwrap();
    let commands = lines.lines().flat_map(|line| {
        serde_json::from_str::<Value>(line).unwrap()["commands"].as_array().unwrap().clone()
    });
    let of_budi: Vec<_> = commands
        .filter(|it| it["caller"]["name"] == "budi")
        .map(|it| it["approved"]["command"].clone())
        .collect();
    let paid = "RECORD_PAYMENT";
    let settled = "SETTLE_REFUND";
    let failed = "FAIL_TRANSFER";
    assert_eq!(
        of_budi,
        [paid, paid, settled, failed, settled, "CORRECT_ENTRY", "REVERSE_PAYMENT", failed]
    );
}

#[test]
fn only_the_clerk_who_claimed_a_refund_settles_it_and_the_portal_learns_no_name() {
    let (cluster, ca) = secure(1);
    let [ani, budi] = ["ani", "budi"].map(|name| ca.client("clerk", name));
    let shop = ca.client("portal", "shop");
    let placed = assert_ok(&run(&cluster, &shop, "order place --series CPN --account shop.1"));
    let order = placed["order_id"].as_str().unwrap();
    assert_ok(&run(
        &cluster,
        &ani,
        &format!("order pay {order} --gateway bank --payment-id p --amount-idr 5000"),
    ));
    assert_eq!(
        assert_ok(&run(&cluster, &ani, "refund claim --batch monday"))[0]["amount_idr"],
        5_000
    );

    let settle = "refund settle bank/p --amount-idr 5000 --reference t-1";
    assert_eq!(
        assert_ok(&run(&cluster, &budi, "refund claim --batch monday")),
        json!([]),
        "the batch's name is no key"
    );
    assert_refused(&run(&cluster, &budi, "refund claim bank/p"), 5, "REFUND_CLAIMED");
    assert_refused(&run(&cluster, &budi, settle), 5, "REFUND_CLAIMED");
    for (folder, clerk) in [(&budi, json!("ani")), (&shop, Value::Null)] {
        let of_order =
            assert_ok(&run(&cluster, folder, &format!("order get {order}")))["payments"][0].clone();
        for payment in [of_order, assert_ok(&run(&cluster, folder, "payment get bank/p"))] {
            assert_eq!(
                (&payment["refund_state"], &payment["claimed_by"]),
                (&json!("in_flight"), &clerk)
            );
        }
    }
    let settings = assert_ok(&run(&cluster, &shop, "settings get"));
    assert!(
        settings["void_refund_percent"] == 75 && settings.get("second_clerk_above_idr").is_none(),
        "{settings}"
    );
    assert_ok(&run(&cluster, &ani, settle));
}
