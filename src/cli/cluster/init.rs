//! `init`: forms a cluster from empty nodes, or around a restored ledger.
//!
//! Empty nodes must not replace a cluster that was lost. This command checks the clusters that this
//! machine knows, and the node checks its backup target.

use clap::Args;
use futures_util::future::join_all;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_operations::health::assessment::{
    backup_warning, is_restored_and_waiting, is_uninitialized,
};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetStatusResponse, InitRequest, NodeRole};
use tokio::time::{Instant, sleep};

use super::quotas::FirstQuotas;
use super::status::{status_of, status_within};
use crate::Global;
use crate::connection::Call;
use crate::limits::{HEALTH_POLL_INTERVAL, HEALTH_POLL_TIMEOUT};
use crate::output::{self, note};

#[derive(Debug, Args)]
pub(crate) struct InitArgs {
    /// Cluster name, 1 to 64 characters of a-z, 0-9 and -; defaults to cluster.name in the node's
    /// configuration
    #[arg(long)]
    name: Option<String>,
    /// Wait up to --timeout until every member is running
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    quotas: FirstQuotas,
}

/// The node that forms the cluster, and the status that it reported before `Init`.
struct Founder<'a> {
    address: &'a str,
    status: GetStatusResponse,
}

pub(crate) async fn run(global: &Global, args: InitArgs) -> Result<(), Failure> {
    let deadline = Instant::now() + global.timeout;
    loop {
        let failure = match choose_founder(global).await {
            Ok(founder) => match form(global, &args, founder.address).await {
                Ok(cluster_id) => return finish(global, &args, &founder.status, &cluster_id).await,
                Err(failure) => failure,
            },
            Err(failure) => failure,
        };
        // These failures had no effect, and may only mean that a member is not running yet.
        let is_transient =
            matches!(failure.code, Code::Unreachable | Code::Failed | Code::TimedOut);
        if !args.wait || !is_transient || Instant::now() + HEALTH_POLL_INTERVAL >= deadline {
            return Err(failure);
        }
        sleep(HEALTH_POLL_INTERVAL).await;
    }
}

/// Chooses the restored node among `--admin`, or the first node if none was restored. No other
/// empty node is worth trying: `init` needs all members, so it would fail there too.
async fn choose_founder(global: &Global) -> Result<Founder<'_>, Failure> {
    let (address, others) = global.admin.split_first().expect("--admin has a default");
    let first = Founder { address, status: status_of(global, address).await? };
    if !is_uninitialized(&first.status) || is_restored_and_waiting(&first.status) {
        return Ok(first);
    }
    let asked = others.iter().map(|address| status_within(global, address, HEALTH_POLL_TIMEOUT));
    let responses = join_all(asked).await;
    let mut unreachable = None;
    for (address, response) in others.iter().zip(responses) {
        match response {
            Ok(status) if is_restored_and_waiting(&status) => {
                return Ok(Founder { address, status });
            }
            Ok(_) => {}
            Err(failure) => unreachable = Some(failure),
        }
    }
    match global.known_clusters.check_unused(&first.status.serial_key_checks) {
        Ok(()) => Ok(first),
        // Report an unreachable node rather than the refusal. It may be the restored node, which is
        // still starting.
        Err(refusal) => Err(unreachable.unwrap_or(refusal)),
    }
}

/// Calls `Init`, and returns the id of the cluster.
async fn form(global: &Global, args: &InitArgs, address: &str) -> Result<String, Failure> {
    let name_flag = args.name.as_ref().map(|name| format!(" --name {name}")).unwrap_or_default();
    let again = format!("stampede init{name_flag} {}", args.quotas.flags());
    let call = Call::write("initialising the cluster", "stampede status", again.trim_end());
    let request = InitRequest { cluster_name: args.name.clone().unwrap_or_default() };
    let response = global.admin_at(address).send(&call, Client::init, &request).await;
    match response {
        Ok(formed) => {
            if formed.level < formed.supported_level {
                note!(
                    "the cluster is at feature level {}, below this node's: see `stampede upgrade \
                     status`",
                    formed.level
                );
            }
            Ok(formed.cluster_id)
        }
        // Resolve an unknown outcome from the node's status.
        Err(failure) if failure.code == Code::OutcomeUnknown => match status_of(global, address)
            .await
        {
            Ok(status) if is_initialized_as(&status, args.name.as_deref()) => Ok(status.cluster_id),
            _ => Err(failure),
        },
        Err(failure) if failure.message.ends_with("(ALREADY_INITIALIZED)") => {
            Err(args.quotas.explain_repeat(&global.admins(), failure).await)
        }
        Err(failure) => Err(failure),
    }
}

/// Records and reports the cluster that was formed, and sets its limits.
async fn finish(
    global: &Global,
    args: &InitArgs,
    before: &GetStatusResponse,
    cluster_id: &str,
) -> Result<(), Failure> {
    let known = &global.known_clusters;
    let remembered = known.remember(&before.serial_key_checks, cluster_id);
    output::print_record(global.output, vec![("cluster_id", json!(cluster_id))]);
    note!(
        "keep a copy of the serial key (serials.key_file) away from these machines: without it no \
         stamp can be verified"
    );
    if let Err(failure) = remembered {
        note!("warning: this machine may not remember the cluster: {}", failure.message);
    } else if let Some(dir) = &known.cluster_dir {
        note!("save {} again: it now records that its cluster exists", dir.display());
    }
    if let Some(warning) = backup_warning(std::slice::from_ref(before)) {
        note!("warning: {warning}");
    }
    let admins = global.admins();
    if is_restored_and_waiting(before) {
        args.quotas.set_after_restore(&admins).await
    } else {
        args.quotas.set(&admins).await
    }
}

fn is_initialized_as(status: &GetStatusResponse, name: Option<&str>) -> bool {
    status.role() != NodeRole::Uninitialized
        && name.is_none_or(|name| status.cluster_name == name)
        && !status.cluster_id.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn init_is_confirmed_by_role_and_cluster_name() {
        let made = GetStatusResponse {
            cluster_name: "rush".to_owned(),
            cluster_id: "a".to_owned(),
            role: NodeRole::Follower.into(),
            ..GetStatusResponse::default()
        };
        assert!(is_initialized_as(&made, Some("rush")) && !is_initialized_as(&made, Some("other")));
        let bound = GetStatusResponse { role: NodeRole::Uninitialized.into(), ..made };
        assert!(
            !is_initialized_as(&bound, Some("rush")),
            "the directory is bound, but the cluster is not initialised"
        );
    }
}
