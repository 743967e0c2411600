//! The provider's books, as far as V30 needs them.

use std::collections::BTreeMap;
use std::fmt;

use stampede_chaos_history::{PaymentName, ProviderEvent, ProviderStep, Record, Text};
use stampede_chaos_util::hash::Map;

use super::attempts::AttemptId;

/// A request for a refund or a payout link.
pub(super) struct Asked {
    pub(super) payment: PaymentName,
    pub(super) key: Text,
    pub(super) amount_idr: i64,
    pub(super) at_ns: u64,
}

/// The claim of a payout link.
pub(super) struct Claim {
    pub(super) address: Text,
    disbursement: Text,
}

/// An address that a node acknowledged in place of a mistyped one.
pub(super) struct Correction {
    pub(super) payment: PaymentName,
    pub(super) address: Text,
    pub(super) at_ns: u64,
}

/// A refund that the clerk paid by hand.
pub(super) struct ClerkPayout {
    reference: Text,
    pub(super) amount_idr: i64,
    pub(super) at_ns: u64,
}

pub(super) struct Transfer {
    pub(super) payment: PaymentName,
    pub(super) key: Text,
    pub(super) reference: Text,
    pub(super) is_link: bool,
    pub(super) claim: Option<Claim>,
    pub(super) amount_idr: i64,
    pub(super) accepted_ns: u64,
    pub(super) paid_ns: Option<u64>,
    pub(super) failed_ns: Option<u64>,
    /// The last time that a node acknowledged one of its notifications.
    pub(super) notified_ns: Option<u64>,
}

impl Transfer {
    pub(super) fn attempt(&self) -> Option<AttemptId> {
        AttemptId::from_key(&self.payment, &self.key)
    }

    /// A claimed link has two ids: its own, and its disbursement's.
    pub(super) fn has_id(&self, id: &Text) -> bool {
        let disbursement = self.claim.as_ref().map(|claim| &claim.disbursement);
        self.reference == *id || disbursement == Some(id)
    }

    /// Whether the buyer has its money in the end.
    pub(super) const fn is_paid(&self) -> bool {
        self.paid_ns.is_some() && self.failed_ns.is_none()
    }

    /// Whether the buyer had its money at that time.
    pub(super) fn is_paid_at(&self, at_ns: Option<u64>) -> bool {
        self.paid_ns.zip(at_ns).is_some_and(|(paid_ns, at_ns)| {
            (paid_ns..self.failed_ns.unwrap_or(u64::MAX)).contains(&at_ns)
        })
    }
}

impl fmt::Display for Transfer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "transfer {} of {} (key {})", self.reference, self.amount_idr, self.key)
    }
}

#[derive(Default)]
pub(super) struct Books {
    pub(super) charged: Map<PaymentName, i64>,
    pub(super) requests: Vec<Asked>,
    /// Oldest first.
    pub(super) transfers: Map<PaymentName, Vec<Transfer>>,
    /// The clerk's payouts that have not failed.
    pub(super) clerk_payouts: Map<PaymentName, Vec<ClerkPayout>>,
    pub(super) corrections: Vec<Correction>,
    pub(super) mishaps: BTreeMap<String, u64>,
}

impl Books {
    pub(super) fn from_records(records: impl Iterator<Item = Record>) -> Self {
        let mut books = Self::default();
        for record in records {
            if let Record::Provider(event) = record {
                books.enter(event);
            }
        }
        books
    }

    pub(super) fn transfers_of(&self, payment: &PaymentName) -> &[Transfer] {
        self.transfers.get(payment).map_or(&[], Vec::as_slice)
    }

    fn enter(&mut self, ProviderEvent { at_ns, payment, amount_idr, step, .. }: ProviderEvent) {
        match step {
            ProviderStep::ChargeAccepted => *self.charged.entry(payment).or_default() += amount_idr,
            ProviderStep::PaidOut { reference } => {
                let payout = ClerkPayout { reference, amount_idr, at_ns };
                self.clerk_payouts.entry(payment).or_default().push(payout);
            }
            ProviderStep::TransferAsked { key } => {
                self.requests.push(Asked { payment, key, amount_idr, at_ns });
            }
            ProviderStep::TransferAccepted { key, reference, is_link } => {
                let transfers = self.transfers.entry(payment.clone()).or_default();
                transfers.push(Transfer {
                    payment,
                    key,
                    reference,
                    is_link,
                    claim: None,
                    amount_idr,
                    accepted_ns: at_ns,
                    paid_ns: None,
                    failed_ns: None,
                    notified_ns: None,
                });
            }
            ProviderStep::LinkClaimed { reference, disbursement, address } => {
                let claim = Claim { address, disbursement };
                self.change(&payment, &reference, |link| link.claim = Some(claim));
            }
            ProviderStep::TransferPaid { reference } => {
                self.change(&payment, &reference, |transfer| transfer.paid_ns = Some(at_ns));
            }
            ProviderStep::TransferFailed { reference } => {
                self.change(&payment, &reference, |transfer| transfer.failed_ns = Some(at_ns));
                if let Some(payouts) = self.clerk_payouts.get_mut(&payment) {
                    payouts.retain(|payout| payout.reference != reference);
                }
            }
            ProviderStep::TransferNotified { reference } => {
                self.change(&payment, &reference, |transfer| transfer.notified_ns = Some(at_ns));
            }
            ProviderStep::AddressCorrected { address } => {
                self.corrections.push(Correction { payment, address, at_ns });
            }
            ProviderStep::Mishap { kind } => *self.mishaps.entry(kind.into()).or_default() += 1,
            _ => {}
        }
    }

    fn change(
        &mut self,
        payment: &PaymentName,
        reference: &Text,
        change: impl FnOnce(&mut Transfer),
    ) {
        let Some(transfers) = self.transfers.get_mut(payment) else { return };
        if let Some(transfer) = transfers.iter_mut().find(|made| made.reference == *reference) {
            change(transfer);
        }
    }
}
