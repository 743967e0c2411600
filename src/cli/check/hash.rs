//! `check hash`: compares the state digests of the replicas.
//!
//! Each node keeps the digests of its most recently applied log indexes. They must be equal at the
//! newest index that all nodes have. This command does not read the records on disk; `check
//! invariants` does that, for one node.

use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::{self, Call};
use stampede_client::{Global, note};
use stampede_health::digests::{Replica, compare, newest_common};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetStatusRequest, ListDigestsRequest};

use crate::output::{self, Record};

/// Prints one row for each `--admin` address.
pub(super) async fn run(global: &Global) -> Result<(), Failure> {
    let mut asked = Vec::new();
    for address in &global.admin {
        let replica = fetch_replica(global, address).await;
        connection::fail_if_denied(replica.as_ref().err())?;
        asked.push((
            address,
            replica.inspect_err(|failure| note!("{address}: {}", failure.message)).ok(),
        ));
    }
    let replicas: Vec<Replica> = asked.iter().filter_map(|(_, replica)| replica.clone()).collect();
    let index = newest_common(&replicas);
    let rows =
        asked.iter().map(|(address, replica)| describe(address, replica.as_ref(), index)).collect();
    output::print_records(
        global.output,
        &["admin", "node", "applied", "log_index", "digest"],
        rows,
    );
    compare(&replicas, index, asked.len())
}

async fn fetch_replica(global: &Global, address: &str) -> Result<Replica, Failure> {
    let servers = global.admin_at(address);
    let call = Call::read("reading the status");
    let status = servers.send(&call, Client::get_status, &GetStatusRequest {});
    let status = status.await?;
    let call = Call::read("reading the digests");
    let all = ListDigestsRequest { from_index: 0 };
    let listed = servers.send(&call, Client::list_digests, &all).await?;
    let digests = listed.digests.into_iter().map(|known| (known.log_index, known.digest)).collect();
    Ok(Replica {
        node_id: status.node_id,
        cluster_id: status.cluster_id,
        digests,
        fork: status.fork,
    })
}

fn describe(address: &str, replica: Option<&Replica>, index: Option<u64>) -> Record {
    vec![
        ("admin", json!(address)),
        ("node", json!(replica.map(|replica| replica.node_id))),
        ("applied", json!(replica.and_then(|replica| replica.digests.keys().next_back()))),
        ("log_index", json!(replica.and(index))),
        ("digest", json!(replica.and_then(|replica| replica.digests.get(&index?)))),
    ]
}
