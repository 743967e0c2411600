//! The default quotas of a new cluster, which `init` sets once the cluster exists.
//!
//! These quotas are always sent as version 1 of the default quota, so they cannot replace limits
//! that an operator has set.

use clap::Args;
use stampede_api::wire::portals::quota_limit;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::{Call, Servers};
use stampede_client::note;
use stampede_domain::portal::Limit;
use stampede_input::typed;
use stampede_net::limits::{SAMPLE_ACCOUNT_STAMPS_MAX, SAMPLE_PORTAL_STAMPS_MAX};
use stampede_proto::admin::quota_service_client::QuotaServiceClient as Client;
use stampede_proto::admin::{ListQuotasRequest, QuotaTerms, SetQuotaRequest};

use super::init::FINALIZE;

/// The limits of the demo, and of the samples in `cluster-config/`.
pub(crate) const SAMPLE: FirstQuotas = FirstQuotas {
    portal_limit: Some(SAMPLE_PORTAL_STAMPS_MAX),
    account_limit: Some(SAMPLE_ACCOUNT_STAMPS_MAX),
};

#[derive(Debug, Args)]
pub(crate) struct FirstQuotas {
    /// Maximum number of unpaid stamps per portal; `stampede portal quota set` changes it later
    #[arg(long, value_name = "STAMPS", env = "STAMPEDE_PORTAL_LIMIT", value_parser = parse_stamps)]
    portal_limit: Option<u64>,
    /// Maximum number of unpaid stamps per account
    #[arg(long, value_name = "STAMPS", env = "STAMPEDE_ACCOUNT_LIMIT", value_parser = parse_stamps)]
    account_limit: Option<u64>,
}

fn parse_stamps(text: &str) -> Result<u64, String> {
    let stamps = typed::count(text)
        .map_err(|_| "must be a whole number of stamps; leave it out for no limit")?;
    Limit::from_stamps(stamps).map(|_| stamps).map_err(|limit| limit.to_string())
}

impl FirstQuotas {
    const fn is_empty(&self) -> bool {
        self.portal_limit.is_none() && self.account_limit.is_none()
    }

    /// Returns the flags that give these limits, to `init` and to `portal quota set` alike.
    pub(crate) fn flags(&self) -> String {
        let flags =
            [("--portal-limit", self.portal_limit), ("--account-limit", self.account_limit)];
        flags
            .iter()
            .filter_map(|(flag, stamps)| stamps.map(|stamps| format!("{flag} {stamps}")))
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Sets the limits in a cluster that has just been formed.
    pub(crate) async fn set(&self, admins: &Servers) -> Result<(), Failure> {
        if self.is_empty() {
            note!("init has set no limit on unpaid stamps: see `stampede portal quota set --help`");
            return Ok(());
        }
        let limit =
            |stamps: Option<u64>| quota_limit(stamps.map_or(Limit::Inherited, Limit::Stamps));
        let terms = QuotaTerms {
            version: 1,
            portal_limit: limit(self.portal_limit),
            account_limit: limit(self.account_limit),
        };
        let request = SetQuotaRequest { portal: String::new(), terms: Some(terms) };
        let again = format!("stampede portal quota set {}", self.flags());
        let call = Call::write("setting its limits", "stampede portal quota list", &again);
        admins.send(&call, Client::set_quota, &request).await.map(drop).map_err(|failure| {
            let is_unfinalized = failure.next.contains(FINALIZE);
            let first = if is_unfinalized { FINALIZE } else { "stampede portal quota list" };
            Failure::new(
                Code::Failed,
                format!("the cluster is initialised, but it failed at {}", failure.message),
                format!("run `{first}`, and then `{again}`"),
            )
        })
    }

    /// Sets the limits in a restored cluster, unless the restored ledger already has default
    /// limits.
    pub(super) async fn set_after_restore(&self, admins: &Servers) -> Result<(), Failure> {
        if self.is_empty() {
            return Ok(());
        }
        if has_limits(admins).await == Ok(true) {
            note!("the restored limits on unpaid stamps stay: see `stampede portal quota list`");
            return Ok(());
        }
        self.set(admins).await
    }

    /// Adds advice to the refusal of a repeated `init` if the cluster has no limits, as happens
    /// when the first `init` was interrupted. The limits are not set here, because this may be an
    /// old cluster that is meant to have none.
    pub(super) async fn explain_repeat(&self, admins: &Servers, refusal: Failure) -> Failure {
        if self.is_empty() {
            return refusal;
        }
        let state = match has_limits(admins).await {
            Ok(true) => return refusal,
            Ok(false) => "has no limits",
            Err(_) => "may have no limits",
        };
        let next = format!(
            "the cluster already exists, but {state}: run `stampede portal quota set {}`",
            self.flags()
        );
        Failure { next, ..refusal }
    }
}

async fn has_limits(admins: &Servers) -> Result<bool, Failure> {
    let call = Call::read("reading the quotas");
    let listed = admins.send(&call, Client::list_quotas, &ListQuotasRequest::default()).await?;
    Ok(listed.default_terms.unwrap_or_default().version > 0)
}
