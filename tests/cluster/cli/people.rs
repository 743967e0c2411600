//! Values as people type them, output as they read it, and text from outside in that output.

use std::fs;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use stampede_test_support::has_program;

use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::integrating::sealer::document_with_catalog;
use crate::support::notifications;
use crate::support::programs::type_at_terminal;
use crate::support::steps::Steps as _;

/// Returns the exit code, the standard output and the standard error.
fn run(cluster: &Cluster, args: &[&str]) -> (i32, String, String) {
    let output = cluster.stampede(args);
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    )
}

/// Runs a command at a terminal, and types `reply`. Returns the exit code and the screen.
fn at_terminal(cluster: &Cluster, args: &str, reply: &str) -> (i32, String) {
    let server = cluster.client_address(1);
    let admin = cluster.admin_address(1);
    type_at_terminal(&format!("{args} --server {server} --admin {admin}"), reply)
}

/// Returns the id and the first code of a paid order.
fn buy(cluster: &Cluster, quantity: &str) -> (String, String) {
    let placed = cluster.json(None, &["order", "place", "--series", "cpn", "--quantity", quantity]);
    let order = placed["order_id"].as_str().unwrap();
    let paid = cluster.json(None, &["order", "pay", order, "--gateway", "Manual"]);
    (order.to_owned(), paid["codes"][0].as_str().unwrap().to_owned())
}

#[test]
fn typed_code_is_found_and_a_slip_is_not_called_forged() {
    let cluster = Cluster::running();
    let (_, code) = buy(&cluster, "1");
    let typed = code.replace('0', "O").to_lowercase();
    for (command, exit_code) in [("verify", 12), ("get", 7)] {
        let clean = cluster.json(None, &["stamp", command, &code]);
        assert_eq!(
            cluster.json(None, &["stamp", command, &typed[..3], "\u{2013}", &typed[3..]]),
            clean
        );
        let (exited, shown, stderr) = run(&cluster, &["stamp", command, &code[1..]]);
        assert!(
            exited == exit_code
                && stderr.contains("is mistyped")
                && !(shown + &stderr).contains("forged"),
            "{stderr}"
        );
        // A frozen vector, which another key made.
        let (exited, _, stderr) = run(&cluster, &["stamp", command, "A240003NQK8NEQPGMF990V"]);
        assert!(exited == exit_code && stderr.contains("is forged"), "{stderr}");
    }
    let slip: Value =
        serde_json::from_str(&run(&cluster, &["stamp", "verify", &code[1..], "-o", "json"]).1)
            .unwrap();
    assert_eq!((&slip["status"], &slip["mistyped"]), (&json!("forged"), &json!(true)));
}

#[test]
fn amounts_and_times_are_read_as_typed_and_shown_with_one_meaning() {
    let cluster = Cluster::running();
    let open =
        "series open a10 --capacity 1.000.000 --face-value Rp10.000,- --payment-window 31hari";
    cluster.ok(open);
    let series = &cluster.json(None, &["series", "list"])[0];
    assert_eq!(
        json!(
            ["series", "capacity", "face_value_idr", "payment_window_ms"].map(|key| &series[key])
        ),
        json!(["A10", 1_000_000, 10_000, 2_678_400_000_u64])
    );
    let [table, csv] =
        ["table", "csv"].map(|format| run(&cluster, &["series", "list", "-o", format]).1);
    assert!(table.contains(" payment_window ") && table.contains(" 31days "), "{table}");
    assert!(csv.contains(",payment_window_ms,") && csv.contains(",10000,2678400000,"), "{csv}");
    let (_, policy, _) = run(
        &cluster,
        &["settings", "set", "--void-refund-percent", "50%", "--void-window", "31 days"],
    );
    assert!(policy.contains(" 50\n") && policy.contains(" 31days\n"), "{policy}");

    let placed = cluster.json(None, &["order", "place", "--series", "alo", "--quantity", "2"]);
    let order = placed["order_id"].as_str().unwrap();
    let pay = ["order", "pay", order, "--gateway", "manual", "--amount-idr"];
    let (code, _, stderr) = run(&cluster, &[&pay[..], &["20.000.00"]].concat());
    assert!(code == 2 && stderr.contains("must be whole rupiah, such as 20000"), "{stderr}");
    for amount in ["20.000", "Rp20.000", "Rp 20.000,00", "20,000", "IDR 20000", "Rp20.000,-"] {
        let (code, shown, stderr) = run(&cluster, &[&pay[..], &[amount]].concat());
        assert!(
            code == 0 && shown.contains("applied") && stderr.contains("of Rp20 000\n"),
            "{amount}: {stderr}"
        );
    }
    let (_, _, stderr) = run(&cluster, &["report", "--from", "2 Sep 2024 14.00 WIB"]);
    assert!(
        stderr.starts_with("1 payment as of") && stderr.contains("Rp20 000 received"),
        "{stderr}"
    );
    assert!(run(&cluster, &["order", "list"]).2.starts_with("1 order as of"));
}

#[test]
fn irreversible_step_on_doubtful_input_needs_confirmation() {
    if !has_program("script") {
        return;
    }
    let cluster = Cluster::running();
    let (order, _) = buy(&cluster, "4");
    let stamped = || cluster.json(None, &["order", "get", &order])["stamped"].clone();
    let empty = cluster.path("empty.pdf");
    let digests = ["", "\n"].map(|text| hex::encode(Sha256::digest(text)));
    fs::write(&empty, "").unwrap();
    let apply = format!("stamp apply {order} --file {}", empty.display());
    for document in [
        ["--file", empty.to_str().unwrap()],
        ["--file", "/dev/stdin"],
        ["--sha256", &digests[0]],
        ["--sha256", &digests[1]],
    ] {
        let (code, _, stderr) =
            run(&cluster, &[&["stamp", "apply", &order], &document[..]].concat());
        assert!(
            code == 5 && stderr.contains("the document is empty") && stderr.contains("--yes"),
            "{document:?}: {stderr}"
        );
    }
    let letter = cluster.path("letter.pdf");
    fs::write(&letter, include_bytes!("../../../examples/letter.pdf")).unwrap();
    let without_out = format!("stamp apply {order} --file {}", letter.display());
    let (code, screen) = at_terminal(&cluster, &without_out, "\n");
    assert!(code == 5 && screen.contains("no label without --out"), "{screen}");
    assert_eq!((at_terminal(&cluster, &apply, "\n").0, stamped()), (5, json!(0)));
    assert_eq!((at_terminal(&cluster, &apply, "y\n").0, stamped()), (0, json!(1)));
    cluster.json(None, &["stamp", "apply", &order, "--sha256", &digests[1], "--yes"]);
    assert_eq!(stamped(), 2);

    for (entries, cause) in [("/Perms<</DocMDP<<>>>>", "certified"), ("/AcroForm<</XFA[]>>", "XFA")]
    {
        fs::write(&letter, document_with_catalog(entries, b"null")).unwrap();
        let (code, screen) = at_terminal(&cluster, &without_out, "\n");
        assert!(code == 5 && screen.contains(cause), "a person is asked: {screen}");

        let before = stamped();
        let script = ["stamp", "apply", &order, "--file", letter.to_str().unwrap()];
        let (code, _, stderr) = run(&cluster, &script);
        assert!(code == 5 && stderr.contains(cause) && stderr.contains("--yes"), "{stderr}");
        assert_eq!(stamped(), before);
        cluster.json(None, &[&script[..], &["--yes"]].concat());
    }
    assert_eq!(stamped(), 4);

    for (terms, shown) in
        [("--face-value 10", "cost Rp10,"), ("--payment-window 3.600s", "within 3s 600ms")]
    {
        let (code, screen) =
            at_terminal(&cluster, &format!("series open B24 --capacity 5 {terms}"), "\n");
        assert!(code == 5 && screen.contains(shown), "{screen}");
    }
    assert_eq!(
        at_terminal(&cluster, "series open B24 --capacity 5", "").0,
        0,
        "the usual terms need no answer"
    );
}

#[test]
fn audit_export_that_was_saved_again_verifies_and_is_extended() {
    let cluster = Cluster::running();
    buy(&cluster, "1");
    let path = cluster.path("audit.jsonl");
    let [export, verify] =
        ["export", "verify"].map(|command| ["audit", command, path.to_str().unwrap()]);
    let head = cluster.json(None, &export)["audit_head"].clone();
    let clean = fs::read_to_string(&path).unwrap();
    let reversed = |line: &str| {
        let members = serde_json::from_str::<serde_json::Map<_, _>>(line).unwrap();
        let members: Vec<_> =
            members.iter().rev().map(|(key, value)| format!("{key:?}: {value}")).collect();
        format!("{{ {} }}", members.join(", "))
    };
    let indented = |line: &str| format!("{:#}\n\n", serde_json::from_str::<Value>(line).unwrap());
    let from_windows =
        format!("\u{feff}{}", clean.lines().map(reversed).collect::<Vec<_>>().join("\r\n"));
    buy(&cluster, "2");
    for saved in [from_windows.clone(), clean.lines().map(indented).collect()] {
        fs::write(&path, &saved).unwrap();
        assert_eq!(cluster.json(None, &verify)["audit_head"], head);
        cluster.json(None, &export);
        assert_eq!(cluster.json(None, &verify)["serials_issued"], 3);
        assert!(fs::read_to_string(&path).unwrap().starts_with(saved.trim_end()));
    }
    fs::write(&path, from_windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
        .unwrap();
    assert_eq!(cluster.json(None, &verify)["audit_head"], head);
    assert!(run(&cluster, &export).2.contains("save it as UTF-8"));

    fs::write(&path, from_windows.replace("\"stamps\":1", "\"stamps\":9,\"stamps\":1")).unwrap();
    let (code, _, stderr) = run(&cluster, &verify);
    assert!(code == 12 && stderr.contains("was edited"), "{stderr}");
}

#[test]
fn text_from_outside_stays_text_in_tables_messages_and_the_log() {
    const HOSTILE: &str = "X\x1b[2J\r\nerror: \u{9b}\u{202e}END";
    let assert_is_text = |shown: &str| {
        assert!(!shown.contains(['\x1b', '\r', '\u{9b}', '\u{202e}']), "{shown:?}");
        let line =
            shown.lines().find(|line| line.contains("[2J")).unwrap_or_else(|| panic!("{shown}"));
        assert!(line.contains(r"\r\nerror: ") && line.contains(r"\u202eEND"), "{line}");
    };
    let cluster = Cluster::running_with(&["log.format=text"]);
    let order = cluster.json(None, &["order", "place", "--series", "CPN"])["order_id"].clone();
    let body = json!({ "id": "inv-1", "external_id": order, "status": HOSTILE, "amount": 10_000 })
        .to_string();
    let headers = json!({ "x-callback-token": XENDIT_TOKEN });
    let saved = json!({ "gateway": "xendit", "headers": headers, "body": body }).to_string();
    let replay = |flags| notifications::replay(&cluster, 1, &saved, flags).stdout;
    let [table, json] =
        ["-o table", "-o json"].map(|flags| String::from_utf8(replay(flags)).unwrap());
    assert_is_text(&table);
    assert_is_text(&json);
    assert!(
        serde_json::from_str::<Value>(&json).unwrap()[0]["message"]
            .as_str()
            .unwrap()
            .contains(HOSTILE),
        "{json}"
    );
    until("the notification is logged", || cluster.log(1).contains("END"));
    assert_is_text(&cluster.log(1));

    assert_is_text(&run(&cluster, &["audit", "verify", HOSTILE]).2);
    let pay =
        ["order", "pay", order.as_str().unwrap(), "--gateway", "bank", "--payment-id", HOSTILE];
    assert_is_text(&run(&cluster, &pay).2);
}
