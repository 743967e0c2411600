//! `portal quota list|set`: the limits on unpaid stamps.

use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use stampede_admin::limits::QUOTAS_LISTED_MAX;
use stampede_api::wire::portals::quota_limit;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_domain::portal::{Limit, PortalName};
use stampede_input as input;
use stampede_input::typed;
use stampede_proto::admin::quota_limit::Limit as WireLimit;
use stampede_proto::admin::quota_service_client::QuotaServiceClient as Client;
use stampede_proto::admin::{
    ListQuotasRequest, ListQuotasResponse, PortalQuota, QuotaLimit, QuotaTerms, SetQuotaRequest,
};

use super::portal_name;
use crate::help::examples;
use crate::ledger::describe_commit_info;
use crate::output::{self, Record};

/// Stands for the default quota in a list. No portal can have this name.
const DEFAULT: &str = "(default)";

#[derive(Debug, Subcommand)]
pub(crate) enum QuotaCommand {
    /// List the limits and the unpaid stamps of each portal
    List {
        /// List only this portal
        #[arg(value_parser = portal_name)]
        portal: Option<PortalName>,
    },
    /// Change the limits of one portal, or the default ones; an omitted limit stays unchanged
    ///
    /// Orders that are already placed stay, and count against the new limits.
    #[command(after_help = examples!(
        "stampede portal quota set --portal-limit 500000 --account-limit 100",
        "stampede portal quota set shop --portal-limit 2000000",
        "stampede portal quota set shop --portal-limit default",
    ))]
    Set(SetArgs),
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
pub(crate) struct SetArgs {
    /// Name in the portal's credentials; without it, the default for every portal is set
    #[arg(value_parser = portal_name)]
    portal: Option<PortalName>,
    /// Maximum number of unpaid stamps of the whole portal: a number, none or default. 0 admits no
    /// new order
    #[arg(long, value_name = "STAMPS", group = "change", value_parser = limit)]
    portal_limit: Option<Limit>,
    /// Maximum number of unpaid stamps per account: a number, none or default
    #[arg(long, value_name = "STAMPS", group = "change", value_parser = limit)]
    account_limit: Option<Limit>,
}

pub(super) async fn run(global: &Global, command: QuotaCommand) -> Result<(), Failure> {
    match command {
        QuotaCommand::List { portal } => list(global, portal).await,
        QuotaCommand::Set(args) => set(global, &args).await,
    }
}

fn limit(text: &str) -> Result<Limit, String> {
    match input::trim(text).to_ascii_lowercase().as_str() {
        "default" => Ok(Limit::Inherited),
        "none" | "off" | "unlimited" => Ok(Limit::Unlimited),
        _ => {
            let stamps = typed::count(text)
                .map_err(|_| "must be a whole number of stamps, none or default")?;
            Limit::from_stamps(stamps).map_err(|limit| limit.to_string())
        }
    }
}

async fn fetch(global: &Global, portal: Option<PortalName>) -> Result<ListQuotasResponse, Failure> {
    let request =
        ListQuotasRequest { portal: portal.map(|portal| portal.to_string()).unwrap_or_default() };
    global.admins().send(&Call::read("reading the quotas"), Client::list_quotas, &request).await
}

async fn list(global: &Global, portal: Option<PortalName>) -> Result<(), Failure> {
    let listed = fetch(global, portal).await?;
    let default =
        portal.is_none().then(|| describe_default(listed.default_terms.unwrap_or_default()));
    let records = default.into_iter().chain(listed.portals.iter().map(describe)).collect();
    output::print_records(
        global.output,
        &["portal", "unpaid_stamps", "portal_limit", "account_limit", "version"],
        records,
    );
    if listed.incomplete {
        note!(
            "only the first {QUOTAS_LISTED_MAX} portals are listed: name a portal to see its quota"
        );
    }
    Ok(())
}

async fn set(global: &Global, args: &SetArgs) -> Result<(), Failure> {
    let listed = fetch(global, args.portal).await?;
    let default = listed.default_terms.unwrap_or_default();
    let own = listed.portals.into_iter().next().filter(|_| args.portal.is_some());
    let old = own.as_ref().map_or(default, |own| own.terms.unwrap_or_default());
    let new = QuotaTerms {
        version: old.version,
        portal_limit: args.portal_limit.map_or(old.portal_limit, quota_limit),
        account_limit: args.account_limit.map_or(old.account_limit, quota_limit),
    };
    // Unchanged limits keep their current version, so the ledger treats the call as a replay.
    let version = if new == old { old.version } else { old.version.saturating_add(1) };
    let new = QuotaTerms { version: version.max(1), ..new };
    let request = SetQuotaRequest {
        portal: own.as_ref().map(|own| own.portal.clone()).unwrap_or_default(),
        terms: Some(new),
    };
    let call = Call::write("setting the quota", "stampede portal quota list", "repeat the command");
    let set = global.admins().send(&call, Client::set_quota, &request).await?;

    let record = match own {
        None => describe_default(new),
        Some(own) => {
            if old.version == 0 && own.unpaid_stamps == 0 {
                note!(
                    "portal {} has no unpaid stamps now: check its name against `stampede key \
                     list`",
                    own.portal
                );
            }
            let portal_stamps_max = stamps(new.portal_limit.or(default.portal_limit));
            let account_stamps_max = stamps(new.account_limit.or(default.account_limit));
            describe(&PortalQuota {
                terms: Some(new),
                portal_stamps_max,
                account_stamps_max,
                ..own
            })
        }
    };
    output::print_record(global.output, [record, describe_commit_info(set.receipt)].concat());
    Ok(())
}

fn stamps(limit: Option<QuotaLimit>) -> Option<u64> {
    if let WireLimit::Stamps(stamps) = limit?.limit? { Some(stamps) } else { None }
}

fn describe_default(terms: QuotaTerms) -> Record {
    vec![
        ("portal", json!(DEFAULT)),
        ("unpaid_stamps", Value::Null),
        ("portal_limit", json!(stamps(terms.portal_limit))),
        ("account_limit", json!(stamps(terms.account_limit))),
        ("version", json!(terms.version)),
    ]
}

fn describe(quota: &PortalQuota) -> Record {
    vec![
        ("portal", json!(quota.portal)),
        ("unpaid_stamps", json!(quota.unpaid_stamps)),
        ("portal_limit", json!(quota.portal_stamps_max)),
        ("account_limit", json!(quota.account_stamps_max)),
        ("version", json!(quota.terms.unwrap_or_default().version)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_is_read_as_people_type_it() {
        for (text, expected) in [
            ("500.000", Limit::Stamps(500_000)),
            (" 500,000 ", Limit::Stamps(500_000)),
            ("0", Limit::Stamps(0)),
            ("None", Limit::Unlimited),
            ("default", Limit::Inherited),
        ] {
            assert_eq!(limit(text), Ok(expected), "{text:?}");
        }
        for text in ["", "-1", "1.5", "many", "18446744073709551615"] {
            assert!(limit(text).is_err(), "{text:?}");
        }
    }
}
