//! `audit export|head|verify`: exports the history of every command and outcome, and verifies it.

mod export;
pub(super) mod replay_args;
mod verify;

use std::path::PathBuf;

use clap::Subcommand;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_input::typed;
use stampede_proto::admin::GetStatusRequest;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_storage::AuditHash;

pub(super) use self::export::stream_records;
use stampede_client::Global;
use stampede_client::connection::Call;

use super::output;
use crate::help::examples;

#[derive(Debug, Subcommand)]
pub(super) enum AuditCommand {
    /// Export every command and its outcome to a file; run it again to append new entries
    ///
    /// Writes one JSON object per line for each log entry, with all of its commands and their
    /// outcomes, including refusals.
    #[command(after_help = examples!("stampede audit export audit.jsonl"))]
    Export {
        /// File to create, or to append to if it exists
        file: PathBuf,
        /// Log index at which a new file starts; `verify` can check only the hash chain of a file
        /// that does not start at 0
        #[arg(long, value_name = "LOG_INDEX", default_value_t = 0, value_parser = typed::log_index)]
        from: u64,
        /// Read the data directory of a stopped node instead of asking the cluster; the export ends
        /// at the last entry that the node knows to be committed
        #[arg(long, value_name = "DIR")]
        data_dir: Option<PathBuf>,
    },
    /// Print the hash of the newest entry, which covers the whole history; store it elsewhere daily
    ///
    /// A history that is rewritten later cannot produce the same hash, so `audit verify
    /// --known-head` detects the change.
    Head,
    /// Verify an exported file offline: its integrity, and that money and serial numbers add up
    ///
    /// Reports, by line number, lines that were edited, removed, duplicated, reordered or
    /// truncated. Also finds outcomes that the rules would not produce, and money or serial numbers
    /// that do not add up. Exits with 12 on any finding. A file whose last lines were removed is
    /// still consistent: only --known-head detects that. Another order of keys, spacing or line
    /// ending is not an edit.
    #[command(after_help = examples!("stampede audit verify audit.jsonl"))]
    Verify {
        /// File written by `audit export`
        file: PathBuf,
        /// An audit_head printed earlier by `audit head`, `audit export` or `audit verify`. An
        /// entry of the file must have this hash, which authenticates all entries up to it. A head
        /// from the day of the export proves that the end of the file is present
        #[arg(long, value_name = "HEX", value_parser = verify::parse_head)]
        known_head: Option<AuditHash>,
        /// Accept a file that starts after entry 0, and verify only its hash chain
        #[arg(long, conflicts_with = "state_dir")]
        chain_only: bool,
        #[command(flatten)]
        replay: replay_args::ReplayArgs,
    },
}

pub(super) async fn run(global: &Global, command: AuditCommand) -> Result<(), Failure> {
    match command {
        AuditCommand::Export { file, from, data_dir } => {
            export::run(global, &file, from, data_dir.as_deref()).await
        }
        AuditCommand::Head => head(global).await,
        AuditCommand::Verify { file, known_head, chain_only, replay } => {
            verify::run(global, &file, known_head, chain_only, &replay)
        }
    }
}

async fn head(global: &Global) -> Result<(), Failure> {
    let call = Call::read("reading the newest audit record");
    let admins = global.admins();
    let status = admins.send(&call, Client::get_status, &GetStatusRequest {}).await?;
    if status.audit_head.is_empty() {
        let message = format!("node {} could not read its ledger in time", status.node_id);
        return Err(Failure::new(
            Code::TimedOut,
            message,
            "retry, or specify another node with --admin",
        ));
    }
    output::print_record(
        global.output,
        vec![
            ("node", json!(status.node_id)),
            ("log_index", json!(status.applied_index)),
            ("audit_head", json!(status.audit_head)),
            ("state_digest", json!(status.digest)),
        ],
    );
    Ok(())
}
