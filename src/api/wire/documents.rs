//! Requests and responses of `DocumentService`: their validation, and the tokens of its list.

use stampede_domain::serial_code::{self, SerialCode};
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{DocumentDigest, Place};
use stampede_input::placeholder::is_placeholder;
use stampede_proto::v1;
use stampede_storage::{StampCursor, StampQuery, UsedStamp};

use super::validate::{self, BadField, Field};

/// Validates the request. Returns the stamp's code, the document's digest and the sealed file's
/// digest. The code's tag is not verified here.
pub(crate) fn record_seal(
    request: &v1::RecordSealRequest,
) -> Result<(SerialCode, DocumentDigest, DocumentDigest), BadField> {
    let mistyped = |_| {
        BadField::new("code", "is mistyped: give the code of the stamping's response unchanged")
    };
    let code = serial_code::normalize(&request.code).map_err(mistyped)?;
    let document = DocumentDigest::new(&request.document_sha256).field("document_sha256")?;
    let file = DocumentDigest::new(&request.sealed_sha256).field("sealed_sha256")?;
    if file == document || is_placeholder(file.as_bytes()) {
        return Err(BadField::new(
            "sealed_sha256",
            "must be the digest of the file with the label and the signature",
        ));
    }
    Ok((code, document, file))
}

pub(crate) fn stamp_query(request: &v1::ListAccountStampsRequest) -> Result<StampQuery, BadField> {
    let mut query = StampQuery {
        account: validate::account_id(&request.account_id)?,
        document: validate::optional_document(&request.document_sha256)?,
        reference: DocumentRef::optional(&request.document_ref).field("document_ref")?,
        size: validate::page_size(request.page_size)?,
        from: None,
    };
    if !request.page_token.is_empty() {
        let invalid = BadField::new(
            "page_token",
            "must be empty, or a next_page_token of a request with the same filters",
        );
        query.from = Some(cursor(&query, &request.page_token).ok_or(invalid)?);
    }
    Ok(query)
}

/// Tells the page tokens of a filtered list from those of a full list. The two lists are sorted
/// differently, so a token used on the wrong list would skip stamps.
fn token_prefix(query: &StampQuery) -> char {
    if query.document.is_some() || query.reference.is_some() { 'f' } else { 'a' }
}

pub(crate) fn page_token(
    query: &StampQuery,
    StampCursor { order, stamping, serial }: StampCursor,
) -> String {
    format!("{}{order}-{stamping}-{serial}", token_prefix(query))
}

/// The inverse of [`page_token`].
fn cursor(query: &StampQuery, token: &str) -> Option<StampCursor> {
    let place = |text: &str| -> Option<Place> { validate::page_after(text).ok().flatten() };
    let (order, rest) = token.strip_prefix(token_prefix(query))?.split_once('-')?;
    let (stamping, serial) = rest.split_once('-')?;
    Some(StampCursor {
        order: place(order)?,
        stamping: place(stamping)?,
        serial: serial.parse().ok()?,
    })
}

/// `code` is empty for a caller that gets no codes.
pub(crate) fn used_stamp(stamp: &UsedStamp, code: String, shows_documents: bool) -> v1::UsedStamp {
    let mut used = v1::UsedStamp {
        order_id: stamp.stamping.order.to_string(),
        series_code: stamp.series.to_string(),
        number: stamp.number.get(),
        code,
        stamped_at_ms: super::ms(stamp.stamping.at.0),
        ..Default::default()
    };
    if shows_documents {
        used.document_sha256 = stamp.stamping.document.as_bytes().to_vec();
        used.document_ref = DocumentRef::text_of(stamp.stamping.reference);
        used.sealed_sha256 = stamp.sealed.iter().map(|file| file.as_bytes().to_vec()).collect();
    }
    used
}
