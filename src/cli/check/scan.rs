//! A node's scan of its ledger, which runs while the command replays the history.
//!
//! Only the scan's header is read, because the header already has the digest of all records. The
//! call runs on its own thread. Otherwise the replay would block it, and the connection would be
//! closed for missing a keep-alive.

use stampede_base::exit::{Code, Failure};
use stampede_client::connection::{Call, Servers};
use stampede_proto::SCAN_INDEX_KEY;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::scan_ledger_response::Item;
use stampede_proto::admin::{ScanHeader, ScanLedgerRequest, ScanLedgerResponse};
use tokio::sync::oneshot;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

use crate::block_on;

pub(super) const ISOLATE_NODE: &str =
    "stop sending traffic to the node, preserve its data, and report this";

type PendingHeader = oneshot::Receiver<Result<ScanHeader, Failure>>;

pub(super) struct Scan {
    pub(super) applied_index: u64,
    header: PendingHeader,
}

impl Scan {
    /// Starts the scan, and returns once its log index is known.
    pub(super) async fn start(admins: Servers) -> Result<Self, Failure> {
        let (index_sender, index) = oneshot::channel();
        let (header_sender, header) = oneshot::channel();
        let read = move || drop(header_sender.send(block_on(read_header(&admins, index_sender))));
        std::thread::Builder::new().spawn(read).map_err(thread_failed)?;

        match index.await {
            Ok(applied_index) => Ok(Self { applied_index, header }),
            // The scan did not start, and the header's channel has the cause.
            Err(closed) => {
                header.await.map_err(thread_failed)??;
                Err(thread_failed(closed))
            }
        }
    }

    pub(super) async fn header(self) -> Result<ScanHeader, Failure> {
        self.header.await.map_err(thread_failed)?
    }
}

fn thread_failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(
        Code::Failed,
        format!("the thread of the ledger scan failed: {error}"),
        "check the machine's resource limits",
    )
}

async fn read_header(admins: &Servers, index: oneshot::Sender<u64>) -> Result<ScanHeader, Failure> {
    let call = Call::read("scanning the ledger");
    let (applied_index, mut items) = admins.send(&call, open_scan, &ScanLedgerRequest {}).await?;
    let Some(applied_index) = applied_index else {
        let message = "the node did not announce the log index of its ledger scan";
        return Err(Failure::new(Code::Failed, message, "upgrade the node, then retry"));
    };
    let _ = index.send(applied_index);

    match items.message().await.map(|item| item.and_then(|item| item.item)) {
        Ok(Some(Item::Header(header))) => Ok(header),
        Ok(_) => Err(Failure::new(
            Code::VerificationFailed,
            "the ledger scan has no header".to_owned(),
            ISOLATE_NODE,
        )),
        Err(status) => {
            let message = format!("scanning the ledger: {}", status.message());
            Err(Failure::new(Code::TimedOut, message, "check the node's log, then retry"))
        }
    }
}

/// Returns the log index that the node announces, if any, and the stream.
async fn open_scan(
    client: &mut Client<Channel>,
    request: Request<ScanLedgerRequest>,
) -> Result<Response<(Option<u64>, Streaming<ScanLedgerResponse>)>, Status> {
    let response = client.scan_ledger(request).await?;
    let announced = response.metadata().get(SCAN_INDEX_KEY);
    let applied_index = announced.and_then(|index| index.to_str().ok()?.parse::<u64>().ok());
    Ok(response.map(|items| (applied_index, items)))
}
