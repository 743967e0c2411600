//! A check of how a restored cluster answers a watcher whose cursor points into the lost history.

use anyhow::{Context, ensure};
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::CursorRefusal;
use stampede_chaos_proto::admin::WatchLedgerRequest;
use stampede_chaos_util::slowdown::timeout;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use crate::retry::patiently;

/// Returns `None` if the node gives no definite response in time.
pub(super) async fn resume_watch(node: &Node, cursor: WatchLedgerRequest) -> Option<CursorRefusal> {
    patiently(|| resume_once(node, Clone::clone(&cursor))).await.ok()
}

async fn resume_once(node: &Node, cursor: WatchLedgerRequest) -> anyhow::Result<CursorRefusal> {
    let first_message =
        async { node.admin_api().watch_ledger(cursor).await?.into_inner().message().await };
    definite_answer(timeout(ADMIN_DEADLINE, first_message).await?.err())
}

/// Interprets the node's response to the cursor. Without an `error`, the node accepted the cursor.
/// Fails if the error only says that the node cannot serve now, so that the caller retries.
fn definite_answer(error: Option<Status>) -> anyhow::Result<CursorRefusal> {
    let Some(status) = error else { return Ok(CursorRefusal::default()) };
    let info = status.get_details_error_info().context("the connection failed")?;
    let is_transient = matches!(
        status.code(),
        Code::Unavailable | Code::ResourceExhausted | Code::DeadlineExceeded
    );
    ensure!(!is_transient, "the node is unavailable: {}", info.reason);
    let restored_at_index =
        info.metadata.get("restored_at_index").and_then(|index| index.parse().ok());
    Ok(CursorRefusal { reason: info.reason, restored_at_index })
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::HashMap;
    use std::future::ready;
    use std::time::Duration;

    use tonic_types::ErrorDetails;

    use super::*;
    use crate::retry::first_success;

    fn error(code: Code, reason: &str) -> Status {
        let metadata: HashMap<String, String> = HashMap::new();
        let details = ErrorDetails::with_error_info(reason, "stampede", metadata);
        Status::with_error_details(code, "message", details)
    }

    #[tokio::test]
    async fn first_definite_answer_counts_even_if_it_is_wrong() {
        for (answer, reason) in [
            (Some(error(Code::OutOfRange, "POSITION_GONE")), "POSITION_GONE"),
            (Some(error(Code::OutOfRange, "LOG_PURGED")), "LOG_PURGED"),
            (Some(error(Code::Internal, "STORAGE_FAILED")), "STORAGE_FAILED"),
            (None, ""),
        ] {
            let responses = [Some(error(Code::Unavailable, "NO_LEADER")), answer];
            let responses = RefCell::new(responses.into_iter());
            let probe = || ready(definite_answer(responses.borrow_mut().next().unwrap()));
            assert_eq!(patiently(probe).await.unwrap().reason, reason);
        }
    }

    #[tokio::test]
    async fn node_that_stays_unavailable_gives_no_answer() {
        for status in [
            error(Code::Unavailable, "NO_LEADER"),
            error(Code::ResourceExhausted, "OVERLOADED"),
            error(Code::DeadlineExceeded, "NOT_IN_TIME"),
            Status::unknown("connection reset"),
        ] {
            let probe = || ready(definite_answer(Some(status.clone())));
            assert!(first_success(Duration::ZERO, probe).await.is_err(), "{status}");
        }
    }
}
