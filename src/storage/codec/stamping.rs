//! Encoding of stampings, which bind a stamp to a document, and of their seals.

use stampede_domain::stamping::{Seal, SealedFile, Seals, SerialOrigin, StampingRecovery};
use stampede_domain::{SeriesCode, StampNumber, Stamping};

use super::fields::Fields;
use super::{Encoding, Stored, corrupt, message, required};
use crate::{StorageError, proto};

impl Encoding for Stamping {
    fn write(&self, bytes: &mut Vec<u8>) {
        let origin = match self.recovery.origin {
            SerialOrigin::Own => proto::StampingOrigin::Unspecified,
            SerialOrigin::Replacement => proto::StampingOrigin::Replacement,
            SerialOrigin::Restored => proto::StampingOrigin::Restored,
            SerialOrigin::Surplus => proto::StampingOrigin::Surplus,
        };
        let mut record = Fields(bytes);
        record.bytes(1, self.order.as_bytes());
        record.bytes(2, self.document.as_bytes());
        write_serial(&mut record, 3, self.series, self.number);
        record.place(5, self.place);
        record.number(6, self.at.0);
        record.number(7, i32::from(origin).unsigned_abs());
        for (series, number) in self.serials().skip(1) {
            record.nested(8, |other| write_serial(other, 1, series, number));
        }
        if let Some(reference) = &self.reference {
            record.bytes(9, reference.as_str());
        }
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "stamping record";
        let record: proto::StampingRecord = message(what, bytes)?;
        let origin = match proto::StampingOrigin::try_from(record.origin)
            .map_err(|error| corrupt(what, error))?
        {
            proto::StampingOrigin::Unspecified => SerialOrigin::Own,
            proto::StampingOrigin::Replacement => SerialOrigin::Replacement,
            proto::StampingOrigin::Restored => SerialOrigin::Restored,
            proto::StampingOrigin::Surplus => SerialOrigin::Surplus,
        };
        let mut recovery = StampingRecovery { origin, ..StampingRecovery::default() };
        for (nth, other) in record.other_serials.iter().enumerate() {
            let series = Stored::load(&other.series_code, what, "other_serials")?;
            let number = Stored::load(&other.number, what, "other_serials")?;
            let Some(slot) = recovery.others.get_mut(nth) else {
                return Err(corrupt(what, "has too many other_serials"));
            };
            *slot = Some((series, number));
        }
        Ok(Stamping {
            order: load!(what, record.order_id)?,
            document: load!(what, record.document_sha256)?,
            series: load!(what, record.series_code)?,
            number: load!(what, record.number)?,
            place: load!(what, record.place)?,
            at: load!(what, record.at_ms)?,
            recovery,
            reference: load!(what, record.document_ref)?,
        })
    }
}

/// Appends the two fields of a serial, numbered from `first`.
pub(super) fn write_serial(
    fields: &mut Fields<'_>,
    first: u8,
    series: SeriesCode,
    number: StampNumber,
) {
    fields.bytes(first, series.as_bytes());
    fields.number(first + 1, number.get());
}

encoding!(Seals as proto::SealsRecord, "seals record");

stored! {
    Seals as proto::SealsRecord { series: series_code, number, files }
    check check_seals
}

fn check_seals(seals: &Seals, what: &str) -> Result<(), StorageError> {
    required(what, "files", seals.files.first()).map(drop)
}

stored! {
    Seal as proto::seals_record::Seal {
        file: sealed_sha256,
        place,
        at: at_ms,
    }
}

stored! {
    SealedFile as proto::SealedFile, "sealed file" {
        series: series_code,
        number,
        document: document_sha256,
        file: sealed_sha256,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use prost::Message as _;

    use super::*;

    #[test]
    fn stamping_has_the_bytes_of_its_message() {
        for (origin, number, reference) in [(0, 0, ""), (1, 7, ""), (2, 0, "a"), (3, 300, "INV/7")]
        {
            let other = proto::DocumentStamped { series_code: "B24".to_owned(), number };
            let record = proto::StampingRecord {
                order_id: Bytes::from_static(&[1; 16]),
                document_sha256: Bytes::from_static(&[2; 32]),
                series_code: "A24".to_owned(),
                number,
                place: Some(proto::Place { log_index: number, offset: 0 }),
                at_ms: 2 * number,
                origin,
                other_serials: if reference.is_empty() { Vec::new() } else { vec![other] },
                document_ref: reference.to_owned(),
            };
            let bytes = record.encode_to_vec();
            assert_eq!(Stamping::decode(&bytes).unwrap().encode(), bytes);
        }
    }
}
