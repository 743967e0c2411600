//! Check of whether a node of a given cluster is running, for a process that is not a node.

use std::time::Duration;

use stampede_consensus::proto::IdentifyRequest;
use stampede_net::security::Dialer;
use tonic::Request;

use super::connection::Connection;
use super::fault::{Cause, Fault};
use super::identity::Cluster;

/// Asks the peer port at `address` whether it is node `node_id` of the cluster.
///
/// # Errors
/// The call failed, so it is unknown whether the node is running.
pub async fn is_member_running(
    cluster_id: &str,
    node_id: u64,
    address: &str,
    dialer: &Dialer,
    within: Duration,
) -> Result<bool, Fault> {
    let client = Connection::new(address, dialer.clone(), within, None).client();
    let mut client = client.map_err(|problem| Fault::new(Cause::Dns, problem))?;
    let mut request = Request::new(IdentifyRequest {});
    Cluster { id: cluster_id.to_owned(), name: String::new() }
        .write_question(request.metadata_mut(), node_id);
    match tokio::time::timeout(within, client.identify(request)).await {
        Ok(Ok(response)) => Ok(response.into_inner().cluster_id == cluster_id),
        Ok(Err(status)) => match Fault::from_status(&status) {
            Fault { cause: Cause::WrongPeer | Cause::NoCluster, .. } => Ok(false),
            fault => Err(fault),
        },
        Err(_) => Err(Fault::new(Cause::Timeout, format!("no response within {within:?}"))),
    }
}
