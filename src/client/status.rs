//! Status of one node.

use std::time::Duration;

use stampede_api::wire::waiting::WaitingNode;
use stampede_base::exit::{Code, Failure};
use stampede_health::waiting;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetStatusRequest, GetStatusResponse};
use tonic::transport::Channel;
use tonic::{Request, Response};

use crate::Global;
use crate::connection::{Call, Servers};

pub async fn status_of(global: &Global, address: &str) -> Result<GetStatusResponse, Failure> {
    status_within(global, address, global.timeout).await
}

/// Returns the node's status. A node that has not opened its log and ledger is reported at once as
/// unreachable.
pub async fn status_within(
    global: &Global,
    address: &str,
    within: Duration,
) -> Result<GetStatusResponse, Failure> {
    let status = poll_node(global, address, within).await?;
    match status.problems.first() {
        Some(problem) if !waiting::has_stores(&status) => {
            Err(Failure::new(Code::Unreachable, &problem.description, &problem.next_step))
        }
        _ => Ok(status),
    }
}

/// Returns the node's status. A node that has not opened its log and ledger refuses the call, so a
/// substitute status is built from its refusal.
pub async fn poll_node(
    global: &Global,
    address: &str,
    within: Duration,
) -> Result<GetStatusResponse, Failure> {
    let call = Call::read("reading the status");
    let servers = Servers { timeout: within, ..global.admin_at(address) };
    let read = async |client: &mut Client<Channel>, request: Request<GetStatusRequest>| {
        let response = client.get_status(request).await;
        match response.as_ref().err().and_then(WaitingNode::from_refusal) {
            Some(node) => Ok(Response::new(waiting::status(&node))),
            None => response,
        }
    };
    servers.send(&call, read, &GetStatusRequest {}).await
}
