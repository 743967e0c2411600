//! The recovery receipts of responses. They are opaque and large, so the history has only those
//! that a portal redeems.

use std::mem::take;
use std::sync::OnceLock;

use parking_lot::Mutex;

use super::convert;
use crate::history::{Outcome, Read, ReadAnswer, SeriesCode, Text, WriteAnswer, Written};
use crate::proto::v1;
use crate::util::hash::Map;

#[derive(PartialEq, Eq, Hash)]
enum Subject {
    /// By its first serial.
    Sale(SeriesCode, u64),
    Stamping(SeriesCode, u64),
}

impl Subject {
    fn of(outcome: &Outcome) -> Option<Self> {
        let serials = match outcome {
            Outcome::Written(Written { answer: WriteAnswer::Stamped { series, number, .. }, .. }) => {
                return Some(Self::Stamping(*series, *number));
            }
            Outcome::Written(Written { answer: WriteAnswer::Recorded { serials, .. }, .. }) => serials.as_ref()?,
            Outcome::Read(Read { answer: ReadAnswer::Order(order), .. }) => order.serials.as_ref()?,
            _ => return None,
        };
        Some(Self::Sale(serials.series, serials.first_number))
    }
}

/// By default it keeps nothing, because only a scenario with a disaster has a use for them.
#[derive(Default)]
pub(crate) struct Receipts(OnceLock<Mutex<Map<Subject, Text>>>);

impl Receipts {
    pub(crate) fn start_keeping(&self) {
        self.0.get_or_init(Mutex::default);
    }

    pub(super) fn are_kept(&self) -> bool {
        self.0.get().is_some()
    }

    /// Keeps the receipt that came with `outcome`, which it returns.
    pub(super) fn keep(&self, receipt: &str, outcome: Outcome) -> Outcome {
        if let (Some(kept), false) = (self.0.get(), receipt.is_empty()) {
            kept.lock().extend(Subject::of(&outcome).map(|subject| (subject, receipt.into())));
        }
        outcome
    }

    pub(super) fn recorded(&self, mut response: v1::RecordPaymentResponse) -> Outcome {
        self.keep(&take(&mut response.recovery_receipt), convert::recorded(response))
    }

    pub(super) fn stamped(&self, mut response: v1::StampDocumentResponse) -> Outcome {
        self.keep(&take(&mut response.recovery_receipt), convert::stamped(response))
    }

    pub(super) fn order_read(&self, mut response: v1::GetOrderResponse) -> Outcome {
        self.keep(&take(&mut response.recovery_receipt), convert::order_read(response))
    }

    /// The latest receipt of the sale or the stamping that a response shows.
    pub(crate) fn of(&self, outcome: &Outcome) -> Option<Text> {
        self.0.get()?.lock().get(&Subject::of(outcome)?).cloned()
    }
}
