//! Encoding of stampings, which bind a stamp to a document, of their seals, and of the commands
//! that have references or seals.

use prost::Message;
use stampede_domain::stamping::{
    DocumentCommand, DocumentRef, Origin, Seal, SealedFile, Seals, StampSource, StampingRecovery,
};
use stampede_domain::{AccountId, LedgerTime, SeriesCode, StampNumber, Stamping};

use super::{
    checked, corrupt, document, document_bytes, message, order_id, order_id_bytes, place,
    place_to_proto, required,
};
use crate::proto::command::Command as Kind;
use crate::proto::stamp_with_reference::Source;
use crate::{StorageError, proto};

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
        document_ref: DocumentRef::text_of(stamping.reference),
    };
    record.encode_to_vec()
}

/// # Errors
/// [`StorageError::Corrupt`] names the invalid field.
pub fn decode_stamping(bytes: &[u8]) -> Result<Stamping, StorageError> {
    let what = "stamping record";
    let record: proto::StampingRecord = message(what, bytes)?;
    let origin = match proto::StampingOrigin::try_from(record.origin)
        .map_err(|error| corrupt(what, error))?
    {
        proto::StampingOrigin::Unspecified => Origin::Own,
        proto::StampingOrigin::Replacement => Origin::Replacement,
        proto::StampingOrigin::Restored => Origin::Restored,
        proto::StampingOrigin::Surplus => Origin::Surplus,
    };
    let mut recovery = StampingRecovery { origin, ..StampingRecovery::default() };
    for (nth, other) in record.other_serials.iter().enumerate() {
        let series = checked(what, "other_serials", SeriesCode::new(&other.series_code))?;
        let number = checked(what, "other_serials", StampNumber::new(other.number))?;
        *recovery
            .others
            .get_mut(nth)
            .ok_or_else(|| corrupt(what, "has too many other_serials"))? = Some((series, number));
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

pub(crate) fn encode_seals(seals: &Seals) -> Vec<u8> {
    let seal = |seal: &Seal| proto::seals_record::Seal {
        sealed_sha256: document_bytes(seal.file),
        place: Some(place_to_proto(seal.place)),
        at_ms: seal.at.0,
    };
    let files = seals.files.iter().map(seal).collect();
    proto::SealsRecord { series_code: seals.series.to_string(), number: seals.number.get(), files }
        .encode_to_vec()
}

pub(crate) fn decode_seals(bytes: &[u8]) -> Result<Seals, StorageError> {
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

pub(super) fn command_to_proto(command: &DocumentCommand) -> Kind {
    match command {
        DocumentCommand::Stamp { source, document, reference } => {
            Kind::StampWithReference(proto::StampWithReference {
                source: Some(match source {
                    StampSource::Order(order) => Source::OrderId(order_id_bytes(*order)),
                    StampSource::Account(account) => Source::AccountId(account.to_string()),
                }),
                document_sha256: document_bytes(*document),
                document_ref: reference.to_string(),
            })
        }
        DocumentCommand::RecordSeal(sealed) => Kind::RecordSeal(sealed_to_proto(sealed)),
    }
}

pub(super) fn stamp_from_proto(
    command: &proto::StampWithReference,
) -> Result<DocumentCommand, StorageError> {
    let what = "StampWithReference command";
    Ok(DocumentCommand::Stamp {
        source: match required(what, "source", command.source.as_ref())? {
            Source::OrderId(order) => StampSource::Order(order_id(what, order)?),
            Source::AccountId(account) => {
                StampSource::Account(checked(what, "account_id", AccountId::new(account))?)
            }
        },
        document: document(what, &command.document_sha256)?,
        reference: checked(what, "document_ref", DocumentRef::new(&command.document_ref))?,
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
