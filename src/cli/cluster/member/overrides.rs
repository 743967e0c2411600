//! `member trust-disks|trust-clocks|choose-ledger`: an operator's decisions for a cluster that has
//! a leader, but cannot tell whether its data or its date is right.

use std::time::{Duration, UNIX_EPOCH};

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::confirmation::Confirmation;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::repair_service_client::RepairServiceClient as Client;
use stampede_proto::admin::{ChooseLedgerRequest, TrustClocksRequest, TrustDisksRequest};

use crate::output;

#[derive(Debug, Args)]
pub(crate) struct TrustArgs {
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, Args)]
pub(crate) struct ChooseLedgerArgs {
    /// Id of the voter whose ledger is right
    node_id: u64,
    #[command(flatten)]
    confirmation: Confirmation,
}

const fn outcome(was_needed: bool, confirmation: &Confirmation) -> &'static str {
    match (was_needed, confirmation.dry_run) {
        (false, _) => "not_needed",
        (true, true) => "planned",
        (true, false) => "done",
    }
}

pub(super) async fn trust_disks(global: &Global, args: &TrustArgs) -> Result<(), Failure> {
    let servers = global.admins();
    let confirmation = &args.confirmation;
    let check = Call::read("checking what the cluster waits for");
    let plan =
        servers.send(&check, Client::trust_disks, &TrustDisksRequest { dry_run: true }).await?;

    if plan.was_needed {
        note!(
            "risk: if the disks are old copies, the stamps that were sold since are sold again, \
             and the cluster halts when it reaches its backup target. Making the target reachable \
             risks nothing."
        );
    } else {
        note!("the cluster does not wait for its backup target");
    }
    if plan.was_needed && !confirmation.dry_run {
        confirmation.require_for("can sell codes twice", &plan.cluster_name)?;
        let again = "stampede member trust-disks".to_owned();
        let call = Call::write("trusting the disks", "stampede status", again);
        servers.send(&call, Client::trust_disks, &TrustDisksRequest { dry_run: false }).await?;
    }

    let outcome = outcome(plan.was_needed, confirmation);
    output::print_record(global.output, vec![("outcome", json!(outcome))]);
    Ok(())
}

pub(super) async fn trust_clocks(global: &Global, args: &TrustArgs) -> Result<(), Failure> {
    let servers = global.admins();
    let confirmation = &args.confirmation;
    let check = Call::read("reading the clocks");
    let plan =
        servers.send(&check, Client::trust_clocks, &TrustClocksRequest { dry_run: true }).await?;
    let clocks =
        humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(plan.clock_ms));

    if plan.was_needed {
        note!(
            "risk: ledger time moves to {clocks}, and never goes back. If that is not the present \
             time, open orders expire, and later ones do not."
        );
    } else {
        note!("ledger time follows the clocks already");
    }
    if plan.was_needed && !confirmation.dry_run {
        confirmation.require(&plan.cluster_name)?;
        let again = "stampede member trust-clocks".to_owned();
        let call = Call::write("trusting the clocks", "stampede health", again);
        servers.send(&call, Client::trust_clocks, &TrustClocksRequest { dry_run: false }).await?;
    }

    let outcome = outcome(plan.was_needed, confirmation);
    let record = vec![("outcome", json!(outcome)), ("clocks", json!(clocks.to_string()))];
    output::print_record(global.output, record);
    Ok(())
}

pub(super) async fn choose_ledger(global: &Global, args: &ChooseLedgerArgs) -> Result<(), Failure> {
    let servers = global.admins();
    let ChooseLedgerArgs { node_id, confirmation } = args;
    let request = |dry_run| ChooseLedgerRequest { node_id: *node_id, dry_run };
    let check = Call::read("comparing the ledgers");
    let plan = servers.send(&check, Client::choose_ledger, &request(true)).await?;

    if plan.was_needed {
        note!(
            "risk: if the ledger of node {node_id} is wrong, buyers can get wrong codes, and the \
             other nodes are rebuilt from it. Keep a copy of their data directories."
        );
    } else {
        note!("the leader knows of no disagreement that a majority has left undecided");
    }
    if !confirmation.dry_run {
        confirmation.require(&plan.cluster_name)?;
        let again = format!("stampede member choose-ledger {node_id}");
        let call = Call::write("choosing the ledger", "stampede status", again);
        servers.send(&call, Client::choose_ledger, &request(false)).await?;
    }

    let record = vec![
        ("node", json!(node_id)),
        ("outcome", json!(outcome(plan.was_needed, confirmation))),
        ("differing", json!(plan.differing_node_ids)),
    ];
    output::print_record(global.output, record);
    Ok(())
}
