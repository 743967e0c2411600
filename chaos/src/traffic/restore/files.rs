//! The receipts of sealed files, which the portal keeps and redeems after a restore.
//!
//! A sealer's response names no log position, so the portal cannot tell which files were lost, and
//! redeems every receipt. Redeeming the receipt of a file that was not lost must change nothing.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use stampede_chaos_history::wire::uploads::{Response, Upload, sha256};
use stampede_chaos_history::{Digest, Request, order_id, wire};

use super::recovery::{records, send};
use crate::{Workload, limits, run_concurrently};

#[derive(Default)]
pub(super) struct FileReceipts {
    /// Each account's requests to redeem receipts, in the order in which the files arrived.
    redemptions: BTreeMap<String, Vec<Request>>,
    /// Each stamping's key, by the stamp's code. The first key is kept, because a later request for
    /// the same stamp may omit the reference that the key is made from.
    keys: BTreeMap<String, Digest>,
}

impl Workload {
    /// Keeps the receipt of a stamped file, if a disaster is still to come.
    pub(crate) fn keep_file_receipt(&self, upload: &Upload, response: &Response) {
        let Some(records) = self.records.as_ref().filter(|it| it.is_before_disaster()) else {
            return;
        };
        // A malformed response can be skipped, because V31 reports a file whose receipt is never
        // redeemed.
        let Some(order) = order_id(&response.order_id) else { return };
        let Some((series, number)) = self.codes.read(&response.code) else { return };
        let key = wire::stamping_key(sha256(&upload.original), &upload.reference);
        let mut files = records.files.lock();
        let key = *files.keys.entry(response.code.clone()).or_insert(key);
        let redemption = Request::RedeemReceipt {
            order,
            stamping: Some(Box::new((key, series, number))),
            account: upload.account.as_str().into(),
            receipt: response.recovery_receipt.as_str().into(),
        };
        files.redemptions.entry(upload.account.clone()).or_default().push(redemption);
    }
}

/// Redeems the receipt of each file that the old cluster stamped. This works even while the
/// restored cluster holds back other traffic.
///
/// # Errors
/// A call got no definite response.
pub fn redeem_file_receipts(workload: &Workload) -> BoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        let accounts = std::mem::take(&mut records(workload)?.files.lock().redemptions);
        let redeem = |redemptions: Vec<Request>| async move {
            let session = workload.provider.session();
            for request in redemptions {
                send(workload, session, request).await?;
            }
            anyhow::Ok(())
        };
        run_concurrently(limits::LOST_ORDERS_IN_FLIGHT_MAX, accounts.into_values().map(redeem))
            .await
    })
}
