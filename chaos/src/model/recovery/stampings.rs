//! Model rules for documents after a restore: replacement serials, and stampings that are put back.

use stampede_chaos_history::{
    Digest, OrderId, Place, Request, SeriesCode, order_id, series_code, wire,
};
use stampede_chaos_proto::admin::{LostStamping, StampingOrigin};

use super::{conflict, done};
use crate::ledger::{Ledger, Order, Settled};
use crate::reply::{Answer, Reply, executed, refused, replay};

pub type Serial = (SeriesCode, u64);

/// A document has at most this many codes besides its first.
const OTHER_SERIALS_MAX: usize = 3;

/// A stamp on a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stamping {
    pub serial: Serial,
    pub stamped: Settled,
    pub origin: StampingOrigin,
    /// Codes from lost histories on the same document.
    pub others: Vec<Serial>,
}

/// The order's own serial at this position.
fn own_serial(order: &Order, at: usize) -> Option<Serial> {
    Some((order.series, order.issued.as_ref()?.first_number + at as u64))
}

impl Ledger {
    pub fn stamping(&self, id: OrderId, document: &Digest) -> Option<Stamping> {
        self.recovery.stampings.get(&(id, *document)).cloned().or_else(|| {
            let order = self.orders.get(&id)?;
            let documents = &order.issued.as_ref()?.documents;
            let at = documents.iter().position(|(there, _)| there == document)?;
            let origin = StampingOrigin::Unspecified;
            Some(Stamping {
                serial: own_serial(order, at)?,
                stamped: documents[at].1,
                origin,
                others: Vec::new(),
            })
        })
    }

    /// The stampings that a restore has affected: those with a replacement serial, those that were
    /// put back, and those with further serials.
    pub fn unusual_stampings(&self) -> impl Iterator<Item = (&(OrderId, Digest), &Stamping)> {
        self.recovery.stampings.iter()
    }

    /// The position and the key of each surplus stamping of the order. A stamping is surplus if it
    /// was put back when the order had no stamp left.
    pub(crate) fn surplus_keys(&self, id: OrderId) -> impl Iterator<Item = (Place, &Digest)> {
        let unusual = self.recovery.stampings.range((id, [0; 32])..=(id, [u8::MAX; 32]));
        unusual
            .filter(|(_, stamping)| stamping.origin == StampingOrigin::Surplus)
            .map(|((_, key), stamping)| (stamping.stamped.place, key))
    }

    /// The order and the document that `serial` belongs to, if the serial is in one of the
    /// [`Self::unusual_stampings`].
    pub fn unusual_document(&self, serial: Serial) -> Option<&(OrderId, Digest)> {
        self.recovery.documents.get(&serial)
    }

    /// Whether the serial was replaced, or lies in a gap and was not given back to an order.
    /// Verification reports both cases as a gap, unless the serial is on a document.
    pub fn is_lost_or_replaced(&self, serial @ (code, number): Serial) -> bool {
        // After a restore, an unknown series counts as a gap, because the restore may have lost the
        // command that opened the series.
        let is_in_gap = self
            .series
            .get(&code)
            .map_or(self.restored_at_index > 0, |series| series.is_in_gap(number));
        (is_in_gap && !self.recovery.restored.contains_key(&serial))
            || self.recovery.replaced.contains(&serial)
    }

    /// Puts a new serial on a document in place of the order's next one.
    pub(crate) fn stamp_with_replacement(
        &mut self,
        place: Place,
        id: OrderId,
        document: Digest,
    ) -> Reply {
        let own = self.orders[&id].series;
        let face_value_idr = self.series[&own].face_value_idr;
        let in_stock = self
            .series
            .iter()
            .filter(|(_, series)| series.face_value_idr == face_value_idr && series.free() > 0);
        let Some(code) = in_stock.map(|(code, _)| *code).min_by_key(|code| (*code != own, *code))
        else {
            return refused(place, "NO_REPLACEMENT", vec![]);
        };
        if !self.lease_covers(&self.series[&code], self.series[&code].reserved + 1) {
            return refused(place, "LEASE_EXHAUSTED", vec![]);
        }
        let series = self.series.get_mut(&code).expect("found above");
        let number = series.next_number();
        series.recovery.replacements += 1;
        let stamped = Settled { place, at_ms: self.now_ms };
        self.add_stamping(id, document, (code, number), stamped, StampingOrigin::Replacement);
        executed(place, Answer::Stamped { series: code, number })
    }

    /// Returns `None` if the command is malformed.
    pub(super) fn restore_stamping(&mut self, place: Place, lost: &LostStamping) -> Option<Reply> {
        let id = order_id(&lost.order_id)?;
        let digest = wire::digest(&lost.document_sha256)?;
        let document = wire::stamping_key(digest, &lost.document_ref);
        let serial @ (code, number) = (series_code(&lost.series_code)?, lost.number);
        if !self.series.contains_key(&code) {
            return Some(refused(place, "SERIES_UNKNOWN", vec![]));
        }
        let Some(order) = self.orders.get(&id) else {
            return Some(refused(place, "ORDER_UNKNOWN", vec![]));
        };
        let earlier = self.stamping(id, &document);
        if let Some(earlier) = earlier
            .as_ref()
            .filter(|earlier| earlier.serial == serial || earlier.others.contains(&serial))
        {
            return Some(replay(earlier.stamped.place, done(vec![])));
        }
        let is_full =
            earlier.as_ref().is_some_and(|earlier| earlier.others.len() == OTHER_SERIALS_MAX);
        if !self.has_begun_recovery() || !self.is_free_for(order, serial) || is_full {
            return Some(conflict(place));
        }
        let used = order.issued.as_ref().map_or(0, |issued| issued.documents.len());
        let is_surplus = earlier.is_none() && used >= order.valid_stamps() as usize;
        if let Some(mut earlier) = earlier {
            earlier.others.push(serial);
            self.recovery
                .documents
                .extend([earlier.serial, serial].map(|serial| (serial, (id, document))));
            self.recovery.stampings.insert((id, document), earlier);
        } else {
            let stamped = Settled { place, at_ms: lost.stamped_at_ms.min(self.now_ms) };
            let origin =
                if is_surplus { StampingOrigin::Surplus } else { StampingOrigin::Restored };
            self.add_stamping(id, document, serial, stamped, origin);
        }
        self.note_reference(digest, &lost.document_ref);
        self.series.get_mut(&code).expect("found above").retire_if_reached(number);
        let steps = vec![(
            Request::StampDocument { order: id, document },
            Answer::Stamped { series: code, number },
        )];
        Some(executed(place, Answer::Recovered { steps, is_surplus }))
    }

    /// Whether a restored stamping of `order` may use this serial. It may if this ledger has not
    /// put the serial on a document, and would never do so itself.
    fn is_free_for(&self, order: &Order, serial: Serial) -> bool {
        let Some(at) =
            (0..order.quantity as usize).find(|at| own_serial(order, *at) == Some(serial))
        else {
            return self.lost_holder(serial) == Some(None);
        };
        let is_used = order.issued.as_ref().is_some_and(|issued| at < issued.documents.len());
        self.is_unconfirmed(order)
            && !self.recovery.documents.contains_key(&serial)
            && (!is_used || self.recovery.replaced.contains(&serial))
    }

    fn add_stamping(
        &mut self,
        id: OrderId,
        document: Digest,
        serial: Serial,
        stamped: Settled,
        origin: StampingOrigin,
    ) {
        let order = &mut self.orders[&id];
        if let Some(issued) = order.issued.as_mut().filter(|_| origin != StampingOrigin::Surplus) {
            self.recovery
                .replaced
                .insert((order.series, issued.first_number + issued.documents.len() as u64));
            issued.documents.push((document, stamped));
        }
        self.recovery
            .stampings
            .insert((id, document), Stamping { serial, stamped, origin, others: Vec::new() });
        self.recovery.documents.insert(serial, (id, document));
        self.totals.stampings += 1;
    }
}
