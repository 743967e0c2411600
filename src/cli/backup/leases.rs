//! `backup abandon-leases`: frees the cluster from the ceilings in a target that is gone.

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::AbandonLeasesRequest;
use stampede_proto::admin::lease_service_client::LeaseServiceClient as Client;

use super::confirm;
use crate::output;

#[derive(Debug, Args)]
pub(crate) struct AbandonArgs {
    /// The target as `stampede health` names it, with # and its identity
    target: String,
    /// Do not ask for confirmation at a terminal
    #[arg(long)]
    yes: bool,
}

pub(super) async fn abandon(
    global: &Global,
    AbandonArgs { target, yes }: AbandonArgs,
) -> Result<(), Failure> {
    if !yes {
        confirm(&format!(
            "The cluster will sell above the ceilings in {target}, so a restore that trusts them \
             would sell codes twice."
        ))?;
    }
    let call = Call::write(
        "abandoning the leases",
        "stampede health",
        format!("stampede backup abandon-leases '{target}'"),
    );
    let message = AbandonLeasesRequest { target };
    let response = global.admins().send(&call, Client::abandon_leases, &message).await?;
    let is_abandoned = response.receipt.is_some();
    output::print_record(
        global.output,
        vec![("target", json!(message.target)), ("abandoned", json!(is_abandoned))],
    );
    if is_abandoned {
        note!(
            "warning: keep that target, but restore from it only with --distrust-leases, and write \
             this down with your recovery plan. It is safe again once a node has logged \
             lease_changed or lease_withdrawn for it."
        );
    } else {
        note!("the ledger has no serial leases, so nothing was changed");
    }
    Ok(())
}
