//! `backup abandon-leases`: frees the cluster from the ceilings in a target that is gone.

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_proto::admin::AbandonLeasesRequest;
use stampede_proto::admin::lease_service_client::LeaseServiceClient as Client;

use crate::Global;
use crate::connection::Call;
use crate::output::{self, note};

#[derive(Debug, Args)]
pub(crate) struct AbandonArgs {
    /// The target exactly as `stampede health` names it; a folder's name ends with # and its
    /// identity
    target: String,
}

pub(super) async fn abandon(
    global: &Global,
    AbandonArgs { target }: AbandonArgs,
) -> Result<(), Failure> {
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
            "warning: never restore from that target or a copy of it; if it comes back, delete it"
        );
    } else {
        note!("the ledger has no serial leases, so nothing was changed");
    }
    Ok(())
}
