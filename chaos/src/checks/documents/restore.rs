//! The evidence of V31 about a restore: the accounts that may have lost orders, and the recovery
//! receipts that the new cluster answered.

use stampede_chaos_history::wire::uploads::{ACCOUNT_TAG, Check, Upload};
use stampede_chaos_history::{Outcome, Record, Request};
use stampede_chaos_proto::v1::SerialStatus;
use stampede_chaos_util::hash::{Map, Set};

/// The refusals that a buyer may get if the restore lost the order or left it unconfirmed. V31
/// accepts them all. If such a refusal is wrong, the model has a stamping that the scans lack, and
/// V1 reports that.
const REFUSALS: [&str; 4] =
    ["BALANCE_EXHAUSTED", "ORDER_UNKNOWN", "ORDER_NOT_ISSUED", "NO_REPLACEMENT"];

/// The default value describes a run without a restore.
#[derive(Default)]
pub(super) struct Restore {
    pub(super) restored_ns: u64,
    pub(super) kept_through: u64,
    /// The accounts that ordered before the restore.
    pub(super) old_accounts: Set<String>,
    /// Each receipt that got a definite response. The value is the time of the acknowledgement, or
    /// `None` if the receipt was refused.
    pub(super) receipts: Map<String, Option<u64>>,
}

impl Restore {
    pub(super) fn read(
        history: impl Iterator<Item = Record>,
        restored_ns: u64,
        kept_through: u64,
    ) -> Self {
        let mut restore = Self { restored_ns, kept_through, ..Self::default() };
        let mut sent = Map::default();
        for record in history {
            if let Record::Invoke(invoke) = &record {
                if let Request::RedeemReceipt { receipt, .. } = &invoke.request {
                    sent.insert(invoke.op, receipt.to_string());
                }
                if let Request::PlaceOrder { account, .. } = &invoke.request
                    && invoke.at_ns < restored_ns
                    && account.contains(ACCOUNT_TAG)
                {
                    restore.old_accounts.insert(account.to_string());
                }
            }
            let (Record::Return(answer) | Record::LateReturn(answer)) = record else { continue };
            let Some(receipt) = sent.get(&answer.op) else { continue };
            let acknowledged_ns = match answer.outcome {
                Outcome::Written(_) => Some(answer.at_ns),
                Outcome::Refused { .. } => None,
                Outcome::Read(_) | Outcome::NotDone { .. } | Outcome::Unknown { .. } => continue,
            };
            restore.receipts.insert(receipt.clone(), acknowledged_ns);
        }
        restore
    }

    /// Whether the upload ended before the restore.
    pub(super) const fn is_old(&self, upload: &Upload) -> bool {
        upload.ended_ns < self.restored_ns
    }

    /// Whether the upload ended before the restore, and its recovery receipt has no definite
    /// response.
    pub(super) fn awaits_receipt(&self, upload: &Upload) -> bool {
        let receipt = &upload.response.recovery_receipt;
        self.is_old(upload) && !receipt.is_empty() && !self.receipts.contains_key(receipt)
    }

    pub(super) fn acknowledged_ns(&self, upload: &Upload) -> Option<u64> {
        self.receipts.get(&upload.response.recovery_receipt).copied().flatten()
    }

    pub(super) fn explains_refusal(&self, upload: &Upload) -> bool {
        !self.is_old(upload)
            && self.old_accounts.contains(&upload.account)
            && REFUSALS.contains(&upload.response.reason.as_str())
    }

    /// Whether the restore excuses a failed verification. A buyer may verify a file on the new
    /// cluster before the file's receipt is redeemed. The cluster must then say that it cannot tell
    /// whether the file is genuine.
    pub(super) fn explains_check(&self, upload: &Upload, check: &Check) -> bool {
        let response = &check.response;
        let cannot_tell = response.seal_may_be_lost
            || response.unconfirmed
            || response.status() == SerialStatus::Gap;
        self.is_old(upload) && !check.is_final && cannot_tell
    }
}
