//! Coverage of the protocol: every method of the client API, every read of the console and every
//! command is in a scenario.
//!
//! The names come from the proto files. The default drill must send each, unless [`ELSEWHERE`]
//! names another scenario. The test of each scenario then looks for them in its run's history and
//! log.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;
use stampede_chaos_history::{DelimitedReader, Outcome, ReadAnswer, Record, Report, RunFolder};
use stampede_chaos_proto::admin::ExportLogResponse;
use stampede_chaos_proto::admin::logged_command::Command;
use stampede_chaos_proto::admin::refund_command::Command as RefundStep;

use super::run_folder::{history, run_facts};

pub const DEFAULT_DRILL: &str = "casn2024-leader-kill";

/// What needs more than three nodes: a restore, a gateway that pays, sealers, roles or endpoints.
const ELSEWHERE: [(&str, &[&str]); 8] = [
    (
        "lose-majority",
        &["RecordRestore", "SkipSerials", "Recovery.Begin", "Recovery.Resume", "Recovery.Finish"],
    ),
    (
        "restore-from-backup",
        &["Recovery.SetLeases", "Recovery.ReapplyPayment", "Recovery.RecordLostPayout"],
    ),
    (
        "refund-rush",
        &[
            "RequestPayoutLink()",
            "Refund.Start",
            "Refund.Accept",
            "Refund.Resend",
            "Refund.Defer",
            "Refund.Fail",
            "Refund.Note",
        ],
    ),
    ("refund-restore", &["Refund.RecordPayout"]),
    ("stamp-documents", &["CheckSealing()"]),
    ("certificate-rotation", &["Refund.Approve"]),
    ("portal-webhooks", &["SetQuota", "Endpoint"]),
    // A live drill's every command is inside one, which its own export does not show.
    ("weekly", &["Drill"]),
];

fn camel_case(name: &str) -> String {
    name.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    text.split_once(start).unwrap().1.split_once(end).unwrap().0
}

/// Each method as `Name()`, each command as `Name`, and each step of a command as `Name.Step`.
fn names_in_the_protocol() -> BTreeSet<String> {
    let read_all = |folder: &str| {
        let files = fs::read_dir(
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../proto/stampede").join(folder),
        )
        .unwrap();
        files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect::<String>()
    };
    let client = read_all("v1");
    let admin = read_all("admin/v1");
    let service = |name: &str| between(&admin, &format!("service {name} {{"), "\n}");
    let services = [&client, service("ConsoleService"), service("ReportService")].concat();
    let methods = services
        .lines()
        .filter_map(|line| Some(format!("{}()", line.strip_prefix("  rpc ")?.split_once('(')?.0)));
    let mut names: BTreeSet<String> = methods.collect();
    for (message, prefix) in
        [("LoggedCommand", ""), ("RefundCommand", "Refund."), ("RecoveryCommand", "Recovery.")]
    {
        let from_message = admin.split_once(&format!("message {message} {{")).unwrap().1;
        let body = between(from_message, "oneof command {", "}");
        let fields = body.lines().filter_map(|line| line.split_once(" = ")?.0.rsplit(' ').next());
        names.extend(fields.map(|field| format!("{prefix}{}", camel_case(field))));
    }
    // The two methods describe nodes, not the ledger.
    names.retain(|name| {
        !["Refund", "Recovery", "GetCluster()", "GetNodes()"].contains(&name.as_str())
    });
    names
}

fn variant(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").split('(').next().unwrap().to_owned()
}

fn names_in_the_run(run: &RunFolder) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for record in history(run.root()) {
        let Record::Invoke(invoke) = record else { continue };
        let request: Value = serde_json::to_value(&invoke.request).unwrap();
        let kind = [&request["call"], &request["query"], &request]
            .into_iter()
            .find_map(|it| it["type"].as_str());
        names.insert(format!("{}()", camel_case(kind.unwrap())));
        // The first op of a batch numbers it. The batches of streams have higher numbers.
        names.extend((invoke.batch == invoke.op.0).then(|| "SubmitBatch()".to_owned()));
        names.extend((invoke.batch > invoke.op.0).then(|| "SubmitStream()".to_owned()));
    }
    let entries = DelimitedReader::<ExportLogResponse>::open(&run.log()).unwrap();
    for command in
        entries.flat_map(|entry| entry.unwrap().commands).filter_map(|logged| logged.command)
    {
        // The history has no calls of these two methods, but their effects prove them.
        match &command {
            Command::Refund(it) if matches!(&it.command, Some(RefundStep::Start(start)) if start.link > 0) =>
            {
                names.insert("RequestPayoutLink()".to_owned());
            }
            Command::RecordSeal(_) if run.root().join("uploads.bin").exists() => {
                _ = names.insert("CheckSealing()".to_owned())
            }
            _ => {}
        }
        names.insert(match command {
            Command::Refund(it) => format!("Refund.{}", variant(&it.command.unwrap())),
            Command::Recovery(it) => format!("Recovery.{}", variant(&it.command.unwrap())),
            other => variant(&other),
        });
    }
    names.extend(run_facts(run.root()).live.is_some().then(|| "Drill".to_owned()));
    names
}

/// The unused stamps of an account, if the record is a response with a balance.
fn balance_in(record: Record) -> Option<u64> {
    let Record::Return(response) = record else { return None };
    let Outcome::Read(read) = response.outcome else { return None };
    let ReadAnswer::Report(report) = read.answer else { return None };
    let Report::Balance { unused, .. } = *report else { return None };
    Some(unused)
}

fn assert_reads_large_account(run: &Path) {
    let largest = history(run).filter_map(balance_in).max();
    assert!(largest > Some(32), "16 orders have 32 stamps, and the largest balance is {largest:?}");
}

/// Asserts that `run`, a short form of a built-in scenario, sent all that is that scenario's part.
pub fn assert_covers(scenario: &str, run: &Path) {
    let mut wanted = names_in_the_protocol();
    for (other, names) in ELSEWHERE {
        assert!(
            names.iter().all(|name| wanted.contains(*name)),
            "the protocol lacks one of {names:?}"
        );
        if other != scenario {
            wanted.retain(|name| !names.contains(&name.as_str()));
        }
    }
    if scenario == DEFAULT_DRILL {
        assert_reads_large_account(run);
    } else {
        let own = ELSEWHERE
            .iter()
            .find(|(other, _)| *other == scenario)
            .map_or(&[][..], |(_, names)| names);
        wanted.retain(|name| own.contains(&name.as_str()));
    }
    let sent = names_in_the_run(&RunFolder::open(run).unwrap());
    let missing: Vec<_> = wanted.difference(&sent).collect();
    assert!(
        missing.is_empty(),
        "{scenario} did not send {missing:?}: make the drill send each, and its model know it"
    );
}
