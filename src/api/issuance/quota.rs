//! The error of an order that a quota refuses: it names the limit, and when to retry.

use std::time::{Duration, UNIX_EPOCH};

use stampede_domain::portal::{PortalName, Quota, QuotaHolder};
use stampede_domain::{AccountId, Action, Command, LedgerView, Refusal};
use stampede_net::errors::Failure;
use stampede_proto::v1;

use super::records::{CommandRecords, Records};
use crate::limits;

/// Builds the error, with the limit and the usage that were read just after the refusal. If that
/// read failed, the refusal is returned without the numbers.
pub(super) fn failure(
    command: &Command,
    refusal: Refusal,
    receipt: v1::Receipt,
    records: CommandRecords<'_>,
) -> Failure {
    let failure = Failure::refused(refusal, Some(receipt));
    let Action::PlaceOrder { quantity, .. } = &command.action else { return failure };
    let Ok(Some(Records::Limit(limit, quota))) = records else {
        return failure.with_retry_delay(limits::RETRY_DELAY_QUOTA);
    };
    explain(failure, *limit, quota, quantity.get().into())
}

/// Returns the limit and the quota of `account`. If `account` is `None`, returns the limit and the
/// quota of `portal`.
pub(super) fn limit_of<V: LedgerView>(
    view: &V,
    portal: PortalName,
    account: Option<AccountId>,
) -> Result<Option<(u64, Quota)>, V::Error> {
    let portal_quota = view.quota_or_unused(QuotaHolder::Portal(portal))?;
    let default = view.quota_or_unused(QuotaHolder::Default)?.terms();
    let own = portal_quota.terms();
    Ok(match account {
        Some(account) => {
            let limit = own.account.or(default.account);
            let account_quota = view.quota_or_unused(QuotaHolder::Account(account))?;
            limit.zip(Some(account_quota))
        }
        None => own.portal.or(default.portal).zip(Some(portal_quota)),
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
    // RFC 3339 cannot express a time after the year 9999.
    if (1..253_402_300_000_000).contains(&expires_by.0) {
        let at = humantime::format_rfc3339_seconds(
            UNIX_EPOCH + Duration::from_secs(expires_by.0.div_ceil(1_000)),
        );
        failure.message = format!("{}, normally by {at}", failure.message);
        failure = failure.with("expires_by_ms", expires_by.0);
    }
    failure.with_retry_delay(limits::RETRY_DELAY_QUOTA)
}
