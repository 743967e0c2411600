//! Ledger commands, with the feature level, the priority and the roles of each. Every command is
//! idempotent by its natural id.

use super::caller::{Caller, Role};
use super::drill::DrillId;
use super::level::FeatureLevel;
use super::names::{
    AccountId, DocumentDigest, OrderId, PaymentName, Place, Quantity, Rupiah, SeriesCode,
    SettlementReference,
};
use super::payment::{CorrectionReason, PaymentDetails, ReversalKind, ReversedAmount};
use super::policy::PolicyTerms;
use super::portal::PortalCommand;
use super::recovery::RecoveryCommand;
use super::series::{KeyCheck, SeriesTerms};
use super::stamping::{DocumentCommand, DocumentRef, SealedFile, StampSource};
use crate::refund::approval::ManualEntry;
use crate::refund::command::{PaidOut, RefundCommand, RefundStep};
use crate::refund::payout::Channel;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    OpenSeries(SeriesTerms),
    PlaceOrder {
        order: OrderId,
        account: AccountId,
        series: SeriesCode,
        quantity: Quantity,
    },
    RecordPayment {
        payment: PaymentName,
        order: OrderId,
        amount: Rupiah,
    },
    CancelOrder {
        order: OrderId,
    },
    /// Voids a whole order, none of whose stamps may have been used.
    VoidOrder {
        order: OrderId,
    },
    /// Puts the order's next unused stamp on a document.
    StampDocument {
        order: OrderId,
        document: DocumentDigest,
    },
    /// Records that the refund of a payment was paid out.
    SettleRefund {
        payment: PaymentName,
        amount: Rupiah,
        reference: SettlementReference,
    },
    SetPolicy(PolicyTerms),
    /// Proposed by the leader, never by a client. Expires at most `limit` orders, oldest expiry
    /// first. The log's codec restricts `limit` to between 1 and
    /// [`crate::limits::EXPIRE_ORDERS_MAX`].
    ExpireOrders {
        limit: u32,
    },
    /// Marks where a restored cluster leaves the history of `old_cluster`. `at_ms` is the Unix time
    /// on the machine that restored it.
    RecordRestore {
        old_cluster: [u8; 16],
        at_ms: u64,
    },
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
    /// A command together with its authenticated caller, whose rights the ledger checks.
    Attributed(Box<(Caller, Self)>),
    /// `RecordPayment` with details that are not empty. Build it with [`Self::record_payment`].
    RecordDetailedPayment {
        payment: PaymentName,
        order: OrderId,
        amount: Rupiah,
        details: Box<PaymentDetails>,
    },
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
    /// Voids an order at any time after its issue, and owes the whole payment back.
    VoidForSellerFault {
        order: OrderId,
    },
    /// Puts the account's oldest unused stamp on a document.
    StampFromAccount {
        account: AccountId,
        document: DocumentDigest,
    },
    /// A command for a drill's ledger. Build it with [`Self::in_drill`].
    Drill(Box<(DrillId, Self)>),
    /// A step of the recovery after a restore, or a change of the serial leases.
    Recovery(Box<RecoveryCommand>),
    /// A step in the payout of a refund, or a change of the refund policy.
    Refund(Box<RefundCommand>),
    /// A stamping under the caller's reference, or the record of a sealed file.
    Document(Box<DocumentCommand>),
    /// A change of a portal's settings.
    Portal(Box<PortalCommand>),
}

impl From<PortalCommand> for Command {
    fn from(command: PortalCommand) -> Self {
        Self::Portal(Box::new(command))
    }
}

impl From<DocumentCommand> for Command {
    fn from(command: DocumentCommand) -> Self {
        Self::Document(Box::new(command))
    }
}

impl From<RefundCommand> for Command {
    fn from(command: RefundCommand) -> Self {
        Self::Refund(Box::new(command))
    }
}

impl RefundStep {
    /// Returns the command that takes this step for `payment`.
    pub fn into_command(self, payment: PaymentName) -> Command {
        RefundCommand::Of(payment, self).into()
    }
}

impl Command {
    /// Returns the command that records a payment. Without details it needs no feature level.
    #[must_use]
    pub fn record_payment(
        payment: PaymentName,
        order: OrderId,
        amount: Rupiah,
        details: PaymentDetails,
    ) -> Self {
        if details == PaymentDetails::default() {
            return Self::RecordPayment { payment, order, amount };
        }
        Self::RecordDetailedPayment { payment, order, amount, details: Box::new(details) }
    }

    /// Returns the command that stamps a document. Without a reference it returns `StampDocument`
    /// or `StampFromAccount`, which lower feature levels also accept.
    pub fn stamp(
        source: StampSource,
        document: DocumentDigest,
        reference: Option<DocumentRef>,
    ) -> Self {
        match (source, reference) {
            (source, Some(reference)) => {
                DocumentCommand::Stamp { source, document, reference }.into()
            }
            (StampSource::Order(order), None) => Self::StampDocument { order, document },
            (StampSource::Account(account), None) => Self::StampFromAccount { account, document },
        }
    }

    /// The inverse of [`Self::stamp`].
    pub fn as_stamp(&self) -> Option<(StampSource, DocumentDigest, Option<DocumentRef>)> {
        match self {
            Self::StampDocument { order, document } => {
                Some((StampSource::Order(*order), *document, None))
            }
            Self::StampFromAccount { account, document } => {
                Some((StampSource::Account(account.clone()), *document, None))
            }
            Self::Document(command) => match &**command {
                DocumentCommand::Stamp { source, document, reference } => {
                    Some((source.clone(), *document, Some(*reference)))
                }
                DocumentCommand::RecordSeal(_) => None,
            },
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::RecordPayment { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::SettleRefund { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. }
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::Attributed(_)
            | Self::RecordDetailedPayment { .. }
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::VoidForSellerFault { .. }
            | Self::Drill(_)
            | Self::Recovery(_)
            | Self::Refund(_)
            | Self::Portal(_) => None,
        }
    }

    /// Returns the name, order, amount and details of the payment that this command reports.
    pub fn as_payment(&self) -> Option<(&PaymentName, OrderId, Rupiah, Option<&PaymentDetails>)> {
        match self {
            Self::RecordPayment { payment, order, amount } => {
                Some((payment, *order, *amount, None))
            }
            Self::RecordDetailedPayment { payment, order, amount, details } => {
                Some((payment, *order, *amount, Some(details)))
            }
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::StampDocument { .. }
            | Self::SettleRefund { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. }
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::Attributed(_)
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::VoidForSellerFault { .. }
            | Self::StampFromAccount { .. }
            | Self::Drill(_)
            | Self::Recovery(_)
            | Self::Refund(_)
            | Self::Document(_)
            | Self::Portal(_) => None,
        }
    }

    /// Returns the order that this command asks to void.
    pub const fn as_void(&self) -> Option<OrderId> {
        match self {
            Self::VoidOrder { order } | Self::VoidForSellerFault { order } => Some(*order),
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::RecordPayment { .. }
            | Self::CancelOrder { .. }
            | Self::StampDocument { .. }
            | Self::SettleRefund { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. }
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::Attributed(_)
            | Self::RecordDetailedPayment { .. }
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::StampFromAccount { .. }
            | Self::Drill(_)
            | Self::Recovery(_)
            | Self::Refund(_)
            | Self::Document(_)
            | Self::Portal(_) => None,
        }
    }

    /// Returns the payment, amount and reference of the transfer to a buyer that this command
    /// reports. A refund through a gateway's API is a reversal instead.
    pub fn as_settlement(&self) -> Option<(&PaymentName, Rupiah, &SettlementReference)> {
        match self {
            Self::SettleRefund { payment, amount, reference } => {
                Some((payment, *amount, reference))
            }
            Self::Refund(command) => match &**command {
                RefundCommand::Of(payment, step) => match step {
                    RefundStep::RecordPayout { paid, reference, .. } => match paid {
                        PaidOut::Link(_, amount) => Some((payment, *amount, reference)),
                        PaidOut::Refund(_) => None,
                    },
                    RefundStep::Approve(_)
                    | RefundStep::Claim { .. }
                    | RefundStep::Unclaim { .. }
                    | RefundStep::Retry
                    | RefundStep::Abandon { .. }
                    | RefundStep::OpenDispute { .. }
                    | RefundStep::FailTransfer { .. }
                    | RefundStep::Defer { .. }
                    | RefundStep::Start { .. }
                    | RefundStep::Resend { .. }
                    | RefundStep::Accept { .. }
                    | RefundStep::Note { .. }
                    | RefundStep::Fail { .. } => None,
                },
                RefundCommand::SetPolicy(_) => None,
            },
            Self::Recovery(command) => match &**command {
                RecoveryCommand::RecordLostPayout { payment, amount, reference } => {
                    Some((payment, *amount, reference))
                }
                RecoveryCommand::Begin(_)
                | RecoveryCommand::Resume
                | RecoveryCommand::Finish
                | RecoveryCommand::RestoreSale(_)
                | RecoveryCommand::RestoreStamping(_)
                | RecoveryCommand::RestoreSeal(_)
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::SetLeases(_) => None,
            },
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::RecordPayment { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::StampDocument { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. }
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::Attributed(_)
            | Self::RecordDetailedPayment { .. }
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::VoidForSellerFault { .. }
            | Self::StampFromAccount { .. }
            | Self::Drill(_)
            | Self::Document(_)
            | Self::Portal(_) => None,
        }
    }

    /// Returns the sealed file that this command records, or puts back after a restore.
    pub fn as_seal(&self) -> Option<&SealedFile> {
        match self {
            Self::Document(command) => match &**command {
                DocumentCommand::RecordSeal(seal) => Some(seal),
                DocumentCommand::Stamp { .. } => None,
            },
            Self::Recovery(command) => match &**command {
                RecoveryCommand::RestoreSeal(seal) => Some(seal),
                RecoveryCommand::Begin(_)
                | RecoveryCommand::Resume
                | RecoveryCommand::Finish
                | RecoveryCommand::RestoreSale(_)
                | RecoveryCommand::RestoreStamping(_)
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::RecordLostPayout { .. }
                | RecoveryCommand::SetLeases(_) => None,
            },
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::RecordPayment { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::StampDocument { .. }
            | Self::SettleRefund { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. }
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::Attributed(_)
            | Self::RecordDetailedPayment { .. }
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::VoidForSellerFault { .. }
            | Self::StampFromAccount { .. }
            | Self::Drill(_)
            | Self::Refund(_)
            | Self::Portal(_) => None,
        }
    }

    /// Directs the command to a drill's ledger, or leaves it for the real one.
    #[must_use]
    pub fn in_drill(self, drill: Option<DrillId>) -> Self {
        let Some(drill) = drill else { return self };
        if let Self::Attributed(attributed) = self {
            return attributed.1.in_drill(Some(drill)).given_by(attributed.0);
        }
        Self::Drill(Box::new((drill, self)))
    }

    /// Returns the drill whose ledger the command is for, if any, and the command without its
    /// `Drill` and `Attributed` wrappers.
    #[must_use]
    pub fn in_ledger(&self) -> (Option<DrillId>, &Self) {
        let action = self.action();
        if let Self::Drill(drill) = action { (Some(drill.0), &drill.1) } else { (None, action) }
    }

    /// Names the caller of the command.
    #[must_use]
    pub fn given_by(self, caller: Caller) -> Self {
        Self::Attributed(Box::new((caller, self)))
    }

    #[must_use]
    pub fn caller(&self) -> Option<&Caller> {
        if let Self::Attributed(attributed) = self { Some(&attributed.0) } else { None }
    }

    /// The command without its caller.
    #[must_use]
    pub fn action(&self) -> &Self {
        if let Self::Attributed(attributed) = self { &attributed.1 } else { self }
    }

    /// The lowest feature level that has this command. Below it, the command never enters the log.
    #[must_use]
    pub const fn level(&self) -> FeatureLevel {
        // No wildcard, so that a new command has to declare its level.
        match self {
            Self::Refund(command) => command.level(),
            Self::Portal(command) => command.level(),
            Self::Recovery(_) | Self::Document(_) => FeatureLevel::TWO,
            Self::Attributed(attributed) => {
                attributed.0.level().at_least(attributed.1.level()).at_least(FeatureLevel::ONE)
            }
            Self::Drill(drill) => drill.1.level().at_least(FeatureLevel::ONE),
            Self::RecordDetailedPayment { details, .. } if details.method.is_some() => {
                FeatureLevel::TWO
            }
            Self::OpenSeries(terms) if terms.floor().is_some() => FeatureLevel::ONE,
            Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::RecordDetailedPayment { .. }
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::VoidForSellerFault { .. }
            | Self::StampFromAccount { .. } => FeatureLevel::ONE,
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::RecordPayment { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::StampDocument { .. }
            | Self::SettleRefund { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. } => FeatureLevel::BASE,
        }
    }

    /// Returns the payment and the entry that a second clerk may have to approve if a clerk gives
    /// this command. Returns `None` if the command never needs approval.
    pub(crate) fn manual_entry(&self) -> Option<(&PaymentName, ManualEntry)> {
        let settlement = |amount: &Rupiah, reference: &SettlementReference| {
            ManualEntry::Settlement { amount: *amount, reference: reference.clone() }
        };
        Some(match self {
            Self::RecordPayment { payment, order, amount }
            | Self::RecordDetailedPayment { payment, order, amount, .. } => {
                (payment, ManualEntry::Payment { order: *order, amount: *amount })
            }
            Self::SettleRefund { payment, amount, reference } => {
                (payment, settlement(amount, reference))
            }
            Self::CorrectEntry { payment, entry, .. } => {
                (payment, ManualEntry::Correction { entry: *entry })
            }
            Self::ReversePayment { payment, reference, kind, amount } => (
                payment,
                ManualEntry::Reversal {
                    reference: reference.clone(),
                    kind: *kind,
                    amount: *amount,
                },
            ),
            Self::Recovery(command) => match &**command {
                RecoveryCommand::RecordLostPayout { payment, amount, reference } => {
                    (payment, settlement(amount, reference))
                }
                RecoveryCommand::Begin(_)
                | RecoveryCommand::Resume
                | RecoveryCommand::Finish
                | RecoveryCommand::RestoreSale(_)
                | RecoveryCommand::RestoreStamping(_)
                | RecoveryCommand::RestoreSeal(_)
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::SetLeases(_) => return None,
            },
            Self::Refund(command) => match &**command {
                RefundCommand::Of(payment, step) => match step {
                    RefundStep::FailTransfer { reference } => {
                        (payment, ManualEntry::FailedTransfer { reference: reference.clone() })
                    }
                    RefundStep::Abandon { number } => {
                        (payment, ManualEntry::AbandonedAttempt { number: *number })
                    }
                    RefundStep::Approve(_)
                    | RefundStep::Claim { .. }
                    | RefundStep::Unclaim { .. }
                    | RefundStep::Retry
                    | RefundStep::OpenDispute { .. }
                    | RefundStep::Defer { .. }
                    | RefundStep::Start { .. }
                    | RefundStep::Resend { .. }
                    | RefundStep::Accept { .. }
                    | RefundStep::Note { .. }
                    | RefundStep::Fail { .. }
                    | RefundStep::RecordPayout { .. } => return None,
                },
                RefundCommand::SetPolicy(_) => return None,
            },
            Self::OpenSeries(_)
            | Self::PlaceOrder { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::StampDocument { .. }
            | Self::SetPolicy(_)
            | Self::ExpireOrders { .. }
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. }
            | Self::Attributed(_)
            | Self::VoidForSellerFault { .. }
            | Self::StampFromAccount { .. }
            | Self::Drill(_)
            | Self::Document(_)
            | Self::Portal(_) => return None,
        })
    }

    /// Whether the command has the highest priority: money has already moved, or an operator gave
    /// the command.
    pub fn is_confirmation(&self) -> bool {
        match self {
            Self::Attributed(attributed) => attributed.1.is_confirmation(),
            Self::Drill(drill) => drill.1.is_confirmation(),
            Self::Recovery(command) => match **command {
                RecoveryCommand::RestoreSale(_)
                | RecoveryCommand::RestoreStamping(_)
                | RecoveryCommand::RestoreSeal(_) => false,
                RecoveryCommand::Begin(_)
                | RecoveryCommand::Resume
                | RecoveryCommand::Finish
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::RecordLostPayout { .. }
                | RecoveryCommand::SetLeases(_) => true,
            },
            // A new attempt can wait until the overload is over.
            Self::Refund(command) => match &**command {
                RefundCommand::Of(_, step) => match step {
                    RefundStep::Start { .. } | RefundStep::Defer { .. } => false,
                    RefundStep::Approve(_)
                    | RefundStep::Claim { .. }
                    | RefundStep::Unclaim { .. }
                    | RefundStep::Retry
                    | RefundStep::Abandon { .. }
                    | RefundStep::OpenDispute { .. }
                    | RefundStep::FailTransfer { .. }
                    | RefundStep::Resend { .. }
                    | RefundStep::Accept { .. }
                    | RefundStep::Note { .. }
                    | RefundStep::Fail { .. }
                    | RefundStep::RecordPayout { .. } => true,
                },
                RefundCommand::SetPolicy(_) => true,
            },
            Self::RecordPayment { .. }
            | Self::RecordDetailedPayment { .. }
            | Self::ReversePayment { .. }
            | Self::CorrectEntry { .. }
            | Self::SettleRefund { .. }
            | Self::OpenSeries(_)
            | Self::SetPolicy(_)
            | Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::Portal(_)
            | Self::RotateSerialKey { .. }
            | Self::ExpireOrders { .. } => true,
            Self::PlaceOrder { .. }
            | Self::CancelOrder { .. }
            | Self::VoidOrder { .. }
            | Self::VoidForSellerFault { .. }
            | Self::StampDocument { .. }
            | Self::StampFromAccount { .. }
            | Self::Document(_) => false,
        }
    }
}

impl Caller {
    /// Whether the caller's role allows the command. This checks only the command's own fields. If
    /// the command names an existing order, the ledger also checks that order's account.
    #[must_use]
    pub fn may_give(&self, command: &Command) -> bool {
        let role = self.role;
        let is_admin = role == Role::Admin;
        match command {
            Command::Attributed(_) => false,
            Command::PlaceOrder { account, .. } | Command::StampFromAccount { account, .. } => {
                is_admin || (role == Role::Portal && self.sees_account(account))
            }
            Command::RecordPayment { payment, .. }
            | Command::RecordDetailedPayment { payment, .. }
            | Command::ReversePayment { payment, .. } => {
                let is_its_gateway =
                    role == Role::Gateway && payment.gateway.as_str() == self.name();
                is_admin || role == Role::Clerk || is_its_gateway
            }
            Command::CancelOrder { .. } | Command::VoidOrder { .. } => {
                is_admin || matches!(role, Role::Portal | Role::Clerk)
            }
            Command::StampDocument { .. } => is_admin || role == Role::Portal,
            Command::SettleRefund { .. }
            | Command::CorrectEntry { .. }
            | Command::VoidForSellerFault { .. } => is_admin || role == Role::Clerk,
            Command::OpenSeries(_) => is_admin || role == Role::Operator,
            Command::Drill(_) => is_admin || role == Role::Drill,
            Command::Refund(command) => self.may_take(command),
            Command::Portal(command) => match **command {
                PortalCommand::SetQuota { .. } => is_admin || role == Role::Operator,
                PortalCommand::ChangeEndpoint { .. } => is_admin,
                PortalCommand::RecordDeliveries { .. } => false,
            },
            Command::Document(_) | Command::Recovery(_) if is_admin => true,
            Command::Document(command) => match &**command {
                DocumentCommand::Stamp { source: StampSource::Account(account), .. } => {
                    matches!(role, Role::Portal | Role::Sealer) && self.sees_account(account)
                }
                DocumentCommand::Stamp { source: StampSource::Order(_), .. } => {
                    role == Role::Portal
                }
                DocumentCommand::RecordSeal(_) => role == Role::Sealer,
            },
            Command::Recovery(command) => match &**command {
                RecoveryCommand::RestoreSale(sale) if role == Role::Portal => {
                    sale.account.as_ref().is_none_or(|account| self.sees_account(account))
                }
                RecoveryCommand::RestoreSale(_)
                | RecoveryCommand::RestoreStamping(_)
                | RecoveryCommand::RestoreSeal(_) => matches!(role, Role::Portal | Role::Clerk),
                RecoveryCommand::Finish | RecoveryCommand::RecordLostPayout { .. } => {
                    role == Role::Clerk
                }
                RecoveryCommand::Resume | RecoveryCommand::SetLeases(_) => role == Role::Operator,
                RecoveryCommand::Begin(_) | RecoveryCommand::ReapplyPayment { .. } => false,
            },
            Command::SetPolicy(_)
            | Command::ExpireOrders { .. }
            | Command::RecordRestore { .. }
            | Command::SkipSerials { .. }
            | Command::RotateSerialKey { .. } => is_admin,
        }
    }

    /// Whether the role allows this refund command. No caller may record the progress of an
    /// attempt: a node reads it from the gateway's books, and proposes it without a caller.
    fn may_take(&self, command: &RefundCommand) -> bool {
        let (payment, step) = match command {
            RefundCommand::Of(payment, step) => (payment, step),
            RefundCommand::SetPolicy(_) => return self.role == Role::Admin,
        };
        let is_clerk = matches!(self.role, Role::Clerk | Role::Admin);
        match step {
            RefundStep::Approve(_)
            | RefundStep::Claim { .. }
            | RefundStep::Unclaim { .. }
            | RefundStep::Retry
            | RefundStep::Abandon { .. } => is_clerk,
            RefundStep::OpenDispute { .. } | RefundStep::FailTransfer { .. } => {
                is_clerk || (self.role == Role::Gateway && payment.gateway.as_str() == self.name())
            }
            RefundStep::Start { channel: Channel::Link(_), .. } | RefundStep::Resend { .. } => {
                matches!(self.role, Role::Portal | Role::Admin)
            }
            RefundStep::Start { .. }
            | RefundStep::Defer { .. }
            | RefundStep::Accept { .. }
            | RefundStep::Note { .. }
            | RefundStep::Fail { .. }
            | RefundStep::RecordPayout { .. } => false,
        }
    }
}
