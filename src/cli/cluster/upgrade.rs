//! `upgrade status|finalize`: the cluster's feature level during and after a rolling upgrade.

use clap::Subcommand;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Format, Global, note};
use stampede_proto::admin::member_service_client::MemberServiceClient as Client;
use stampede_proto::admin::{
    FinalizeUpgradeRequest, GetUpgradeStatusRequest, GetUpgradeStatusResponse, MemberLevels,
};

use crate::output::{self, Record};

#[derive(Debug, Subcommand)]
pub(crate) enum UpgradeCommand {
    /// Show the cluster's feature level, and the level that each member supports
    Status,
    /// Raise the feature level once every member runs the new program; this cannot be undone
    ///
    /// Afterwards the features of the new level are available, and older programs refuse the
    /// nodes' data directories. If the command is interrupted, run it again.
    Finalize,
}

pub(crate) async fn run(global: &Global, command: UpgradeCommand) -> Result<(), Failure> {
    match command {
        UpgradeCommand::Status => status(global).await,
        UpgradeCommand::Finalize => finalize(global).await,
    }
}

async fn status(global: &Global) -> Result<(), Failure> {
    let servers = global.admins();
    let call = Call::read("reading the feature levels");
    let message = GetUpgradeStatusRequest {};
    let status = servers.send(&call, Client::get_upgrade_status, &message).await?;
    let members = status.members.iter().map(describe).collect();
    if matches!(global.output, Format::Table | Format::Csv) {
        output::print_records(
            global.output,
            &["node", "role", "supported_level", "data_level"],
            members,
        );
    } else {
        let record = vec![
            ("level", json!(status.level)),
            ("target_level", json!(status.target_level)),
            (
                "can_finalize",
                json!(status.target_level > status.level && status.obstacle.is_empty()),
            ),
            ("members", output::array(members)),
        ];
        output::print_record(global.output, record);
    }
    note!("the cluster is at feature level {}; {}", status.level, next_step(&status));
    Ok(())
}

fn describe(member: &MemberLevels) -> Record {
    vec![
        ("node", json!(member.node_id)),
        ("role", json!(if member.voter { "voter" } else { "learner" })),
        ("supported_level", json!(member.supported_level)),
        ("data_level", json!(member.data_level)),
    ]
}

fn next_step(status: &GetUpgradeStatusResponse) -> String {
    if status.target_level <= status.level {
        "there is nothing to finalize".to_owned()
    } else if status.obstacle.is_empty() {
        format!(
            "`stampede upgrade finalize` raises it to {}, after which no node can be rolled back",
            status.target_level
        )
    } else {
        status.obstacle.clone()
    }
}

async fn finalize(global: &Global) -> Result<(), Failure> {
    let call = Call::write(
        "finalizing the upgrade",
        "stampede upgrade status",
        "stampede upgrade finalize",
    );
    let servers = global.admins();
    let message = FinalizeUpgradeRequest {};
    let raised = servers.send(&call, Client::finalize_upgrade, &message).await?;
    output::print_record(
        global.output,
        vec![("previous_level", json!(raised.previous_level)), ("level", json!(raised.level))],
    );
    Ok(())
}
