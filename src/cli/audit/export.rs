//! `audit export`: appends audit records to a file, resuming after its last complete line.

use std::path::Path;

use serde_json::json;
use stampede_audit::export::{ExportFile, Exported};
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{ExportAuditRequest, ExportAuditResponse, GetStatusRequest};
use stampede_restore::source_failure;
use stampede_storage::offline::StoppedNode;
use tokio::time::timeout;
use tonic::Streaming;

use crate::output;
use crate::output::progress::Progress;

pub(super) async fn run(
    global: &Global,
    path: &Path,
    from: u64,
    data_dir: Option<&Path>,
) -> Result<(), Failure> {
    let source = Source::open(data_dir).await?;
    let mut file = ExportFile::open(path, from)?;
    let ended = source.read(global, file.first_index, |record| file.append(record)).await;
    let Exported { written, head } = file.close(ended)?;
    output::print_record(
        global.output,
        vec![
            ("file", json!(path.display().to_string())),
            ("written", json!(written)),
            ("audit_head", json!(head.to_string())),
        ],
    );
    Ok(())
}

enum Source {
    Cluster,
    Stopped(Box<StoppedNode>),
}

impl Source {
    async fn open(data_dir: Option<&Path>) -> Result<Self, Failure> {
        let Some(dir) = data_dir else { return Ok(Self::Cluster) };
        let progress = Progress::for_step("reading the data directory");
        let node = StoppedNode::open(dir).await.map_err(|error| source_failure(&error))?;
        progress.finish();

        if let Some(error) = &node.log_error {
            note!("warning: the newest entries may be missing, because {error}");
        }
        Ok(Self::Stopped(Box::new(node)))
    }

    /// Passes every committed record from `first` on to `take`, in order.
    async fn read(
        &self,
        global: &Global,
        first: u64,
        mut take: impl FnMut(&[u8]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Self::Stopped(node) = self else { return stream_records(global, first, take).await };
        let mut next = first;
        let end = node.committed.position().index + 1;
        if first > end {
            let message =
                format!("the node's history ends at log index {}, before {first}", end - 1);
            return Err(Failure::new(
                Code::NotFound,
                message,
                "use the directory of a node that knows more, or a new file",
            ));
        }
        let progress = Progress::for_entries("exporting", end - first);
        while next < end {
            for (index, record) in
                (next..end).zip(node.audit_page(next).map_err(|error| source_failure(&error))?)
            {
                take(&record)?;
                next = index + 1;
                progress.advance(1);
            }
        }
        progress.finish();
        Ok(())
    }
}

/// Passes every record from `first` on to `take`, in order, up to what the cluster had applied at
/// the time of the request. If the stream breaks after making progress, it resumes at any node.
pub(crate) async fn stream_records(
    global: &Global,
    first: u64,
    mut take: impl FnMut(&[u8]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let call = Call::read("reading the length of the log");
    let admins = global.admins();
    let status = admins.send(&call, Client::get_status, &GetStatusRequest {});
    let progress =
        Progress::for_entries("exporting", (status.await?.applied_index + 1).saturating_sub(first));
    let mut next = first;
    loop {
        let call = Call::read("exporting the audit records");
        let request = ExportAuditRequest { from_index: next };
        let mut records = global.admins().send(&call, Client::export_audit, &request).await?;
        let before = next;
        match consume_stream(global, &mut records, &mut next, &progress, &mut take).await? {
            StreamEnd::Complete => break,
            StreamEnd::Interrupted(_) if next > before => {}
            StreamEnd::Interrupted(cause) => {
                let message = format!(
                    "exporting the audit records: interrupted at log index {next}: {cause}"
                );
                return Err(Failure::new(
                    Code::TimedOut,
                    message,
                    "run the command again: it resumes where it stopped",
                ));
            }
        }
    }
    progress.finish();
    Ok(())
}

enum StreamEnd {
    Complete,
    Interrupted(String),
}

async fn consume_stream(
    global: &Global,
    records: &mut Streaming<ExportAuditResponse>,
    next: &mut u64,
    progress: &Progress,
    take: &mut impl FnMut(&[u8]) -> Result<(), Failure>,
) -> Result<StreamEnd, Failure> {
    loop {
        match timeout(global.timeout, records.message()).await {
            Ok(Ok(Some(answer))) => {
                take(&answer.record)?;
                *next = answer.log_index + 1;
                progress.advance(1);
            }
            Ok(Ok(None)) => return Ok(StreamEnd::Complete),
            Ok(Err(status)) => return Ok(StreamEnd::Interrupted(status.message().to_owned())),
            Err(_) => {
                return Ok(StreamEnd::Interrupted(format!(
                    "no data received for {:?}",
                    global.timeout
                )));
            }
        }
    }
}
