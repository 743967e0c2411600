//! Certificates of removed nodes, and revoked ones, at the peer port.

use std::fs;
use std::path::Path;
use std::time::Duration;

use futures_util::stream;
use serde_json::Value;
use stampede_consensus::proto::peer_service_client::PeerServiceClient;
use stampede_consensus::proto::{AppendRequest, AppendResponse};
use stampede_storage::DataDir;
use tonic::transport::Endpoint;
use tonic::{Code, Request, Status, Streaming};

use super::credentials::copy_folder;
use super::{Ca, configured, connect_as, denials, dialer, until_keys_recorded};
use crate::harness::{Cluster, WAIT_TIMEOUT, until};
use crate::membership::spawn_replace;
use crate::support::output::assert_refused;

const REFUSED: &str = "belonged to a removed node, or was revoked";

/// Starts a node with the certificate `nN`, which is its own.
fn start(cluster: &mut Cluster, ca: &Ca, node: u64, token: Option<&str>) {
    let mut command = cluster.command(node);
    command.args(["--set", &format!("security.tls_dir={}", ca.folder(&format!("n{node}")))]);
    command.args(token.into_iter().flat_map(|token| ["--join", token]));
    cluster.start_as(node, command);
}

/// Renews a node's certificate, and returns a folder with the previous one.
fn renew(cluster: &Cluster, ca: &Ca, node: u64) -> String {
    let name = format!("n{node}");
    let copy = copy_folder(cluster, &ca.folder(&name), &uuid::Uuid::now_v7().to_string());
    ca.cert(&["create-node", &name, "--overwrite"]);
    copy
}

/// Whether the node's peer port refuses the certificate in `folder`, for calls of every kind.
fn is_refused(cluster: &Cluster, node: u64, folder: &str) -> bool {
    let paths = ["Identify", "Admit", "Vote"]
        .map(|method| format!("/stampede.raft.v1.PeerService/{method}"));
    let denied = denials(
        &dialer(folder),
        &cluster.peer_address(node),
        &paths.each_ref().map(String::as_str),
    );
    denied.is_ok_and(|all| {
        all.iter()
            .all(|denial| denial.as_ref().is_some_and(|status| status.message().contains(REFUSED)))
    })
}

/// Opens an idle stream of entries to node 1 in the name of node 2.
async fn append_as_node_2(
    cluster: &Cluster,
    folder: &str,
) -> Result<Streaming<AppendResponse>, Status> {
    let endpoint = Endpoint::from_shared(format!("http://{}", cluster.peer_address(1))).unwrap();
    let endpoint = endpoint
        .http2_keep_alive_interval(Duration::from_millis(200))
        .keep_alive_timeout(2 * WAIT_TIMEOUT);
    let channel = connect_as(folder, &endpoint).await;
    let cluster_id = DataDir::identity_at(&cluster.data_dir(1)).unwrap().unwrap().cluster_id;
    let mut request = Request::new(stream::pending::<AppendRequest>());
    for (key, value) in [
        ("stampede-cluster-id", cluster_id.as_str()),
        ("stampede-node-id", "2"),
        ("stampede-to-node-id", "1"),
    ] {
        request.metadata_mut().insert(key, value.parse().unwrap());
    }
    Ok(PeerServiceClient::new(channel).append(request).await?.into_inner())
}

fn remove(cluster: &Cluster, node: &str) -> Value {
    cluster.json(None, &["member", "remove", node, "--confirm", "test"])["certificate"].clone()
}

#[test]
fn removed_nodes_certificates_are_refused_unless_a_member_uses_them() {
    let (mut cluster, ca) = configured(3);
    ca.cert(&["create-node", "n1,n2,n3"]);
    cluster.nodes().into_iter().for_each(|node| start(&mut cluster, &ca, node, None));
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
    cluster.form();
    until_keys_recorded(&cluster, 3);
    let earlier = renew(&cluster, &ca, 3);
    let current = ca.folder("n3");
    until_keys_recorded(&cluster, 4);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut open = runtime.block_on(append_as_node_2(&cluster, &current)).unwrap();

    // The node is down when it is removed.
    cluster.kill(3);
    assert_eq!(remove(&cluster, "3"), "refused");
    for (node, folder) in [(1, &earlier), (1, &current), (2, &earlier), (2, &current)] {
        until("the certificate is refused", || is_refused(&cluster, node, folder));
    }
    assert!(!is_refused(&cluster, 1, &ca.folder("n2")));
    runtime
        .block_on(async { tokio::time::timeout(WAIT_TIMEOUT, open.message()).await })
        .expect("the stream ends")
        .unwrap_err();
    assert_eq!(
        runtime.block_on(append_as_node_2(&cluster, &current)).unwrap_err().code(),
        Code::Unauthenticated
    );
    start(&mut cluster, &ca, 3, None);
    assert_eq!(cluster.wait(3).code(), Some(24), "it still learns of its removal");

    // The machine returns as node 4, but only with a new certificate.
    cluster.wipe_disk(3);
    cluster.forget_id(3);
    let token = cluster.token();
    start(&mut cluster, &ca, 3, Some(&token));
    assert_eq!(cluster.wait(3).code(), Some(5));
    assert!(cluster.log(3).contains("stampede cert create-node HOST --overwrite"));
    renew(&cluster, &ca, 3);
    start(&mut cluster, &ca, 3, Some(&token));
    cluster.until_caught_up(4);
    cluster.json(None, &["member", "promote", "4"]);
    until_keys_recorded(&cluster, 5);

    // After a lost disk, node 5 replaces it with the same certificate.
    cluster.kill(3);
    cluster.wipe_disk(3);
    let replace = spawn_replace(&cluster, 4, &cluster.peer_address(3));
    start(&mut cluster, &ca, 3, Some(&replace.token()));
    let (code, said) = replace.wait();
    assert!(
        code == Some(0)
            && said.contains("still opens the peer port, because it is also that of node 5"),
        "{said}"
    );
    assert_eq!(remove(&cluster, "4"), "shared");
    let shared = renew(&cluster, &ca, 3);
    until("no member uses it any more", || {
        remove(&cluster, "4") == "refused" && is_refused(&cluster, 1, &shared)
    });

    // An admin revokes a member's certificate, once the member has another.
    assert_refused(
        &cluster.stampede(&["key", "revoke", "--certificate", &ca.folder("n2/tls.crt")]),
        2,
        "is in use by node 2",
    );
    let stolen = renew(&cluster, &ca, 2);
    until("node 2 has loaded it", || cluster.log(2).contains("certificates reloaded"));
    cluster.json(None, &["key", "revoke", "--certificate", &stolen]);
    until("the certificate is refused", || {
        is_refused(&cluster, 2, &stolen) && is_refused(&cluster, 1, &stolen)
    });
    for file in ["tls.crt", "tls.key"] {
        fs::copy(Path::new(&stolen).join(file), Path::new(&ca.folder("n1")).join(file)).unwrap();
    }
    until("node 1 does not load it", || cluster.log(1).contains(&format!("tls.crt {REFUSED}")));
    until("all members agree", || cluster.same_digest());
    assert_eq!(cluster.voters(), [1, 2, 5]);
    cluster.buy(1);
}
