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

pub(super) struct Transfer {
    pub(super) payment: PaymentName,
    pub(super) key: Text,
    pub(super) reference: Text,
    pub(super) is_link: bool,
    pub(super) amount_idr: i64,
    pub(super) accepted_ns: u64,
    pub(super) paid_ns: Option<u64>,
    pub(super) failed_ns: Option<u64>,
    /// The last time that a node acknowledged one of its notifications.
    pub(super) notified_ns: Option<u64>,
}

impl Transfer {
    pub(super) fn attempt(&self) -> Option<AttemptId> {
        AttemptId::of_key(&self.payment, &self.key)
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
    pub(super) mishaps: BTreeMap<String, u64>,
}

impl Books {
    pub(super) fn of(records: impl Iterator<Item = Record>) -> Self {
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
        let mut note = |reference: Text, time: fn(&mut Transfer) -> &mut Option<u64>| {
            let transfers = self.transfers.get_mut(&payment).into_iter().flatten();
            transfers
                .filter(|transfer| transfer.reference == reference)
                .for_each(|transfer| *time(transfer) = Some(at_ns));
        };
        match step {
            ProviderStep::TransferPaid { reference } => {
                note(reference, |transfer| &mut transfer.paid_ns)
            }
            ProviderStep::TransferFailed { reference } => {
                note(reference, |transfer| &mut transfer.failed_ns)
            }
            ProviderStep::TransferNotified { reference } => {
                note(reference, |transfer| &mut transfer.notified_ns)
            }
            ProviderStep::ChargeAccepted => *self.charged.entry(payment).or_default() += amount_idr,
            ProviderStep::TransferAsked { key } => {
                self.requests.push(Asked { payment, key, amount_idr, at_ns })
            }
            ProviderStep::TransferAccepted { key, reference, is_link } => {
                let transfers = self.transfers.entry(payment.clone()).or_default();
                let accepted_ns = at_ns;
                let paid_ns = None;
                let failed_ns = None;
                let notified_ns = None;
                transfers.push(Transfer {
                    payment,
                    key,
                    reference,
                    is_link,
                    amount_idr,
                    accepted_ns,
                    paid_ns,
                    failed_ns,
                    notified_ns,
                });
            }
            ProviderStep::Mishap { kind } => *self.mishaps.entry(kind.into()).or_default() += 1,
            _ => {}
        }
    }
}
