//! `stampede.admin.v1.QuotaService`: sets and lists the limits on unpaid stamps.

use stampede_api::handler::{Handler, unexpected_reply};
use stampede_api::wire::portals::quota_terms;
use stampede_consensus::Consistency;
use stampede_domain::portal::{Limit, PortalCommand, PortalName, Quota, QuotaHolder, QuotaTerms};
use stampede_domain::{LedgerView as _, Outcome};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_peers::ClusterNode;
use stampede_proto::admin;
use stampede_proto::admin::quota_limit::Limit as WireLimit;
use stampede_proto::admin::quota_service_server::QuotaService;
use stampede_storage::{RocksView, StorageError};
use tonic::{Request, Response, Status};

use crate::limits;

pub struct Quotas {
    pub(crate) handler: Handler<ClusterNode>,
}

fn portal(name: &str) -> Result<Option<PortalName>, Failure> {
    (!name.is_empty())
        .then(|| PortalName::new(name))
        .transpose()
        .map_err(|limit| Failure::invalid("portal", limit))
}

fn limit(field: &str, limit: Option<admin::QuotaLimit>) -> Result<Limit, Failure> {
    match limit.and_then(|limit| limit.limit) {
        None => Ok(Limit::Inherited),
        Some(WireLimit::Unlimited(true)) => Ok(Limit::Unlimited),
        Some(WireLimit::Unlimited(false)) => {
            Err(Failure::invalid(format!("{field}.unlimited"), "must be true, or left out"))
        }
        Some(WireLimit::Stamps(stamps)) => Limit::from_stamps(stamps)
            .map_err(|limit| Failure::invalid(format!("{field}.stamps"), limit)),
    }
}

fn command(request: &admin::SetQuotaRequest) -> Result<PortalCommand, Failure> {
    let admin::QuotaTerms { version, portal_limit, account_limit } =
        request.terms.unwrap_or_default();
    if version == 0 {
        return Err(Failure::invalid(
            "terms.version",
            "must be one higher than the version in force, is 0",
        ));
    }
    let portal_limit = limit("terms.portal_limit", portal_limit)?;
    let account_limit = limit("terms.account_limit", account_limit)?;
    Ok(PortalCommand::SetQuota {
        portal: portal(&request.portal)?,
        terms: QuotaTerms { version, portal: portal_limit, account: account_limit },
    })
}

fn list(
    view: &RocksView,
    only: Option<PortalName>,
) -> Result<admin::ListQuotasResponse, StorageError> {
    let default = view.quota_or_unused(QuotaHolder::Default)?.terms();
    let mut quotas = match only {
        Some(portal) => vec![view.quota_or_unused(QuotaHolder::Portal(portal))?],
        None => view.portal_quotas(limits::QUOTAS_LISTED_MAX + 1)?,
    };
    let incomplete = quotas.len() > limits::QUOTAS_LISTED_MAX;
    quotas.truncate(limits::QUOTAS_LISTED_MAX);
    let listed = |quota: Quota| {
        let QuotaHolder::Portal(portal) = &quota.holder else { return None };
        let own = quota.terms();
        Some(admin::PortalQuota {
            portal: portal.to_string(),
            terms: Some(quota_terms(own)),
            portal_stamps_max: own.portal.or(default.portal),
            account_stamps_max: own.account.or(default.account),
            unpaid_stamps: quota.unpaid,
        })
    };
    let portals = quotas.into_iter().filter_map(listed).collect();
    Ok(admin::ListQuotasResponse {
        mark: None,
        default_terms: Some(quota_terms(default)),
        portals,
        incomplete,
    })
}

#[tonic::async_trait]
impl QuotaService for Quotas {
    async fn set_quota(
        &self,
        request: Request<admin::SetQuotaRequest>,
    ) -> Result<Response<admin::SetQuotaResponse>, Status> {
        let (call, request) = Call::begin(request);
        let command = call.rights.attribute(command(&request)?.into())?;
        let (receipt, outcome) = self.handler.execute(command, call.budget).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)).into());
        }
        if outcome != Outcome::PortalUpdated {
            return Err(unexpected_reply().into());
        }
        Ok(Response::new(admin::SetQuotaResponse { receipt: Some(receipt) }))
    }

    async fn list_quotas(
        &self,
        request: Request<admin::ListQuotasRequest>,
    ) -> Result<Response<admin::ListQuotasResponse>, Status> {
        let (call, request) = Call::begin(request);
        let only = portal(&request.portal)?;
        let (mark, listed) = self
            .handler
            .read(Consistency::Linearizable, call.budget, move |view| list(view, only))
            .await?;
        Ok(Response::new(admin::ListQuotasResponse { mark: Some(mark), ..listed }))
    }
}
