//! Events: what a command did, as one typed fact.
//!
//! An [`Outcome`] has only what the caller does not know yet, so it cannot be read without its
//! [`Action`]. This module joins the two. The books, the indexes, the feeds of events, the console
//! and a restore's comparison each read the result, and only format it.
//!
//! Events are never stored. They borrow from the command and its reply, because every sale derives
//! some while it is applied.

use crate::command::{Action, Command};
use crate::decision::{Outcome, Reply};
use crate::drill::DrillId;
use crate::names::{
    AccountId, DocumentDigest, LedgerTime, OrderId, PaymentName, Place, Quantity, Rupiah,
    SeriesCode, SettlementReference, StampNumber,
};
use crate::payment::{Correction, PaymentOutcome, PaymentReport, ReversedPayment};
use crate::policy::PolicyTerms;
use crate::recovery::{
    LeaseChange, LostSale, LostStamping, RecoveryCommand, RecoveryOutcome, RecoveryTerms,
    SaleEffects,
};
use crate::refund::command::{RefundCommand, RefundOutcome};
use crate::refund::failure::FailedTransferOf;
use crate::refund::policy::RefundPolicy;
use crate::series::{KeyCheck, SerialGap, SeriesTerms, StateChange};
use crate::stamping::{DocumentRef, SealedFile, StampSource};

#[derive(Debug, Clone, Copy)]
pub enum Event<'a> {
    // Series.
    SeriesOpened(&'a SeriesTerms),
    SeriesStateSet(StateChange),
    SerialsSkipped {
        series: SeriesCode,
        gap: SerialGap,
    },
    SerialKeyRotated {
        from: KeyCheck,
        to: KeyCheck,
    },

    // Orders.
    OrderPlaced {
        order: OrderId,
        account: &'a AccountId,
        series: SeriesCode,
        quantity: Quantity,
        amount: Rupiah,
        expires_at: LedgerTime,
    },
    OrderCancelled(OrderId),
    /// `refund` is the amount that fell due.
    OrderVoided {
        order: OrderId,
        refund: Rupiah,
    },
    /// The audit record lists the orders. A hold has this event too, and lists none.
    OrdersExpired,
    PolicySet(PolicyTerms),

    // Payments.
    PaymentRecorded {
        report: &'a PaymentReport,
        outcome: &'a PaymentOutcome,
    },
    /// A payout can have this event too, if it is a refund at the gateway or exceeds what is due.
    PaymentReversed(&'a ReversedPayment),
    EntryCorrected(&'a Correction),
    EntryAllowed {
        payment: &'a PaymentName,
        entry: Place,
    },

    // Refunds.
    RefundSettled(Transfer<'a>),
    TransferFailed(&'a FailedTransferOf),
    /// A step that moved no money.
    RefundStepTaken(&'a RefundCommand),
    RefundPolicySet(&'a RefundPolicy),

    // Documents.
    DocumentStamped(UsedStamp<'a>),
    /// A sealer recorded the file, or a receipt put it back.
    SealRecorded(&'a SealedFile),

    // Portals.
    PortalUpdated,

    // Restores.
    RestoreRecorded {
        old_cluster: [u8; 16],
        at_ms: u64,
    },
    RecoveryBegun(RecoveryTerms),
    TrafficResumed,
    RecoveryFinished,
    LeasesSet(&'a LeaseChange),
    SaleRestored {
        sale: &'a LostSale,
        effects: &'a SaleEffects,
    },
    PaymentReapplied(&'a SaleEffects),
    /// `at` is the time of the lost stamping.
    StampingRestored {
        stamp: UsedStamp<'a>,
        at: LedgerTime,
    },
    /// A lost payout was the refund of a lost void. The order is voided, and its refund settled.
    VoidRestored {
        order: OrderId,
        transfer: Transfer<'a>,
    },
}

/// A transfer to a buyer that settled a refund.
#[derive(Debug, Clone, Copy)]
pub struct Transfer<'a> {
    /// As the command named it, which may be by an alias.
    pub payment: &'a PaymentName,
    pub amount: Rupiah,
    pub reference: &'a SettlementReference,
}

/// A stamp of an order that went onto a document.
#[derive(Debug, Clone, Copy)]
pub struct UsedStamp<'a> {
    pub order: OrderId,
    /// The serial on the document, which may be a replacement.
    pub series: SeriesCode,
    pub number: StampNumber,
    pub document: &'a DocumentDigest,
    pub reference: Option<&'a DocumentRef>,
}

impl<'a> Event<'a> {
    /// Returns `None` for a refusal, and for an outcome that the action cannot have. Only a damaged
    /// audit record has such a pair.
    pub fn new(action: &'a Action, outcome: &'a Outcome) -> Option<Self> {
        Some(match (action, outcome) {
            (Action::OpenSeries(terms), Outcome::SeriesOpened) => Self::SeriesOpened(terms),
            (&Action::SetSeriesState(change), Outcome::SeriesStateSet) => {
                Self::SeriesStateSet(change)
            }
            (&Action::SkipSerials { series, .. }, &Outcome::SerialsSkipped(gap)) => {
                Self::SerialsSkipped { series, gap }
            }
            (&Action::RotateSerialKey { from, to }, Outcome::SerialKeyRotated) => {
                Self::SerialKeyRotated { from, to }
            }

            (
                &Action::PlaceOrder { order, ref account, series, quantity },
                &Outcome::OrderPlaced { amount, expires_at },
            ) => Self::OrderPlaced { order, account, series, quantity, amount, expires_at },
            (&Action::CancelOrder { order }, Outcome::OrderCancelled) => {
                Self::OrderCancelled(order)
            }
            (&Action::VoidOrder { order, .. }, &Outcome::OrderVoided { refund }) => {
                Self::OrderVoided { order, refund }
            }
            (_, Outcome::OrdersExpired { .. }) => Self::OrdersExpired,
            (&Action::SetPolicy(terms), Outcome::PolicySet) => Self::PolicySet(terms),

            (Action::RecordPayment(report), Outcome::PaymentRecorded(outcome)) => {
                Self::PaymentRecorded { report, outcome }
            }
            (_, Outcome::PaymentReversed(reversed)) => Self::PaymentReversed(reversed),
            (_, Outcome::EntryCorrected(correction)) => Self::EntryCorrected(correction),
            (Action::AllowEntry { payment, entry }, Outcome::Refund(_)) => {
                Self::EntryAllowed { payment, entry: *entry }
            }

            (_, Outcome::RefundSettled) => Self::RefundSettled(action.as_settlement()?),
            (Action::Refund(command), Outcome::Refund(outcome)) => match &**outcome {
                RefundOutcome::TransferFailed(failed) => Self::TransferFailed(failed),
                RefundOutcome::Done => Self::RefundStepTaken(command),
            },
            (Action::SetRefundPolicy(policy), Outcome::Refund(_)) => Self::RefundPolicySet(policy),

            (
                &Action::StampDocument {
                    source: StampSource::Order(order),
                    ref document,
                    ref reference,
                },
                &Outcome::DocumentStamped { series, number },
            )
            | (
                &Action::StampDocument { ref document, ref reference, .. },
                &Outcome::StampedFromAccount { order, series, number },
            ) => {
                let reference = reference.as_ref();
                Self::DocumentStamped(UsedStamp { order, series, number, document, reference })
            }
            (Action::RecordSeal(seal), Outcome::SealRecorded { .. }) => Self::SealRecorded(seal),

            (_, Outcome::PortalUpdated) => Self::PortalUpdated,

            (&Action::RecordRestore { old_cluster, at_ms }, Outcome::RestoreRecorded) => {
                Self::RestoreRecorded { old_cluster, at_ms }
            }
            (Action::Recovery(command), Outcome::SealRecorded { .. }) => {
                let RecoveryCommand::RestoreSeal(seal) = &**command else { return None };
                Self::SealRecorded(seal)
            }
            (Action::Recovery(command), Outcome::Recovery(outcome)) => {
                return Self::of_recovery(command, outcome);
            }

            // These are spelt out, so that a new outcome does not compile without an arm.
            (
                _,
                Outcome::Refused(_)
                | Outcome::SeriesOpened
                | Outcome::SeriesStateSet
                | Outcome::SerialsSkipped(_)
                | Outcome::SerialKeyRotated
                | Outcome::OrderPlaced { .. }
                | Outcome::OrderCancelled
                | Outcome::OrderVoided { .. }
                | Outcome::PolicySet
                | Outcome::PaymentRecorded(_)
                | Outcome::Refund(_)
                | Outcome::DocumentStamped { .. }
                | Outcome::StampedFromAccount { .. }
                | Outcome::SealRecorded { .. }
                | Outcome::RestoreRecorded
                | Outcome::Recovery(_),
            ) => return None,
        })
    }

    fn of_recovery(command: &'a RecoveryCommand, outcome: &'a RecoveryOutcome) -> Option<Self> {
        Some(match (command, outcome) {
            (RecoveryCommand::Begin(terms), _) => Self::RecoveryBegun(*terms),
            (RecoveryCommand::Resume, _) => Self::TrafficResumed,
            (RecoveryCommand::Finish, _) => Self::RecoveryFinished,
            (RecoveryCommand::SetLeases(change), _) => Self::LeasesSet(change),
            (RecoveryCommand::RestoreSale(sale), RecoveryOutcome::Sold(effects)) => {
                Self::SaleRestored { sale, effects }
            }
            (RecoveryCommand::ReapplyPayment { .. }, RecoveryOutcome::Sold(effects)) => {
                Self::PaymentReapplied(effects)
            }
            (RecoveryCommand::RestoreStamping(lost), _) => {
                let LostStamping { order, ref document, series, number, at, ref reference } = *lost;
                let reference = reference.as_ref();
                let stamp = UsedStamp { order, series, number, document, reference };
                Self::StampingRestored { stamp, at }
            }
            (
                RecoveryCommand::RecordLostPayout { payment, amount, reference },
                &RecoveryOutcome::VoidedAndSettled { order },
            ) => Self::VoidRestored {
                order,
                transfer: Transfer { payment, amount: *amount, reference },
            },
            (
                RecoveryCommand::RestoreSale(_)
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::RecordLostPayout { .. }
                | RecoveryCommand::RestoreSeal(_),
                _,
            ) => return None,
        })
    }

    /// Returns the name, the order and the outcome of the payment that was recorded, if any. After
    /// a restore, a recovery records payments too.
    pub fn recorded_payment(self) -> Option<(&'a PaymentName, OrderId, &'a PaymentOutcome)> {
        match self {
            Self::PaymentRecorded { report, outcome } => {
                Some((&report.name, report.order, outcome))
            }
            Self::SaleRestored { effects, .. } | Self::PaymentReapplied(effects) => {
                let (name, _, _, outcome) = effects.recorded.as_ref()?;
                Some((name, effects.order, outcome))
            }
            _ => None,
        }
    }
}

impl UsedStamp<'_> {
    /// Returns the stamping as a receipt states it.
    pub fn stamped_at(self, at: LedgerTime) -> LostStamping {
        let Self { order, series, number, document, reference } = self;
        LostStamping {
            order,
            document: *document,
            series,
            number,
            at,
            reference: reference.copied(),
        }
    }
}

impl Command {
    /// Returns the command's event in the ledger of `drill`, or in the real ledger for `None`. A
    /// replay has no event.
    pub fn event<'a>(&'a self, reply: &'a Reply, drill: Option<DrillId>) -> Option<Event<'a>> {
        if self.drill != drill || reply.replayed {
            return None;
        }
        Event::new(&self.action, &reply.outcome)
    }
}

/// A command that took effect in the real ledger.
#[derive(Debug, Clone, Copy)]
pub struct Executed<'a> {
    pub action: &'a Action,
    pub event: Event<'a>,
    pub place: Place,
    pub at: LedgerTime,
}

impl<'a> Executed<'a> {
    /// Returns `None` for a refusal, a replay, and the command of a drill.
    pub fn new(command: &'a Command, reply: &'a Reply, at: LedgerTime) -> Option<Self> {
        let event = command.event(reply, None)?;
        Some(Self { action: &command.action, event, place: reply.place, at })
    }
}
