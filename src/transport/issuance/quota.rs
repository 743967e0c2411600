//! The error of an order that a quota refuses: it names the limit, and when to retry.

use std::time::{Duration, Instant, UNIX_EPOCH};

use stampede_domain::portal::{PortalName, Quota, QuotaHolder};
use stampede_domain::{AccountId, Command, LedgerView, Refusal};
use stampede_proto::v1;

use crate::errors::Failure;
use crate::handler::Handler;
use crate::ledger_node::LedgerNode;
use crate::limits;

impl<N: LedgerNode> Handler<N> {
    /// The figures are read just after the refusal. Without them, the refusal itself still stands.
    pub(super) async fn quota_failure(
        &self,
        command: &Command,
        refusal: Refusal,
        receipt: v1::Receipt,
        deadline: Instant,
    ) -> Failure {
        let failure = Failure::refused(refusal, Some(receipt));
        let Command::PlaceOrder { account, quantity, .. } = command.action() else {
            return failure;
        };
        let caller = command.caller().filter(|_| self.drill().is_none());
        let portal = PortalName::of(caller, account);
        let account = (refusal == Refusal::AccountQuotaExceeded).then(|| account.clone());
        let log_index = receipt.position.unwrap_or_default().log_index;
        match self
            .read_after_write(log_index, deadline, move |view| limit_of(view, portal, account))
            .await
        {
            Ok(Some((limit, quota))) => explain(failure, limit, &quota, quantity.get().into()),
            Ok(None) | Err(_) => failure.with_retry_delay(limits::RETRY_DELAY_QUOTA),
        }
    }
}

/// Returns the limit and the quota of `account`, or else of the portal.
fn limit_of<V: LedgerView>(
    view: &V,
    portal: PortalName,
    account: Option<AccountId>,
) -> Result<Option<(u64, Quota)>, V::Error> {
    let of_portal = view.quota_or_unused(QuotaHolder::Portal(portal))?;
    let default = view.quota_or_unused(QuotaHolder::Default)?.terms();
    let own = of_portal.terms();
    Ok(match account {
        Some(account) => own
            .account
            .or(default.account)
            .zip(Some(view.quota_or_unused(QuotaHolder::Account(account))?)),
        None => own.portal.or(default.portal).zip(Some(of_portal)),
    })
}

fn explain(
    failure: Failure,
    limit: u64,
    Quota { holder, unpaid, expires_by, .. }: &Quota,
    quantity: u64,
) -> Failure {
    let mut failure = failure.with("limit", limit).with("unpaid", unpaid);
    if quantity > limit {
        failure.message = format!(
            "the order has {quantity} stamps, but {holder} may have only {limit} unpaid: order \
             fewer, or ask the operator for a higher quota"
        );
        return failure;
    }
    failure.message = format!(
        "{holder} may have {limit} unpaid stamps, and has {unpaid}: retry when one of its orders \
         is paid, cancelled or expired"
    );
    // RFC 3339 ends with the year 9999.
    if (1..253_402_300_000_000).contains(&expires_by.0) {
        let at = humantime::format_rfc3339_seconds(
            UNIX_EPOCH + Duration::from_secs(expires_by.0.div_ceil(1_000)),
        );
        failure.message = format!("{}, at the latest at {at}", failure.message);
        failure = failure.with("expires_by_ms", expires_by.0);
    }
    failure.with_retry_delay(limits::RETRY_DELAY_QUOTA)
}
