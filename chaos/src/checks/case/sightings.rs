//! Sightings: every observation of a serial with its order, in responses (including late ones),
//! reads and scans.

use stampede_chaos_history::{
    OrderId, Outcome, ReadAnswer, Request, SerialsSeen, SeriesCode, WriteAnswer,
};

use super::Case;
use crate::evidence::{Listed, Page};

/// The placeholder op number for an observation that comes from a scan, and so has no call.
pub(crate) const IN_A_SCAN: u64 = 0;

/// The calls that a violation cites for two observations. An observation in a scan has no call.
pub(crate) fn op_ids(ops: [u64; 2]) -> Vec<u64> {
    ops.into_iter().filter(|op| *op != IN_A_SCAN).collect()
}

/// One observation of a range of serials with its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sighting {
    pub(crate) series: SeriesCode,
    pub(crate) first: u64,
    pub(crate) quantity: u32,
    pub(crate) order: OrderId,
    pub(crate) op: u64,
    /// The count and folded hash of the printed codes. `None` if the source shows no codes: a scan,
    /// a list or a single serial.
    pub(crate) codes: Option<(u32, u64)>,
    /// Whether this is one serial of a range, seen in a verification or on a document.
    pub(crate) single: bool,
}

impl Sighting {
    fn from_serials(serials: &SerialsSeen, order: OrderId, op: u64) -> Self {
        let SerialsSeen { series, first_number: first, quantity, codes } = *serials;
        Self {
            series,
            first,
            quantity,
            order,
            op,
            codes: Some((codes.count, codes.fold)),
            single: false,
        }
    }

    fn without_codes(serials: &SerialsSeen, order: OrderId, op: u64) -> Self {
        Self { codes: None, ..Self::from_serials(serials, order, op) }
    }

    pub(crate) fn for_one_serial(series: SeriesCode, first: u64, order: OrderId, op: u64) -> Self {
        Self { series, first, quantity: 1, order, op, codes: None, single: true }
    }

    pub(crate) fn end(&self) -> u64 {
        self.first.saturating_add(u64::from(self.quantity))
    }

    pub(crate) fn ops(&self) -> Vec<u64> {
        if self.op == IN_A_SCAN { vec![] } else { vec![self.op] }
    }
}

/// Collects the shard's sightings, sorted by series and number.
pub(super) fn sightings(case: &Case) -> Vec<Sighting> {
    let mut found = Vec::new();
    for op in &case.lot.ops {
        for answer in &op.answers {
            match (&op.invoke.request, &answer.outcome) {
                (Request::RecordPayment { order, .. }, Outcome::Written(written)) => {
                    if let WriteAnswer::Recorded { serials: Some(serials), .. } = &written.answer {
                        found.push(Sighting::from_serials(serials, *order, op.id()));
                    }
                }
                (Request::StampDocument { order, .. }, Outcome::Written(written)) => {
                    if let WriteAnswer::Stamped { series, number, .. } = &written.answer {
                        found.push(Sighting::for_one_serial(*series, *number, *order, op.id()));
                    }
                }
                (_, Outcome::Read(read)) => {
                    match (&op.invoke.request, &read.answer) {
                        (_, ReadAnswer::Order(seen)) => {
                            found.extend(seen.serials.iter().map(|serials| {
                                Sighting::from_serials(serials, seen.order, op.id())
                            }));
                        }
                        (
                            Request::VerifySerial { code, .. },
                            ReadAnswer::SerialIssued { order, .. }
                            | ReadAnswer::SerialUnconfirmed { order, .. }
                            | ReadAnswer::SerialStamped { order, .. }
                            | ReadAnswer::SerialVoided { order, .. },
                        ) => {
                            let stamp = case.codes.read(code);
                            found.extend(stamp.map(|(series, number)| {
                                Sighting::for_one_serial(series, number, *order, op.id())
                            }));
                        }
                        (
                            _,
                            ReadAnswer::Absent
                            | ReadAnswer::Payment(..)
                            | ReadAnswer::SerialForged
                            | ReadAnswer::SerialUnknown
                            | ReadAnswer::SerialInGap
                            | ReadAnswer::SerialIssued { .. }
                            | ReadAnswer::SerialUnconfirmed { .. }
                            | ReadAnswer::SerialStamped { .. }
                            | ReadAnswer::SerialVoided { .. }
                            | ReadAnswer::Policy(..)
                            | ReadAnswer::RefundsDue { .. }
                            | ReadAnswer::Orders { .. }
                            | ReadAnswer::Payments { .. }
                            | ReadAnswer::Report(..),
                        ) => {}
                    }
                }
                _ => {}
            }
        }
    }
    for Listed { op, shown, .. } in &case.lot.listed {
        let Page::Order(seen) = shown else { continue };
        found.extend(
            seen.serials.iter().map(|serials| Sighting::without_codes(serials, seen.order, *op)),
        );
    }
    for (_, _, records) in case.scans() {
        for seen in records.orders.values() {
            found.extend(
                seen.serials
                    .iter()
                    .map(|serials| Sighting::without_codes(serials, seen.order, IN_A_SCAN)),
            );
        }
        for ((order, _), seen) in &records.stampings {
            found.push(Sighting::for_one_serial(seen.series, seen.number, *order, IN_A_SCAN));
        }
    }
    found.sort_unstable();
    found
}
