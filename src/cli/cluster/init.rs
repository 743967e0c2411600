//! `init`: forms a cluster from empty nodes, or around a restored ledger.
//!
//! Empty nodes must not replace a cluster that was lost. This command checks the clusters that this
//! machine knows, and the node checks its backup target.

use clap::Args;
use futures_util::future::join_all;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::{Call, Servers};
use stampede_client::limits::{CLI_ATTEMPT_TIMEOUT, HEALTH_POLL_INTERVAL, HEALTH_POLL_TIMEOUT};
use stampede_client::status::{status_of, status_within};
use stampede_client::{Global, note};
use stampede_domain::FeatureLevel;
use stampede_health::assessment::{backup_warning, is_restored_and_waiting, is_uninitialized};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::member_service_client::MemberServiceClient;
use stampede_proto::admin::{
    FinalizeUpgradeRequest, GetStatusResponse, GetUpgradeStatusRequest, InitRequest, NodeRole,
};
use tokio::time::{Instant, sleep};

use super::quotas::FirstQuotas;
use crate::output;

pub(super) const FINALIZE: &str = "stampede upgrade finalize";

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
#[derive(Clone)]
struct Founder<'a> {
    address: &'a str,
    status: GetStatusResponse,
}

pub(crate) async fn run(global: &Global, args: InitArgs) -> Result<(), Failure> {
    let deadline = Instant::now() + global.timeout;
    let mut in_doubt = None;
    loop {
        let failure = match attempt(global, &args, &mut in_doubt).await {
            Ok((founder, cluster_id)) => {
                return finish(global, &args, &founder, &cluster_id, deadline).await;
            }
            Err(failure) => failure,
        };

        // These failures may only mean that a member is slow, or is not running yet.
        let is_transient = matches!(
            failure.code,
            Code::Unreachable | Code::Failed | Code::TimedOut | Code::OutcomeUnknown
        );
        if !args.wait || !is_transient || Instant::now() + HEALTH_POLL_INTERVAL >= deadline {
            return Err(if in_doubt.is_some() { with_unknown_outcome(failure) } else { failure });
        }
        sleep(HEALTH_POLL_INTERVAL).await;
    }
}

/// Forms the cluster, and returns its id. `in_doubt` has the founder of an earlier attempt that may
/// still succeed.
async fn attempt<'a>(
    global: &'a Global,
    args: &InitArgs,
    in_doubt: &mut Option<Founder<'a>>,
) -> Result<(Founder<'a>, String), Failure> {
    let founder = match in_doubt {
        Some(founder) => founder.clone(),
        None => choose_founder(global).await?,
    };
    let failure = match form(global, args, founder.address).await {
        Ok(cluster_id) => return Ok((founder, cluster_id)),
        Err(failure) => failure,
    };

    if failure.code == Code::OutcomeUnknown && is_uninitialized(&founder.status) {
        *in_doubt = Some(founder.clone());
    }
    if in_doubt.is_some()
        && let Ok(status) = status_of(global, founder.address).await
        && is_initialized_as(&status, args.name.as_deref())
    {
        return Ok((founder, status.cluster_id));
    }
    if failure.message.ends_with("(ALREADY_INITIALIZED)") {
        return Err(args.quotas.explain_repeat(&global.admins(), failure).await);
    }
    Err(failure)
}

fn with_unknown_outcome(failure: Failure) -> Failure {
    if failure.code == Code::OutcomeUnknown {
        return failure;
    }
    let message = format!("{}; an earlier attempt may still form the cluster", failure.message);
    Failure { code: Code::OutcomeUnknown, message, ..failure }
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
    let mut others = others.iter().zip(responses);
    let restored = others.find_map(|(address, response)| {
        Some(Founder { address, status: response.ok().filter(is_restored_and_waiting)? })
    });
    Ok(restored.unwrap_or(first))
}

/// Calls `Init`, and returns the id of the cluster.
async fn form(global: &Global, args: &InitArgs, address: &str) -> Result<String, Failure> {
    let name_flag = args.name.as_ref().map(|name| format!(" --name {name}")).unwrap_or_default();
    let again = format!("stampede init{name_flag} {}", args.quotas.flags());
    let call = Call::write("initialising the cluster", "stampede status", again.trim_end());
    let request = InitRequest { cluster_name: args.name.clone().unwrap_or_default() };
    let formed = global.admin_at(address).send(&call, Client::init, &request).await?;
    Ok(formed.cluster_id)
}

/// Makes sure that the new cluster has left feature level 0. The founder raises the level only if
/// it stays the leader.
async fn raise_level(
    global: &Global,
    founder: &Founder<'_>,
    deadline: Instant,
) -> Result<(), Failure> {
    let read = Call::read("reading the feature levels");
    let write = Call::write("raising the level", "stampede upgrade status", FINALIZE);
    let mut admins = Servers { timeout: CLI_ATTEMPT_TIMEOUT, ..global.admins() };
    // The leader may be a node that `--admin` does not name.
    let others = founder.status.admin_addresses.iter().map(|member| member.address.clone());
    let others =
        others.filter(|it| !global.admin.contains(it) && admins.credentials.check(it).is_ok());
    let others: Vec<_> = others.collect();
    admins.addresses.extend(others);

    loop {
        let at_founder = global.admin_at(founder.address);
        let levels = at_founder
            .send(&read, MemberServiceClient::get_upgrade_status, &GetUpgradeStatusRequest {})
            .await?;
        if levels.level > 0 {
            if !FeatureLevel(levels.level).sells() {
                note!("warning: the cluster sells nothing until you run `{FINALIZE}`");
            } else if levels.level < levels.target_level {
                note!(
                    "the cluster is at feature level {}, below this node's: see `stampede upgrade \
                     status`",
                    levels.level
                );
            }
            return Ok(());
        }

        match admins
            .send(&write, MemberServiceClient::finalize_upgrade, &FinalizeUpgradeRequest {})
            .await
        {
            Ok(_) => return Ok(()),
            Err(failure) if Instant::now() >= deadline => return Err(failure),
            Err(_) => sleep(HEALTH_POLL_INTERVAL).await,
        }
    }
}

/// Records and reports the cluster that was formed, and sets its limits.
async fn finish(
    global: &Global,
    args: &InitArgs,
    founder: &Founder<'_>,
    cluster_id: &str,
    deadline: Instant,
) -> Result<(), Failure> {
    let before = &founder.status;
    let known = &global.known_clusters;
    let remembered = known.remember(&before.serial_key_checks, cluster_id);
    output::print_record(global.output, vec![("cluster_id", json!(cluster_id))]);
    note!(
        "keep a copy of the serial key (serials.key_file) and of this id away from these machines: \
         without them no stamp can be verified once the cluster is lost"
    );
    if let Err(failure) = remembered {
        note!("warning: this machine may not remember the cluster: {}", failure.message);
    } else if let Some(dir) = &known.cluster_dir {
        note!("save {} again: it now records that its cluster exists", dir.display());
    }
    if let Some(warning) = backup_warning(std::slice::from_ref(before)) {
        note!("warning: {warning}");
    }

    raise_level(global, founder, deadline).await.map_err(|failure| {
        let flags = args.quotas.flags();
        let quotas = if flags.is_empty() {
            String::new()
        } else {
            format!(", and then `stampede portal quota set {flags}`")
        };
        Failure::new(
            Code::Failed,
            format!("the cluster exists, but may be at feature level 0: {}", failure.message),
            format!("once all members run one release, run `{FINALIZE}` with all of them in --admin{quotas}"),
        )
    })?;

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
