//! Recovery receipts and present states, which come with responses but are not recorded in their
//! outcomes. Receipts are opaque and large, so the history has only those that a portal redeems.
//! The present state differs between repeats of a request, so it gets a separate record.

use std::mem::take;
use std::sync::OnceLock;

use parking_lot::Mutex;
use stampede_chaos_history::{
    Outcome, Place, Read, ReadAnswer, Record, Recorder, SeriesCode, Text, WriteAnswer, Written,
};
use stampede_chaos_proto::v1;
use stampede_chaos_util::hash::Map;

use super::{accounts, convert};

#[derive(PartialEq, Eq, Hash)]
enum Subject {
    /// A sale, identified by its first serial.
    Sale(SeriesCode, u64),
    Stamping(SeriesCode, u64),
}

impl Subject {
    fn from_outcome(outcome: &Outcome) -> Option<Self> {
        let serials = match outcome {
            Outcome::Written(Written {
                answer: WriteAnswer::Stamped { series, number, .. },
                ..
            }) => {
                return Some(Self::Stamping(*series, *number));
            }
            Outcome::Written(Written { answer: WriteAnswer::Recorded { serials, .. }, .. }) => {
                serials.as_ref()?
            }
            Outcome::Read(Read { answer: ReadAnswer::Order(order), .. }) => {
                order.serials.as_ref()?
            }
            _ => return None,
        };
        Some(Self::Sale(serials.series, serials.first_number))
    }
}

#[derive(Default)]
pub struct Receipts {
    /// The receipts of sales and stampings. Unset by default, because only a scenario with a
    /// disaster needs them.
    kept: OnceLock<Mutex<Map<Subject, Text>>>,
    /// The receipts of the few calls about documents, by the position of each call's first
    /// execution.
    document_receipts: Mutex<Map<Place, Text>>,
    recorder: Option<Recorder>,
}

impl Receipts {
    pub(crate) fn recording_to(recorder: &Recorder) -> Self {
        Self { recorder: Some(recorder.clone()), ..Self::default() }
    }

    /// Records the present state that came with `outcome`, if that is a replay. Returns `outcome`.
    /// Every replay must have a state, so a missing one is recorded as empty, which V11 reports.
    pub(crate) fn with_state(&self, state: Option<v1::PresentState>, outcome: Outcome) -> Outcome {
        if let (Some(recorder), Outcome::Written(Written { receipt, .. })) =
            (&self.recorder, &outcome)
            && receipt.replayed
        {
            // The error can be ignored, because the next call also finds the history closed and
            // ends the run.
            let _closed = recorder.record(Record::Present {
                at_ns: recorder.now_ns(),
                first: receipt.place,
                state: state.unwrap_or_default(),
            });
        }
        outcome
    }

    pub(crate) fn placed(&self, response: v1::PlaceOrderResponse) -> Outcome {
        self.with_state(response.present, convert::placed(response))
    }

    pub(crate) fn cancelled(&self, response: v1::CancelOrderResponse) -> Outcome {
        self.with_state(response.present, convert::cancelled(response))
    }

    pub(crate) fn voided(&self, response: v1::VoidOrderResponse) -> Outcome {
        self.with_state(response.present, convert::voided(response))
    }

    pub fn start_keeping(&self) {
        self.kept.get_or_init(Mutex::default);
    }

    pub(crate) fn are_kept(&self) -> bool {
        self.kept.get().is_some()
    }

    /// Keeps the receipt that came with `outcome`. Returns `outcome`.
    pub(crate) fn keep(&self, receipt: &str, outcome: Outcome) -> Outcome {
        if let Outcome::Written(Written {
            receipt: at,
            answer: WriteAnswer::StampUsed { .. } | WriteAnswer::SealRecorded,
        }) = &outcome
        {
            self.document_receipts.lock().insert(at.place, receipt.into());
        }
        if let (Some(kept), false) = (self.kept.get(), receipt.is_empty()) {
            kept.lock()
                .extend(Subject::from_outcome(&outcome).map(|subject| (subject, receipt.into())));
        }
        outcome
    }

    pub(crate) fn recorded(&self, mut response: v1::RecordPaymentResponse) -> Outcome {
        self.keep(
            &take(&mut response.recovery_receipt),
            self.with_state(response.present, convert::recorded(response)),
        )
    }

    pub(crate) fn stamped(&self, mut response: v1::StampDocumentResponse) -> Outcome {
        self.keep(
            &take(&mut response.recovery_receipt),
            self.with_state(response.present, convert::stamped(response)),
        )
    }

    pub(crate) fn stamp_used(&self, mut response: v1::StampFromAccountResponse) -> Outcome {
        self.keep(
            &take(&mut response.recovery_receipt),
            self.with_state(response.present, accounts::stamp_used(response)),
        )
    }

    pub(crate) fn sealed(&self, response: v1::RecordSealResponse) -> Outcome {
        let outcome = convert::written(response.receipt, WriteAnswer::SealRecorded, "RecordSeal");
        self.keep(&response.recovery_receipt, outcome)
    }

    /// The receipt of the stamping or the seal at this position.
    pub fn for_document(&self, place: Place) -> Option<Text> {
        self.document_receipts.lock().get(&place).cloned()
    }

    pub(crate) fn order_read(&self, mut response: v1::GetOrderResponse) -> Outcome {
        self.keep(&take(&mut response.recovery_receipt), convert::order_read(response))
    }

    /// Returns the latest recovery receipt for the sale or the stamping in `outcome`.
    pub fn for_outcome(&self, outcome: &Outcome) -> Option<Text> {
        self.kept.get()?.lock().get(&Subject::from_outcome(outcome)?).cloned()
    }
}
