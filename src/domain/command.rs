//! Ledger commands. A command is an action, with the caller who asks for it and the ledger that it
//! is for. Every action is idempotent by its natural id.

use super::caller::{Caller, Role};
use super::description::{Effect, Priority};
use super::drill::DrillId;
use super::event::Transfer;
use super::level::FeatureLevel;
use super::names::{
    AccountId, DocumentDigest, OrderId, PaymentName, Place, Quantity, Rupiah, SeriesCode,
    SettlementReference,
};
use super::payment::{CorrectionReason, PaymentReport, ReversalKind, ReversedAmount};
use super::policy::PolicyTerms;
use super::portal::PortalCommand;
use super::recovery::RecoveryCommand;
use super::series::{KeyCheck, SeriesTerms, StateChange};
use super::stamping::{DocumentRef, SealedFile, StampSource};
use crate::refund::approval::ManualEntry;
use crate::refund::command::{PaidOut, RefundCommand, RefundStep};
use crate::refund::policy::RefundPolicy;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The authenticated caller, whose rights the ledger checks. `None` if a node proposed the
    /// command, or if security is off.
    pub caller: Option<Caller>,
    /// The drill whose ledger the command is for, or `None` for the real ledger.
    pub drill: Option<DrillId>,
    pub action: Action,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    // Series.
    OpenSeries(SeriesTerms),
    /// Pauses, resumes or closes a series.
    SetSeriesState(StateChange),
    /// Makes a gap of the series' remaining numbers below `floor`.
    SkipSerials {
        series: SeriesCode,
        floor: u64,
    },
    /// Replaces the serial key of new series.
    RotateSerialKey {
        from: KeyCheck,
        to: KeyCheck,
    },

    // Orders.
    PlaceOrder {
        order: OrderId,
        account: AccountId,
        series: SeriesCode,
        quantity: Quantity,
    },
    CancelOrder {
        order: OrderId,
    },
    /// Voids a whole order, none of whose stamps may have been used. `paid_by` shows that the
    /// caller has seen the order paid. A void for the seller's fault is allowed at any time, and
    /// owes the whole payment back.
    VoidOrder {
        order: OrderId,
        paid_by: Option<PaymentName>,
        is_seller_fault: bool,
    },
    /// Proposed by the leader, never by a client. Expires at most `limit` orders, oldest expiry
    /// first. The log's codec restricts `limit` to between 1 and
    /// [`crate::limits::EXPIRE_ORDERS_MAX`].
    ExpireOrders {
        limit: u32,
    },
    /// Proposed by a node, never by a client. Keeps unpaid orders reserved for at least `for_ms`
    /// more: the `order` whose payment was notified, or every open order after an outage.
    HoldOrders {
        order: Option<OrderId>,
        for_ms: u64,
    },
    SetPolicy(PolicyTerms),

    // Payments.
    RecordPayment(PaymentReport),
    /// Records that money went back to the buyer at the gateway.
    ReversePayment {
        payment: PaymentName,
        reference: SettlementReference,
        kind: ReversalKind,
        amount: ReversedAmount,
    },
    /// Undoes the payment, or the settlement of its refund, that was recorded at `entry`.
    CorrectEntry {
        payment: PaymentName,
        entry: Place,
        reason: CorrectionReason,
    },
    /// Lets the corrected payment or settlement at `entry` be recorded again.
    AllowEntry {
        payment: PaymentName,
        entry: Place,
    },

    // Refunds.
    /// Records that the refund of a payment was paid out.
    SettleRefund {
        payment: PaymentName,
        amount: Rupiah,
        reference: SettlementReference,
    },
    /// A step in the payout of a refund.
    Refund(Box<RefundCommand>),
    SetRefundPolicy(RefundPolicy),

    // Documents.
    /// Puts the next unused stamp of `source` on a document.
    StampDocument {
        source: StampSource,
        document: DocumentDigest,
        reference: Option<DocumentRef>,
    },
    /// Records a file that a sealer made from a stamped document.
    RecordSeal(SealedFile),

    // Portals.
    /// A change of a portal's settings.
    Portal(Box<PortalCommand>),

    // Restores.
    /// Marks where a restored cluster leaves the history of `old_cluster`. `at_ms` is the Unix time
    /// on the machine that restored it.
    RecordRestore {
        old_cluster: [u8; 16],
        at_ms: u64,
    },
    /// A step of the recovery after a restore, or a change of the serial leases.
    Recovery(Box<RecoveryCommand>),
}

impl From<Action> for Command {
    fn from(action: Action) -> Self {
        Self::new(action)
    }
}

impl From<PaymentReport> for Command {
    fn from(report: PaymentReport) -> Self {
        Self::new(Action::RecordPayment(report))
    }
}

impl From<RefundCommand> for Command {
    fn from(command: RefundCommand) -> Self {
        Self::new(Action::Refund(Box::new(command)))
    }
}

impl From<PortalCommand> for Command {
    fn from(command: PortalCommand) -> Self {
        Self::new(Action::Portal(Box::new(command)))
    }
}

impl RefundStep {
    /// Returns the command that takes this step for `payment`.
    pub fn into_command(self, payment: PaymentName) -> Command {
        RefundCommand { payment, step: self, read_index: None }.into()
    }
}

impl Command {
    /// Returns a command for the real ledger that has no caller.
    pub const fn new(action: Action) -> Self {
        Self { caller: None, drill: None, action }
    }

    /// Names the caller of the command.
    #[must_use]
    pub fn given_by(self, caller: Caller) -> Self {
        Self { caller: Some(caller), ..self }
    }

    /// Directs the command to a drill's ledger, or leaves it for the real one.
    #[must_use]
    pub fn in_drill(self, drill: Option<DrillId>) -> Self {
        Self { drill: drill.or(self.drill), ..self }
    }

    /// Returns the action, unless the command is for a drill's ledger.
    pub fn real_action(&self) -> Option<&Action> {
        self.drill.is_none().then_some(&self.action)
    }

    /// The lowest feature level that has this command. Below it, the command never enters the log.
    #[must_use]
    pub fn level(&self) -> FeatureLevel {
        let mut level = self.action.describe().level;
        if self.caller.is_some() || self.drill.is_some() {
            level = level.max(FeatureLevel::ONE);
        }
        self.caller.as_ref().map_or(level, |caller| level.max(caller.level()))
    }

    /// Whether the command has the highest priority: money has already moved, or an operator gave
    /// the command.
    pub fn is_confirmation(&self) -> bool {
        self.action.describe().priority == Priority::Confirmation
    }
}

impl Action {
    /// Returns the transfer to a buyer that this action reports. A refund through a gateway's API
    /// is a reversal instead.
    pub fn as_settlement(&self) -> Option<Transfer<'_>> {
        let description = self.describe();
        match description.effect {
            Effect::Settlement(amount) | Effect::Payout(PaidOut::Link(_, amount)) => {
                Some(Transfer {
                    payment: description.payment?,
                    amount,
                    reference: description.reference?,
                })
            }
            _ => None,
        }
    }

    /// Whether the action places an order or reports a payment.
    pub fn is_sale(&self) -> bool {
        matches!(self, Self::PlaceOrder { .. } | Self::RecordPayment(_))
    }

    /// Returns the payment and the entry that a second clerk may have to approve if a clerk gives
    /// this action. Returns `None` if the action never needs approval.
    pub(crate) fn manual_entry(&self) -> Option<(&PaymentName, ManualEntry)> {
        let description = self.describe();
        let reference = description.reference.cloned();

        let entry = match description.effect {
            Effect::Payment(report) => {
                ManualEntry::Payment { order: report.order, amount: report.amount }
            }
            Effect::Settlement(amount) => ManualEntry::Settlement { amount, reference: reference? },
            Effect::Correction { entry } => ManualEntry::Correction { entry },
            Effect::Reversal { kind, amount } => {
                ManualEntry::Reversal { reference: reference?, kind, amount }
            }
            Effect::FailedTransfer => ManualEntry::FailedTransfer { reference: reference? },
            Effect::AbandonedAttempt { number } => ManualEntry::AbandonedAttempt { number },
            Effect::Order { .. }
            | Effect::Void
            | Effect::Stamping { .. }
            | Effect::Seal
            | Effect::Payout(_)
            | Effect::Dispute
            | Effect::RestoredSale(_)
            | Effect::RestoredStamping
            | Effect::ReappliedPayment
            | Effect::Other => return None,
        };
        Some((description.payment?, entry))
    }
}

impl Caller {
    /// Whether the caller's role allows the command. This checks only the command's own fields. If
    /// the command names an existing order, the ledger also checks that order's account.
    #[must_use]
    pub fn may_give(&self, command: &Command) -> bool {
        let Some(action) = command.real_action() else {
            return matches!(self.role, Role::Admin | Role::Drill);
        };
        let description = action.describe();
        if !description.roles.contains(&self.role) {
            return false;
        }

        match self.role {
            Role::Portal | Role::Sealer => {
                description.account.is_none_or(|account| self.sees_account(account))
            }
            Role::Gateway => {
                description.payment.is_some_and(|payment| payment.gateway.as_str() == self.name())
            }
            _ => true,
        }
    }
}
