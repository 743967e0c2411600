//! `backup create`: reads a pinned state from a node's admin port, and writes it to a target.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::json;
use stampede_admin::backup::{ask_for_hashes, encrypts_backups, hashes_in};
use stampede_admin::limits::BACKUP_IDLE_TIMEOUT;
use stampede_backup::create::{Options, Plan, create};
use stampede_backup::encryption::Recipients;
use stampede_backup::history::Known;
use stampede_backup::limits::BACKUP_RATE_DEFAULT;
use stampede_backup::volume::Volume;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_client::connection::Call;
use stampede_config::Size;
use stampede_proto::admin::backup_service_client::BackupServiceClient as Client;
use stampede_proto::admin::read_backup_request::Request;
use stampede_proto::admin::read_backup_response::Response;
use stampede_proto::admin::{OpenBackup, ReadBackupRequest, ReadBackupResponse};
use stampede_storage::codec::decode_meta;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Streaming;

use super::inspect::describe;
use super::{Steps, TargetArg};
use crate::output;
use crate::output::progress::Progress;

#[derive(Debug, Args)]
pub(crate) struct CreateArgs {
    #[command(flatten)]
    at: TargetArg,
    /// Maximum amount of data to send per second; 0B means no limit
    #[arg(long, value_name = "SIZE", default_value_t = Size::of(BACKUP_RATE_DEFAULT), value_parser = parse_size)]
    max_rate: Size,
    /// Send every file, even those that the target has; this repairs altered ones
    #[arg(long)]
    full: bool,
    /// Back up what the node has applied, without asking a leader; recent writes may be missing
    #[arg(long)]
    stale: bool,
    /// Encrypt the backup to this public key, from `backup keygen`; may be repeated
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    recipient: Vec<String>,
}

fn parse_size(text: &str) -> Result<Size, &'static str> {
    text.parse().map_err(|()| "expected a size with a unit, such as 32MiB or 50MB")
}

pub(super) async fn run(global: &Global, args: &CreateArgs) -> Result<(), Failure> {
    let recipients = Recipients::parse(&args.recipient).map_err(|problem| {
        Failure::new(Code::Usage, problem, "pass --recipient what `stampede backup keygen` printed")
    })?;
    let target = Volume::new(args.at.target.clone(), None).open_or_create()?;
    let progress = Progress::for_step("preparing the backup");
    // Read the target's history before the node pins its state. An up-to-date node then has every
    // entry that the target has, even if the archive grows meanwhile.
    let known = Known::read_for_owner(&target).await?;
    let (requests, metadata, mut responses) = global
        .admins()
        .call(&Call::read("starting the backup"), async |to| {
            let (requests, queue) = mpsc::unbounded_channel();
            let open = ReadBackupRequest {
                request: Some(Request::Open(OpenBackup { stale: args.stale })),
            };
            requests.send(open).expect("the receiver is still here");
            let mut request = to.request(UnboundedReceiverStream::new(queue));
            ask_for_hashes(
                request.metadata_mut(),
                known.points.iter().map(|point| point.log_index),
            );
            let started = Client::new(to.channel()).read_backup(request).await?;
            let metadata = started.metadata().clone();
            Ok(started.map(|responses| (requests, metadata, responses)))
        })
        .await?;
    if args.recipient.is_empty() && encrypts_backups(&metadata) {
        let next = "no backup was made; pass --recipient each key of the node's backup.recipients";
        return Err(Failure::new(
            Code::RefusedForSafety,
            "this cluster encrypts its backups, but no recipient is given",
            next,
        ));
    }
    // This wait has no timeout, because the node hashes its whole ledger before it sends the
    // header. Keep-alives detect a node that is gone.
    let Response::Header(header) = next(&mut responses).await? else {
        return Err(interrupted("the node sent no header"));
    };
    progress.finish();

    if header.cluster_id == known.cluster_id {
        known.check_hashes(&target, &hashes_in(&metadata))?;
        let applied = decode_meta(&header.ledger_meta)
            .ok()
            .and_then(|meta| meta.applied)
            .filter(|_| !args.stale);
        if let Some(applied) = applied {
            known.check_end(&target, applied.index)?;
        }
    }
    let read = async |range| {
        // If the call has ended, the response below says why.
        let _ = requests.send(ReadBackupRequest { request: Some(Request::Read(range)) });
        match timeout(BACKUP_IDLE_TIMEOUT, next(&mut responses)).await {
            Ok(Ok(Response::Content(content))) => Ok(content),
            Ok(Ok(Response::Header(_))) => Err(interrupted("the node sent a second header")),
            Ok(Err(failure)) => Err(failure),
            Err(_) => Err(interrupted("the node stopped responding")),
        }
    };
    let options = Options { bytes_per_second: args.max_rate.bytes(), is_full: args.full };
    let plan = Plan { options, recipients: &recipients, known: &known, damaged: &BTreeSet::new() };
    let created = create(&target, header, read, &plan, &Steps::default()).await?;
    let mut record = describe(&created.backup);
    record.extend([
        ("files_sent", json!(created.files_sent)),
        ("sent_bytes", json!(created.bytes_sent)),
    ]);
    output::print_record(global.output, record);
    Ok(())
}

async fn next(responses: &mut Streaming<ReadBackupResponse>) -> Result<Response, Failure> {
    let response =
        responses.message().await.map_err(|status| interrupted(&describe_status(&status)))?;
    response
        .and_then(|response| response.response)
        .ok_or_else(|| interrupted("the node ended the call"))
}

/// Adds the root cause of a broken connection, which the status message leaves out.
fn describe_status(status: &tonic::Status) -> String {
    let root =
        std::iter::successors(std::error::Error::source(status), |cause| cause.source()).last();
    root.map_or_else(|| status.message().to_owned(), |root| format!("{}: {root}", status.message()))
}

fn interrupted(cause: &str) -> Failure {
    let next = "no backup was made; repeat the command, which reuses the files that were sent";
    Failure::new(Code::Failed, format!("the backup was interrupted: {cause}"), next)
}
