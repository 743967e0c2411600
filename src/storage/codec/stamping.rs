//! Encoding of stampings, which bind a stamp to a document, of their seals, and of the commands
//! that make them.

use stampede_domain::stamping::{
    DocumentRef, Seal, SealedFile, Seals, SerialOrigin, StampSource, StampingRecovery,
};
use stampede_domain::{
    AccountId, Action, DocumentDigest, LedgerTime, SeriesCode, StampNumber, Stamping,
};

use super::fields::Fields;
use super::{
    Encoding, append, checked, corrupt, document, document_bytes, message, order_id,
    order_id_bytes, place, place_to_proto, required,
};
use crate::proto::command::Command as Kind;
use crate::proto::stamp_with_reference::Source;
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
            let series = checked(what, "other_serials", SeriesCode::new(&other.series_code))?;
            let number = checked(what, "other_serials", StampNumber::new(other.number))?;
            let Some(slot) = recovery.others.get_mut(nth) else {
                return Err(corrupt(what, "has too many other_serials"));
            };
            *slot = Some((series, number));
        }
        Ok(Stamping {
            order: order_id(what, &record.order_id)?,
            document: document(what, &record.document_sha256)?,
            series: checked(what, "series_code", SeriesCode::new(&record.series_code))?,
            number: checked(what, "number", StampNumber::new(record.number))?,
            place: place(what, "place", record.place)?,
            at: LedgerTime(record.at_ms),
            recovery,
            reference: checked(what, "document_ref", DocumentRef::optional(&record.document_ref))?,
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

impl Encoding for Seals {
    fn write(&self, bytes: &mut Vec<u8>) {
        let seal = |seal: &Seal| proto::seals_record::Seal {
            sealed_sha256: document_bytes(seal.file),
            place: Some(place_to_proto(seal.place)),
            at_ms: seal.at.0,
        };
        let files = self.files.iter().map(seal).collect();
        append(
            bytes,
            &proto::SealsRecord {
                series_code: self.series.to_string(),
                number: self.number.get(),
                files,
            },
        );
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let what = "seals record";
        let record: proto::SealsRecord = message(what, bytes)?;
        required(what, "files", record.files.first())?;
        let seal = |seal: &proto::seals_record::Seal| {
            Ok(Seal {
                file: document(what, &seal.sealed_sha256)?,
                place: place(what, "place", seal.place)?,
                at: LedgerTime(seal.at_ms),
            })
        };
        Ok(Seals {
            series: checked(what, "series_code", SeriesCode::new(&record.series_code))?,
            number: checked(what, "number", StampNumber::new(record.number))?,
            files: record.files.iter().map(seal).collect::<Result<_, StorageError>>()?,
        })
    }
}

pub(super) fn stamp_to_proto(
    source: &StampSource,
    document: DocumentDigest,
    reference: Option<DocumentRef>,
) -> Kind {
    let source = match source {
        StampSource::Order(order) => Source::OrderId(order_id_bytes(*order)),
        StampSource::Account(account) => Source::AccountId(account.as_str().to_owned()),
    };
    let document_sha256 = document_bytes(document);

    match (source, reference) {
        (Source::OrderId(order_id), None) => {
            Kind::StampDocument(proto::StampDocument { order_id, document_sha256 })
        }
        (Source::AccountId(account_id), None) => {
            Kind::StampFromAccount(proto::StampFromAccount { account_id, document_sha256 })
        }
        (source, Some(reference)) => Kind::StampWithReference(proto::StampWithReference {
            source: Some(source),
            document_sha256,
            document_ref: reference.to_string(),
        }),
    }
}

pub(super) fn stamp_from_proto(
    command: &proto::StampWithReference,
) -> Result<Action, StorageError> {
    let what = "StampWithReference command";
    Ok(Action::StampDocument {
        source: match required(what, "source", command.source.as_ref())? {
            Source::OrderId(order) => StampSource::Order(order_id(what, order)?),
            Source::AccountId(account) => {
                StampSource::Account(checked(what, "account_id", AccountId::new(account))?)
            }
        },
        document: document(what, &command.document_sha256)?,
        reference: Some(checked(what, "document_ref", DocumentRef::new(&command.document_ref))?),
    })
}

pub(super) fn sealed_to_proto(sealed: &SealedFile) -> proto::SealedFile {
    proto::SealedFile {
        series_code: sealed.series.to_string(),
        number: sealed.number.get(),
        document_sha256: document_bytes(sealed.document),
        sealed_sha256: document_bytes(sealed.file),
    }
}

pub(super) fn sealed_from_proto(sealed: &proto::SealedFile) -> Result<SealedFile, StorageError> {
    let what = "sealed file";
    Ok(SealedFile {
        series: checked(what, "series_code", SeriesCode::new(&sealed.series_code))?,
        number: checked(what, "number", StampNumber::new(sealed.number))?,
        document: document(what, &sealed.document_sha256)?,
        file: document(what, &sealed.sealed_sha256)?,
    })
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
