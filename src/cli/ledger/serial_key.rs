//! `serial-key status|rotate|check`: the ledger's serial keys. No command sends a key to a node.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_api::wire::validate;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_config::serial_key;
use stampede_domain::serial_code;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{
    GetSerialKeysRequest, GetSerialKeysResponse, MemberSerialKeys, RotateSerialKeyRequest,
};
use stampede_proto::v1::SeriesState;
use uuid::Uuid;

use super::{describe_commit_info, series};
use crate::output::{self, Record};

const COLUMNS: [&str; 5] = ["key_check", "state", "series", "held_by", "missing_on"];

#[derive(Debug, Subcommand)]
pub(crate) enum SerialKeyCommand {
    /// List the serial keys, with their series and the nodes that hold them
    Status,
    /// Open new series with another key from now on; this cannot be undone
    ///
    /// First add the key's file to serials.more_key_files on every node, and restart the nodes one
    /// at a time. Existing series keep their keys, so close them with `series close` if their key
    /// has leaked. If the command is interrupted, run it again.
    Rotate {
        /// Check value of the new key, from `serial-key status`; never the key itself
        key_check: String,
    },
    /// Check that a code is genuine, without a cluster
    ///
    /// This says nothing of whether the stamp was sold or used. Use it for a cluster that is lost.
    Check(CheckArgs),
}

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    code: String,
    /// The file of the series' serial key
    #[arg(long, value_name = "FILE")]
    key_file: PathBuf,
    /// The id that `init` printed, which `serial-key status` shows too; omit it for a series that
    /// was opened below feature level 6
    #[arg(long, value_name = "CLUSTER_ID")]
    origin: Option<Uuid>,
}

pub(crate) async fn run(global: &Global, command: SerialKeyCommand) -> Result<(), Failure> {
    match command {
        SerialKeyCommand::Status => status(global).await,
        SerialKeyCommand::Rotate { key_check } => rotate(global, &key_check).await,
        SerialKeyCommand::Check(args) => check(global, &args),
    }
}

fn check(global: &Global, args: &CheckArgs) -> Result<(), Failure> {
    let file = serial_key::read_named("--key-file", &args.key_file)
        .map_err(|message| Failure::new(Code::Usage, message, "pass the file of the serial key"))?;
    let code = serial_code::normalize(&args.code).map_err(|flaw| {
        Failure::new(Code::Usage, format!("the code is {flaw}"), "compare it with the stamp")
    })?;

    let key = file.key.for_codes(args.origin.map(Uuid::into_bytes));
    let (series, number) = serial_code::verify(&key, code.as_str()).map_err(|_| {
        let message = format!("{code} is forged, or was made with another key or origin");
        let next = "try each of the cluster's serial keys, with its --origin and without";
        Failure::new(Code::VerificationFailed, message, next)
    })?;

    let record = vec![
        ("code", json!(code.as_str())),
        ("series", json!(series.as_str())),
        ("number", json!(number.get())),
    ];
    output::print_record(global.output, record);
    Ok(())
}

async fn fetch(global: &Global) -> Result<GetSerialKeysResponse, Failure> {
    let call = Call::read("reading the serial keys");
    global.admins().send(&call, Client::get_serial_keys, &GetSerialKeysRequest {}).await
}

/// Names each series that can still issue codes under a replaced key.
async fn warn_of_open_series(global: &Global, status: &GetSerialKeysResponse) {
    let [replaced @ .., _current] = &status.keys[..] else { return };
    if replaced.is_empty() {
        return;
    }
    let Ok(all) = series::fetch(global).await else { return };

    for series in all.iter().filter(|series| series.state() != SeriesState::Closed) {
        let code = &series.series_code;
        if replaced.iter().any(|key| key.series_codes.contains(code)) {
            note!(
                "warning: series {code} has a replaced key: open a new series, move the portals \
                 to it, and run `stampede series close {code}`"
            );
        }
    }
}

async fn status(global: &Global) -> Result<(), Failure> {
    let status = fetch(global).await?;
    output::print_records(global.output, &COLUMNS, rows(&status));
    if !status.origin.is_empty() {
        note!("origin: {}", status.origin);
    }
    for member in status.members.iter().filter(|member| !member.problem.is_empty()) {
        note!(
            "warning: the serial keys of node {} are not known: {}",
            member.node_id,
            member.problem
        );
    }
    warn_of_open_series(global, &status).await;
    Ok(())
}

/// Lists the ledger's keys, oldest first, and then those that only members hold.
fn rows(GetSerialKeysResponse { keys, members, .. }: &GetSerialKeysResponse) -> Vec<Record> {
    let row = |check: &String, state: &str, series: &[String]| -> Record {
        let known = members.iter().filter(|member| member.problem.is_empty());
        let (held, missing): (Vec<_>, Vec<_>) =
            known.partition(|member| member.key_checks.contains(check));
        let ids =
            |members: Vec<&MemberSerialKeys>| members.iter().map(|member| member.node_id).collect();
        COLUMNS
            .into_iter()
            .zip([json!(check), json!(state), json!(series), ids(held), ids(missing)])
            .collect()
    };
    let state = |number| if number == keys.len() { "current" } else { "replaced" };
    let used =
        (1..).zip(keys).map(|(number, key)| row(&key.key_check, state(number), &key.series_codes));
    let mut unused: Vec<_> = members.iter().flat_map(|member| &member.key_checks).collect();
    unused.retain(|check| keys.iter().all(|key| key.key_check != **check));
    unused.sort_unstable();
    unused.dedup();
    used.chain(unused.into_iter().map(|check| row(check, "unused", &[]))).collect()
}

async fn rotate(global: &Global, typed: &str) -> Result<(), Failure> {
    // An invalid argument may be the secret key itself, so it is neither sent nor quoted in the
    // error.
    let key_check = validate::key_check(typed.trim()).map(hex::encode).map_err(|_| {
        let next =
            "pass the key_check that `stampede serial-key status` shows, not the key or its file";
        Failure::new(Code::Usage, "a check value has 16 hexadecimal digits", next)
    })?;
    let again = format!("stampede serial-key rotate {key_check}");
    let servers = global.admins();
    let call = Call::write("rotating the serial key", "stampede serial-key status", again);
    let message = RotateSerialKeyRequest { key_check };
    let rotated = servers.send(&call, Client::rotate_serial_key, &message).await?;
    let rotation = rotated.rotation.unwrap_or_default();
    let mut record = vec![
        ("from_key_check", json!(rotation.from_key_check)),
        ("to_key_check", json!(rotation.to_key_check)),
    ];
    record.extend(describe_commit_info(rotated.receipt));
    output::print_record(global.output, record);
    note!(
        "new series use this key; keep every earlier key on all nodes, and a copy of each away \
         from them"
    );
    // The rotation has succeeded, so a failed read must not fail the command.
    if let Ok(status) = fetch(global).await {
        warn_of_open_series(global, &status).await;
    }
    Ok(())
}
