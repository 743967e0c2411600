//! The operator's calls about quotas: the default one, changes under load, and lists.

use anyhow::{Context, bail};
use stampede_chaos_client::{Transport, outcome_of_status};
use stampede_chaos_history::wire::portals::{NOISY, QuotaSet, Seen, portal_name};
use stampede_chaos_history::{Outcome, Purpose, Request, series_code};
use stampede_chaos_proto::admin::quota_limit::Limit;
use stampede_chaos_proto::admin::quota_service_client::QuotaServiceClient;
use stampede_chaos_proto::admin::{ListQuotasRequest, QuotaLimit, QuotaTerms, SetQuotaRequest};
use stampede_chaos_proto::v1::Position;
use tokio::time::{Instant, sleep};

use super::PortalTraffic;
use crate::limits;

/// The name of the default quota.
const DEFAULT: &str = "";

const fn stamps(count: u32) -> Limit {
    Limit::Stamps(count as u64)
}

impl PortalTraffic {
    fn default_limits(&self) -> [Option<Limit>; 2] {
        [self.terms.portal_quota, self.terms.account_quota].map(stamps).map(Some)
    }

    pub(super) async fn set_default_quota(&self) -> anyhow::Result<()> {
        self.set_quota(DEFAULT, 1, self.default_limits()).await
    }

    pub(super) async fn watch_and_change_quotas(
        &self,
        change_at: Instant,
        end: Instant,
    ) -> anyhow::Result<()> {
        self.list_quotas_until(change_at).await?;
        self.change_quotas().await?;
        self.changes_made.add_permits(1);
        self.list_quotas_until(end).await
    }

    /// Sets one portal's quota to 0 for a moment, and then to half the default. It also sends
    /// repeated requests and wrong versions, which must change nothing.
    async fn change_quotas(&self) -> anyhow::Result<()> {
        let portal = if self.terms.flood.is_some() {
            NOISY.to_owned()
        } else {
            portal_name(self.terms.count - 1)
        };
        let closed = [Some(stamps(0)), None];
        let halved = [stamps(self.terms.portal_quota / 2), Limit::Unlimited(true)].map(Some);
        self.set_default_quota().await?;
        self.set_quota(DEFAULT, 1, closed).await?;
        self.set_quota(DEFAULT, 3, closed).await?;
        self.set_quota(&portal, 1, closed).await?;
        // The first order exceeds only the portal's quota. The second also exceeds the account's
        // quota.
        for quantity in [1, self.terms.account_quota + 1] {
            let series = series_code(&self.scenario.traffic.series[0].code)
                .context("a series code has three characters")?;
            let order = Self::order_id(self.now_ms(), quantity.into());
            let account = format!("{portal}.operator").into();
            // A stream carries no portal's API key, so these orders are not shed with the flood's.
            let place = Request::PlaceOrder { order, account, series, quantity };
            self.workload.insist(Purpose::Traffic, place, Transport::Stream).await?;
        }
        self.list_quotas().await?;
        self.set_quota(&portal, 2, halved).await?;
        self.set_quota(&portal, 2, halved).await?;
        self.set_quota(&portal, 1, closed).await
    }

    /// Sets a quota, and records the response for the checker. `limits` holds the portal's limit
    /// and then the account's limit.
    async fn set_quota(
        &self,
        portal: &str,
        version: u32,
        limits: [Option<Limit>; 2],
    ) -> anyhow::Result<()> {
        let [portal_limit, account_limit] =
            limits.map(|limit| limit.map(|limit| QuotaLimit { limit: Some(limit) }));
        let request = SetQuotaRequest {
            portal: portal.into(),
            terms: Some(QuotaTerms { version, portal_limit, account_limit }),
        };
        let call = |node| {
            let request = request.clone();
            async move { QuotaServiceClient::new(node).set_quota(request).await }
        };
        let (position, replayed, refusal) = match self.until_answered(&self.admins, call).await? {
            Ok(response) => {
                let receipt = response.receipt.unwrap_or_default();
                (receipt.position.unwrap_or_default(), receipt.replayed, String::new())
            }
            Err(status) => {
                let Outcome::Refused { reason, place: Some(place), .. } =
                    outcome_of_status(&status, false)
                else {
                    bail!("{}", status.message())
                };
                (
                    Position { log_index: place.log_index, offset: place.offset },
                    false,
                    reason.into(),
                )
            }
        };
        self.record(Seen::QuotaSet(QuotaSet { request, position, replayed, refusal }));
        Ok(())
    }

    async fn list_quotas_until(&self, end: Instant) -> anyhow::Result<()> {
        while Instant::now() < end {
            self.list_quotas().await?;
            sleep(limits::QUOTA_LIST_INTERVAL.min(end.saturating_duration_since(Instant::now())))
                .await;
        }
        Ok(())
    }

    pub(super) async fn list_quotas(&self) -> anyhow::Result<()> {
        let call = |node| async move {
            QuotaServiceClient::new(node).list_quotas(ListQuotasRequest::default()).await
        };
        self.record(Seen::QuotaList(self.until_served(call).await?));
        Ok(())
    }
}
