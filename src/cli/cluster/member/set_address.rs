//! `member set-address`: moves one member through the leader, or all members offline.

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_input as input;
use stampede_node::assembly::addresses::{self, OfflineChange};
use stampede_proto::admin::SetMemberAddressRequest;
use stampede_storage::proto::MemberNode;

use super::Client;
use crate::configuration::{self, ConfigArgs};
use crate::output;

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("addresses").multiple(true))]
pub(crate) struct SetAddressArgs {
    /// Id of the member
    #[arg(required_unless_present = "offline", requires = "addresses", conflicts_with_all = ["files", "set"])]
    node_id: Option<u64>,
    /// New address at which the other nodes reach it, exactly as in its configuration
    #[arg(long, value_name = "HOST:PORT", value_parser = input::host_port, group = "addresses")]
    peer: Option<String>,
    /// New address at which clients reach it
    #[arg(long, value_name = "HOST:PORT", value_parser = input::host_port, group = "addresses")]
    client: Option<String>,
    /// Give the stopped node of --config the addresses in its cluster.members; run it on every node
    #[arg(long, conflicts_with_all = ["node_id", "addresses"])]
    offline: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

pub(super) async fn run(global: &Global, args: SetAddressArgs) -> Result<(), Failure> {
    let Some(node_id) = args.node_id else { return set_offline(global, &args.config) };
    let flag = |name, address: &Option<String>| {
        address.as_ref().map_or_else(String::new, |address| format!(" {name} {address}"))
    };
    let again = format!(
        "stampede member set-address {node_id}{}{}",
        flag("--peer", &args.peer),
        flag("--client", &args.client)
    );
    let call = Call::write("changing the address", "stampede member list", again);
    let moves = args.peer.is_some();
    let peer_address = args.peer.unwrap_or_default();
    let client_address = args.client.unwrap_or_default();
    let message = SetMemberAddressRequest { node_id, peer_address, client_address };
    let servers = global.admins();
    let set = servers.send(&call, Client::set_member_address, &message).await?;
    let record = vec![
        ("node", json!(node_id)),
        ("outcome", json!(if set.was_done { "was done before" } else { "done" })),
        ("peer", json!(set.peer_address)),
        ("client", json!(set.client_address)),
    ];
    output::print_record(global.output, record);
    if moves && !set.was_done {
        note!(
            "start node {node_id} at its new address, and update cluster.members on every node; a \
             node that has a `dial` for it calls that address until it restarts with another"
        );
    }
    Ok(())
}

fn set_offline(global: &Global, args: &ConfigArgs) -> Result<(), Failure> {
    let config = configuration::load(args)?.config;
    let OfflineChange { before, after, unlisted } = addresses::set_offline(&config)?;
    let row = |(old, new): (&MemberNode, &MemberNode)| {
        vec![
            ("node", json!(new.node_id)),
            ("peer_before", json!(old.peer_address)),
            ("peer", json!(new.peer_address)),
            ("client_before", json!(old.client_address)),
            ("client", json!(new.client_address)),
        ]
    };
    let rows = before.iter().zip(&after).map(row).collect();
    output::print_records(
        global.output,
        &["node", "peer_before", "peer", "client_before", "client"],
        rows,
    );
    for node_id in unlisted {
        note!(
            "warning: node {node_id} keeps its addresses; if it moves, add it to cluster.members \
             and repeat this command"
        );
    }
    for (node_id, dial) in
        config.cluster.members.iter().filter_map(|member| Some((member.id, member.dial.as_ref()?)))
    {
        note!(
            "warning: node {node_id} is called at its `dial` address, {dial}, whatever its peer \
             address is"
        );
    }
    note!(
        "run this command on every other node, with the same cluster.members; then start them all"
    );
    Ok(())
}
