//! Encoding of stampings, which bind a stamp to a document.

use prost::Message;

use super::{checked, corrupt, document, document_bytes, message, order_id, order_id_bytes, place, place_to_proto};
use crate::domain::stamping::{Origin, StampingRecovery};
use crate::domain::{LedgerTime, SeriesCode, StampNumber, Stamping};
use crate::proto::storage as proto;
use crate::storage::StorageError;

#[must_use]
pub fn encode_stamping(stamping: &Stamping) -> Vec<u8> {
    let origin = match stamping.recovery.origin {
        Origin::Own => proto::StampingOrigin::Unspecified,
        Origin::Replacement => proto::StampingOrigin::Replacement,
        Origin::Restored => proto::StampingOrigin::Restored,
        Origin::Surplus => proto::StampingOrigin::Surplus,
    };
    let serial = |(series, number): (SeriesCode, StampNumber)| proto::DocumentStamped {
        series_code: series.to_string(),
        number: number.get(),
    };
    let record = proto::StampingRecord {
        order_id: order_id_bytes(stamping.order),
        document_sha256: document_bytes(stamping.document),
        series_code: stamping.series.as_str().to_owned(),
        number: stamping.number.get(),
        place: Some(place_to_proto(stamping.place)),
        at_ms: stamping.at.0,
        origin: origin.into(),
        other_serials: stamping.serials().skip(1).map(serial).collect(),
    };
    record.encode_to_vec()
}

/// # Errors
/// [`StorageError::Corrupt`] names the invalid field.
pub fn decode_stamping(bytes: &[u8]) -> Result<Stamping, StorageError> {
    let what = "stamping record";
    let record: proto::StampingRecord = message(what, bytes)?;
    let origin = match proto::StampingOrigin::try_from(record.origin).map_err(|error| corrupt(what, error))? {
        proto::StampingOrigin::Unspecified => Origin::Own,
        proto::StampingOrigin::Replacement => Origin::Replacement,
        proto::StampingOrigin::Restored => Origin::Restored,
        proto::StampingOrigin::Surplus => Origin::Surplus,
    };
    let mut recovery = StampingRecovery { origin, ..StampingRecovery::default() };
    for (nth, other) in record.other_serials.iter().enumerate() {
        let series = checked(what, "other_serials", SeriesCode::new(&other.series_code))?;
        let number = checked(what, "other_serials", StampNumber::new(other.number))?;
        *recovery.others.get_mut(nth).ok_or_else(|| corrupt(what, "has too many other_serials"))? = Some((series, number));
    }
    Ok(Stamping {
        order: order_id(what, &record.order_id)?,
        document: document(what, &record.document_sha256)?,
        series: checked(what, "series_code", SeriesCode::new(&record.series_code))?,
        number: checked(what, "number", StampNumber::new(record.number))?,
        place: place(what, "place", record.place)?,
        at: LedgerTime(record.at_ms),
        recovery,
    })
}
