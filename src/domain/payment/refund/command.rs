//! Commands that pay refunds and undo transfers, with their claims and approvals.

use super::approval::ManualEntry;
use super::failure::FailedTransferOf;
use super::obstacle::Obstacle;
use super::payout::{AttemptNote, Channel};
use crate::names::{PaymentName, Rupiah, SettlementReference};
use crate::payment::ReversedAmount;

/// A step for one payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundCommand {
    /// Any of the payment's ids. An approval must use the same id as the entry that it approves.
    pub payment: PaymentName,
    pub step: RefundStep,
    /// For a clerk's claim, retry or approval, the log index up to which the clerk had read the
    /// ledger. The step is refused if another has come since, so a late repeat has no effect.
    pub read_index: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundStep {
    /// Consents to another clerk's entry.
    Approve(ManualEntry),
    /// Reserves the refund for a clerk, who then pays it by hand and settles it.
    Claim { batch: SettlementReference },
    /// Ends a claim without a payout.
    Unclaim { batch: SettlementReference },
    /// Ends the refund's doubts, and hands it back to the leader, which checks it again.
    Retry,
    /// States that the gateway will not pay the open attempt.
    Abandon { number: u32 },
    /// Holds the payment's refund until a reversal or a failed transfer has this reference.
    OpenDispute { reference: SettlementReference },
    /// Records that the transfer with this reference did not reach the buyer, or came back.
    FailTransfer { reference: SettlementReference },
    /// Records why the leader does not pay the refund. `attempts` is the number of the latest
    /// attempt that the leader saw.
    Defer { attempts: u32, obstacle: Obstacle },
    /// Opens an attempt. Unless the reply is a replay, the proposer may send its request once.
    Start { number: u32, channel: Channel, amount: Rupiah },
    /// Allows one more request for an attempt that has had `sends` requests. A repeat of this
    /// command is refused, so each success allows exactly one request.
    Resend { number: u32, sends: u32 },
    /// Records that the gateway is paying this attempt. If only a lost history started the attempt,
    /// this step opens it, whatever the policy says.
    Accept { number: u32, channel: Channel, amount: Rupiah, reference: SettlementReference },
    /// Ends an attempt that had `sends` requests and moved no money. `reference` is the gateway's
    /// id of its failed transfer, if it had one.
    Fail { number: u32, sends: u32, obstacle: Obstacle, reference: Option<SettlementReference> },
    /// Records what the gateway has paid, and ends the attempt with this number if it is open.
    RecordPayout { number: u32, paid: PaidOut, reference: SettlementReference },
    /// Records a fact about the open attempt, and leaves it open.
    Note { number: u32, note: AttemptNote },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PaidOut {
    /// A refund at the payment's gateway. The amount is stated as the gateway's notification states
    /// it. This step and the notification thus record the same reversal, and whichever comes second
    /// is a replay.
    Refund(ReversedAmount),
    /// The payout link with this number paid this amount. It is recorded as a settlement.
    Link(u32, Rupiah),
}

impl PaidOut {
    /// The link's number, or 0 for a refund, and the amount.
    #[must_use]
    pub const fn link_and_amount(self) -> (u32, ReversedAmount) {
        match self {
            Self::Refund(amount) => (0, amount),
            Self::Link(link, amount) => (link, ReversedAmount::Part(amount)),
        }
    }
}

/// The outcome of a refund step, `SetRefundPolicy` or `AllowEntry`. A `RecordPayout` has the
/// outcome of a reversal or a settlement instead, unless it only ends its attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundOutcome {
    /// The command took effect, and there is nothing more to report.
    Done,
    TransferFailed(FailedTransferOf),
}
