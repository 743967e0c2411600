//! Summary of one account: its unused stamps, its unpaid stamps, and its quota of unpaid stamps.

use std::collections::BTreeMap;

use stampede_api::wire::validate;
use stampede_domain::portal::QuotaHolder;
use stampede_domain::{AccountId, LedgerView as _, Order, SeriesCode};
use stampede_net::errors::Failure;
use stampede_proto::admin::GetAccountResponse;
use stampede_proto::v1::SeriesBalance;
use stampede_storage::{RocksView, StorageError};
use tokio::time::Instant;

use super::pacer::Pacer;

pub(super) async fn read(
    pacer: &Pacer,
    account: &str,
    deadline: Instant,
) -> Result<GetAccountResponse, Failure> {
    let account = validate::account_id(account.trim())?;
    let (mark, view) = pacer.view(deadline).await?;
    let mut unused = BTreeMap::<SeriesCode, u64>::new();
    let mut from = None;
    let summary = loop {
        let view = view.clone();
        let account = account.clone();
        // Read the quota together with the last page. Most accounts have one page, so they wait for
        // the pacer only once.
        let read = move || {
            let page = view.balance_page(&account, from)?;
            let summary = page.next.is_none().then(|| quota(&view, account)).transpose()?;
            Ok((page, summary))
        };
        let (page, summary) = pacer.read(deadline, read).await?;
        page.unused
            .into_iter()
            .for_each(|(series, stamps)| *unused.entry(series).or_default() += stamps);
        from = page.next;
        if let Some(summary) = summary {
            break summary;
        }
    };
    let series_balance = |(series, unused): (&SeriesCode, &u64)| SeriesBalance {
        series_code: series.to_string(),
        unused: *unused,
    };
    Ok(GetAccountResponse {
        mark: Some(mark),
        unused: unused.values().sum(),
        series: unused.iter().map(series_balance).collect(),
        ..summary
    })
}

fn quota(view: &RocksView, account: AccountId) -> Result<GetAccountResponse, StorageError> {
    let (newest, _) = view.newest_orders_page(&account, None, 1, |_| true)?;
    let Some(portal) = newest.first().map(Order::portal_name) else {
        return Ok(GetAccountResponse::default());
    };
    let limit_of = |holder| view.quota_or_unused(holder).map(|quota| quota.terms().account);
    let unpaid = view.quota_or_unused(QuotaHolder::Account(account))?.unpaid;
    Ok(GetAccountResponse {
        portal: portal.to_string(),
        unpaid_stamps: Some(unpaid),
        unpaid_stamps_max: limit_of(QuotaHolder::Portal(portal))?
            .or(limit_of(QuotaHolder::Default)?),
        ..GetAccountResponse::default()
    })
}
