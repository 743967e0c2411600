//! Command descriptions: the feature level, priority, roles, subject and effect of each command.
//!
//! Admission, authorisation, storage, search, leases and restores ask [`Action::describe`], so
//! they need no list of commands. It runs several times for each write, and must not allocate.

use self::Hold::{InRehearsal, Never, WithTraffic};
use self::Priority::{Confirmation, Normal};
use crate::caller::Role::{self, Admin, Clerk, Gateway, Operator, Portal, Sealer};
use crate::command::Action;
use crate::level::FeatureLevel;
use crate::names::{
    AccountId, DocumentDigest, OrderId, PaymentName, Place, Quantity, Rupiah, SeriesCode,
    SettlementReference, StampNumber,
};
use crate::payment::{PaymentReport, ReversalKind, ReversedAmount};
use crate::portal::PortalCommand;
use crate::recovery::{LostSale, RecoveryCommand};
use crate::refund::command::{PaidOut, RefundStep};
use crate::refund::payout::{AttemptNote, Channel};
use crate::stamping::{DocumentRef, StampSource};

/// The facts about a command that are known without reading the ledger.
#[derive(Debug, Clone, Copy)]
pub struct Description<'a> {
    pub(crate) level: FeatureLevel,
    pub(crate) priority: Priority,
    pub(crate) hold: Hold,
    /// The roles that may give the command. If there are none, only a node proposes it.
    pub(crate) roles: &'static [Role],

    /// The account that the command concerns. A portal may name only its own.
    pub account: Option<&'a AccountId>,
    /// The order that the command concerns. A portal may name only its own.
    pub order: Option<OrderId>,
    /// The payment that the command concerns. A gateway or a portal may name only its own.
    pub payment: Option<&'a PaymentName>,
    /// The stamp that the command names by its serial number.
    pub stamp: Option<(SeriesCode, StampNumber)>,
    /// The reference of a transfer or a dispute, by which the console's search finds the command.
    pub reference: Option<&'a SettlementReference>,
    pub effect: Effect<'a>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// The highest priority: money has already moved, or an operator gave the command.
    Confirmation,
    /// The command can wait until an overload is over.
    Normal,
}

/// The states of a restored cluster in which a command is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hold {
    Never,
    InRehearsal,
    /// While traffic is held, and also in a rehearsal.
    WithTraffic,
}

/// The effect that a command asks for, on the records that its [`Description`] names.
#[derive(Debug, Clone, Copy)]
pub enum Effect<'a> {
    /// Reserves stamps for a new `order` of the `account`.
    Order { series: SeriesCode, quantity: Quantity },
    /// Records the `payment`, which may issue the stamps of the `order`.
    Payment(&'a PaymentReport),
    /// Voids the stamps of the `order`.
    Void,
    /// Puts a stamp of the `order`, or else of the `account`, on a document.
    Stamping { document: &'a DocumentDigest, reference: Option<&'a DocumentRef> },
    /// Records a sealed file, or puts it back after a restore.
    Seal,
    /// Records a clerk's report that the transfer `reference` refunded the `payment`.
    Settlement(Rupiah),
    /// Records that an attempt refunded the `payment` with the transfer `reference`.
    Payout(PaidOut),
    /// Records that money of the `payment` went back at the gateway, under the `reference`.
    Reversal { kind: ReversalKind, amount: ReversedAmount },
    /// Holds the refund of the `payment` during the dispute `reference`.
    Dispute,
    /// Undoes the transfer `reference` of the `payment`.
    FailedTransfer,
    /// Gives up an attempt to refund the `payment`.
    AbandonedAttempt { number: u32 },
    /// Undoes an entry of the `payment`.
    Correction { entry: Place },
    /// Puts back a sale that a restore lost.
    RestoredSale(&'a LostSale),
    /// Puts back a stamping that a restore lost.
    RestoredStamping,
    /// Records the `payment` again during a recovery.
    ReappliedPayment,
    /// Neither issues nor uses a stamp, and moves no money.
    Other,
}

impl Action {
    #[must_use]
    pub const fn describe(&self) -> Description<'_> {
        match self {
            Self::PlaceOrder { order, account, series, quantity } => Description {
                account: Some(account),
                order: Some(*order),
                effect: Effect::Order { series: *series, quantity: *quantity },
                ..rules(FeatureLevel::BASE, Normal, WithTraffic, &[Admin, Portal])
            },
            Self::CancelOrder { order } => Description {
                order: Some(*order),
                ..rules(FeatureLevel::BASE, Normal, WithTraffic, &[Admin, Clerk, Portal])
            },
            Self::VoidOrder { order, paid_by, is_seller_fault } => {
                let level = match (paid_by, is_seller_fault) {
                    (Some(_), _) => FeatureLevel::SIX,
                    (None, true) => FeatureLevel::ONE,
                    (None, false) => FeatureLevel::BASE,
                };
                let roles: &[Role] =
                    if *is_seller_fault { &[Admin, Clerk] } else { &[Admin, Clerk, Portal] };
                let rules = rules(level, Normal, WithTraffic, roles);
                Description { order: Some(*order), effect: Effect::Void, ..rules }
            }

            Self::RecordPayment(report) => Description {
                order: Some(report.order),
                payment: Some(&report.name),
                effect: Effect::Payment(report),
                ..rules(report.details.level(), Confirmation, WithTraffic, &[Admin, Clerk, Gateway])
            },
            Self::ReversePayment { payment, reference, kind, amount } => Description {
                payment: Some(payment),
                reference: Some(reference),
                effect: Effect::Reversal { kind: *kind, amount: *amount },
                ..rules(FeatureLevel::ONE, Confirmation, WithTraffic, &[Admin, Clerk, Gateway])
            },
            Self::SettleRefund { payment, amount, reference } => Description {
                payment: Some(payment),
                reference: Some(reference),
                effect: Effect::Settlement(*amount),
                ..rules(FeatureLevel::BASE, Confirmation, InRehearsal, &[Admin, Clerk])
            },
            Self::CorrectEntry { payment, entry, .. } => Description {
                payment: Some(payment),
                effect: Effect::Correction { entry: *entry },
                ..rules(FeatureLevel::ONE, Confirmation, Never, &[Admin, Clerk])
            },
            Self::AllowEntry { payment, .. } => Description {
                payment: Some(payment),
                ..rules(FeatureLevel::FIVE, Confirmation, Never, &[Admin, Clerk])
            },
            Self::Refund(command) => {
                let step = describe_refund_step(&command.step);
                let level =
                    if command.read_index.is_some() { FeatureLevel::FIVE } else { step.level };
                Description { level, payment: Some(&command.payment), ..step }
            }
            Self::SetRefundPolicy(_) => rules(FeatureLevel::TWO, Confirmation, Never, &[Admin]),

            Self::StampDocument { source, document, reference } => Description {
                effect: Effect::Stamping { document, reference: reference.as_ref() },
                ..describe_stamping(source, reference.is_some())
            },
            Self::RecordSeal(seal) => Description {
                stamp: Some((seal.series, seal.number)),
                effect: Effect::Seal,
                ..rules(FeatureLevel::TWO, Normal, WithTraffic, &[Admin, Sealer])
            },

            Self::OpenSeries(terms) => {
                let level = match (terms.origin(), terms.floor()) {
                    (Some(_), _) => FeatureLevel::SIX,
                    (None, Some(_)) => FeatureLevel::ONE,
                    (None, None) => FeatureLevel::BASE,
                };
                rules(level, Confirmation, Never, &[Admin, Operator])
            }
            Self::SetSeriesState(_) => {
                rules(FeatureLevel::SIX, Confirmation, Never, &[Admin, Operator])
            }
            Self::SetPolicy(_) | Self::ExpireOrders { .. } => {
                rules(FeatureLevel::BASE, Confirmation, Never, &[Admin])
            }
            Self::HoldOrders { .. } => rules(FeatureLevel::SIX, Confirmation, Never, &[]),
            Self::RecordRestore { .. }
            | Self::SkipSerials { .. }
            | Self::RotateSerialKey { .. } => {
                rules(FeatureLevel::ONE, Confirmation, Never, &[Admin])
            }
            Self::Recovery(command) => describe_recovery(command),
            Self::Portal(command) => describe_portal(command),
        }
    }
}

const fn describe_stamping(source: &StampSource, has_reference: bool) -> Description<'_> {
    match source {
        StampSource::Order(order) => {
            let level = if has_reference { FeatureLevel::TWO } else { FeatureLevel::BASE };
            Description {
                order: Some(*order),
                ..rules(level, Normal, WithTraffic, &[Admin, Portal])
            }
        }
        StampSource::Account(account) if has_reference => Description {
            account: Some(account),
            ..rules(FeatureLevel::TWO, Normal, WithTraffic, &[Admin, Portal, Sealer])
        },
        StampSource::Account(account) => Description {
            account: Some(account),
            ..rules(FeatureLevel::ONE, Normal, WithTraffic, &[Admin, Portal])
        },
    }
}

const fn describe_refund_step(step: &RefundStep) -> Description<'_> {
    let by_clerk = rules(FeatureLevel::TWO, Confirmation, InRehearsal, &[Admin, Clerk]);
    let by_portal = rules(FeatureLevel::TWO, Confirmation, InRehearsal, &[Admin, Portal]);
    let by_gateway = rules(FeatureLevel::TWO, Confirmation, WithTraffic, &[Admin, Clerk, Gateway]);
    // No caller may record the progress of an attempt: a node reads it from the gateway's books.
    let by_node = rules(FeatureLevel::TWO, Confirmation, InRehearsal, &[]);

    match step {
        RefundStep::Approve(_)
        | RefundStep::Claim { .. }
        | RefundStep::Unclaim { .. }
        | RefundStep::Retry => by_clerk,
        RefundStep::Abandon { number } => {
            Description { effect: Effect::AbandonedAttempt { number: *number }, ..by_clerk }
        }
        RefundStep::OpenDispute { reference } => {
            Description { reference: Some(reference), effect: Effect::Dispute, ..by_gateway }
        }
        RefundStep::FailTransfer { reference } => {
            Description { reference: Some(reference), effect: Effect::FailedTransfer, ..by_gateway }
        }
        RefundStep::Defer { obstacle, .. } => {
            Description { level: obstacle.level(), priority: Normal, ..by_node }
        }
        RefundStep::Start { channel: Channel::Link(_), .. } => {
            Description { priority: Normal, ..by_portal }
        }
        RefundStep::Start { .. } => Description { priority: Normal, ..by_node },
        RefundStep::Resend { .. } => by_portal,
        RefundStep::Accept { reference, .. } => {
            Description { reference: Some(reference), ..by_node }
        }
        RefundStep::Fail { obstacle, reference, .. } => {
            Description { level: obstacle.level(), reference: reference.as_ref(), ..by_node }
        }
        RefundStep::RecordPayout { paid, reference, .. } => {
            Description { reference: Some(reference), effect: Effect::Payout(*paid), ..by_node }
        }
        RefundStep::Note { note: AttemptNote::Obstacle(Some(obstacle)), .. } => {
            Description { level: obstacle.level().at_least(FeatureLevel::THREE), ..by_node }
        }
        RefundStep::Note { .. } => Description { level: FeatureLevel::THREE, ..by_node },
    }
}

const fn describe_recovery(command: &RecoveryCommand) -> Description<'_> {
    let by_receipt = rules(FeatureLevel::TWO, Normal, InRehearsal, &[Admin, Clerk, Portal]);

    match command {
        RecoveryCommand::Begin(_) => rules(FeatureLevel::TWO, Confirmation, Never, &[Admin]),
        RecoveryCommand::Resume | RecoveryCommand::SetLeases(_) => {
            rules(FeatureLevel::TWO, Confirmation, Never, &[Admin, Operator])
        }
        RecoveryCommand::Finish => rules(FeatureLevel::TWO, Confirmation, Never, &[Admin, Clerk]),
        RecoveryCommand::RestoreSale(sale) => Description {
            account: sale.account.as_ref(),
            order: Some(sale.order),
            effect: Effect::RestoredSale(sale),
            ..by_receipt
        },
        RecoveryCommand::RestoreStamping(stamping) => Description {
            order: Some(stamping.order),
            stamp: Some((stamping.series, stamping.number)),
            effect: Effect::RestoredStamping,
            ..by_receipt
        },
        RecoveryCommand::RestoreSeal(seal) => Description {
            stamp: Some((seal.series, seal.number)),
            effect: Effect::Seal,
            ..by_receipt
        },
        RecoveryCommand::ReapplyPayment { payment } => Description {
            payment: Some(payment),
            effect: Effect::ReappliedPayment,
            ..rules(FeatureLevel::TWO, Confirmation, WithTraffic, &[Admin])
        },
        RecoveryCommand::RecordLostPayout { payment, amount, reference } => Description {
            payment: Some(payment),
            reference: Some(reference),
            effect: Effect::Settlement(*amount),
            ..rules(FeatureLevel::TWO, Confirmation, InRehearsal, &[Admin, Clerk])
        },
    }
}

const fn describe_portal(command: &PortalCommand) -> Description<'_> {
    let roles: &[Role] = match command {
        PortalCommand::SetQuota { .. } => &[Admin, Operator],
        PortalCommand::ChangeEndpoint { .. } => &[Admin],
        PortalCommand::RecordDeliveries { .. } => &[],
    };
    rules(command.level(), Confirmation, Never, roles)
}

/// Starts a description from the facts that every command must declare.
const fn rules(
    level: FeatureLevel,
    priority: Priority,
    hold: Hold,
    roles: &'static [Role],
) -> Description<'static> {
    Description {
        level,
        priority,
        hold,
        roles,
        account: None,
        order: None,
        payment: None,
        stamp: None,
        reference: None,
        effect: Effect::Other,
    }
}
