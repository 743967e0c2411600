//! Collection of each replica's books at the end of a run.

use std::error::Error as _;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context;
use futures_util::future::BoxFuture;
use stampede_chaos_client::channel;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::{DelimitedWriter, RunFolder};
use stampede_chaos_proto::admin::book_service_client::BookServiceClient;
use stampede_chaos_proto::admin::{GetBooksRequest, GetBooksResponse};
use stampede_chaos_util::slowdown::timeout;
use tokio::time::sleep;
use tonic::{Code, Status};

use crate::limits;

const HOUR_MS: i64 = 3_600_000;

/// Saves the books of several periods. It saves nothing if the tool's role on an external cluster
/// may not read them.
///
/// # Errors
/// The node does not return them, or the file cannot be written.
pub fn save_books<'a>(node: &'a Node, folder: &'a RunFolder) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        let context = || format!("reading the books of node {}", node.id());
        let all_time = match read(node, GetBooksRequest::default()).await {
            Err(status) if is_denied_by_role(node, &status) => return Ok(()),
            other => other.with_context(context)?,
        };
        let mut writer = DelimitedWriter::create(&folder.books(node.id()))?;
        writer.write(&all_time)?;
        for period in periods(all_time.mark.unwrap_or_default().ledger_time_ms) {
            writer.write(&read(node, period).await.with_context(context)?)?;
        }
        writer.finish()?;
        anyhow::Ok(())
    })
}

/// The periods to read: yesterday, from today on, and from tomorrow on. The first has already ended
/// in ledger time, and the other two are open-ended. A node can report on such periods without
/// writing to the log.
fn periods(ledger_time_ms: i64) -> [GetBooksRequest; 3] {
    let day = |days_ahead: i64| {
        let in_jakarta_ms = ledger_time_ms + (7 + 24 * days_ahead) * HOUR_MS;
        let time = UNIX_EPOCH + Duration::from_millis(in_jakarta_ms.unsigned_abs());
        let mut text = humantime::format_rfc3339_seconds(time).to_string();
        text.truncate("YYYY-MM-DD".len());
        text
    };
    [
        GetBooksRequest { first_day: day(-1), last_day: day(-1) },
        GetBooksRequest { first_day: day(0), last_day: String::new() },
        GetBooksRequest { first_day: day(1), last_day: String::new() },
    ]
}

/// Reads the books. The read needs a leader, so it is retried during an election.
async fn read(node: &Node, request: GetBooksRequest) -> Result<GetBooksResponse, Status> {
    let address = node.address();
    let mut client = BookServiceClient::new(channel(&address.admin, &address.door));
    let attempts = async {
        loop {
            match client.get_books(request.clone()).await {
                Err(status) if is_temporary(&status) => sleep(limits::READ_RETRY_PAUSE).await,
                other => return other.map(tonic::Response::into_inner),
            }
        }
    };
    let result = timeout(ADMIN_DEADLINE, attempts).await;
    result.map_err(|_| Status::deadline_exceeded("no response"))?
}

/// Whether an external cluster denied a call. On its own nodes, the tool has every role.
pub(crate) fn is_denied_by_role(node: &Node, status: &Status) -> bool {
    status.code() == Code::PermissionDenied && !node.is_local()
}

/// Whether a read may be sent again. A status with a source comes from the connection, and not from
/// the node. A drained node, for example, closes its connections with GOAWAY.
pub(crate) fn is_temporary(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::ResourceExhausted | Code::DeadlineExceeded)
        || status.source().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_connection_is_temporary_but_a_nodes_internal_error_is_not() {
        assert!(is_temporary(&Status::from_error(Box::new(std::io::Error::other("GOAWAY")))));
        assert!(!is_temporary(&Status::internal("the node failed")));
    }
}
