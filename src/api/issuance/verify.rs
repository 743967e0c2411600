//! Verification of a printed code: its tag, then the state of its stamp in the ledger.

use stampede_consensus::Consistency;
use stampede_domain::serial_code::{self, SerialCode};
use stampede_domain::stamping::{Seals, SerialOrigin};
use stampede_domain::{
    DocumentDigest, LedgerView, Order, Series, SeriesCode, StampNumber, Stamping, drill, restore,
    serial_keys,
};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_proto::v1;
use stampede_storage::StorageError;
use stampede_storage::codec::corrupt;

use super::Issuance;
use crate::ledger_node::LedgerNode;
use crate::wire::{self, validate};

/// A serial code starts with its series code.
const SERIES_CHARS: usize = 3;

/// Returns the series that a code names, whether or not the code is genuine.
pub(super) fn series_of(code: &SerialCode) -> Option<SeriesCode> {
    SeriesCode::new(code.as_str().get(..SERIES_CHARS)?).ok()
}

impl<N: LedgerNode> Issuance<N> {
    pub async fn verify(
        &self,
        request: &v1::VerifySerialRequest,
        call: &Call,
    ) -> Result<v1::VerifySerialResponse, Failure> {
        let consistency = validate::consistency(request.consistency)?;
        let document = validate::optional_document(&request.document_sha256)?;
        let Ok(clean) = serial_code::normalize(&request.code) else { return Ok(mistyped()) };
        let code = clean.as_str();
        if serial_code::verify(&drill::SERIAL_KEY, code).is_ok() && self.handler.drill().is_none() {
            let status = v1::SerialStatus::Test.into();
            return Ok(v1::VerifySerialResponse { status, ..Default::default() });
        }

        let mut stamp = None;
        if let Some(series) = series_of(&clean) {
            stamp = self.handler.stamp_of(series, code);
            if stamp.is_none() {
                // The check may read the ledger, and learn its origin.
                self.handler.check_all_keys(series, call.deadline).await?;
                stamp = self.handler.stamp_of(series, code);
            }
        }
        match stamp {
            Some(stamp) => self.serial_status(code, stamp, document, consistency, call).await,
            None if clean.has_check_as_typed(&request.code) => Ok(forged()),
            None => Ok(mistyped()),
        }
    }

    /// Looks up a code that one of this node's keys has verified. The code is still forged if its
    /// series uses a different key. A serial number in a gap is exempt from that rule, because the
    /// history that a restore lost may have used another key.
    async fn serial_status(
        &self,
        code: &str,
        (series, number): (SeriesCode, StampNumber),
        document: Option<DocumentDigest>,
        consistency: Consistency,
        call: &Call,
    ) -> Result<v1::VerifySerialResponse, Failure> {
        let stamp = v1::VerifySerialResponse {
            code: code.to_owned(),
            series_code: series.to_string(),
            number: number.get(),
            ..Default::default()
        };
        let with_keys = move |view: &N::View| {
            let (found, held) = look_up(view, series, number)?;
            let stamping = held.as_ref().ok().and_then(|(_, stamping, _)| stamping.as_ref());
            let compared = stamping
                .zip(document)
                .map(|(stamping, digest)| compare(view, (series, number), stamping, digest));
            let totals = view.totals()?;
            Ok((
                (serial_keys::of_records(&totals, found.as_ref()), totals.origin),
                found,
                held,
                compared.transpose()?,
            ))
        };
        let (mark, ((keys, origin), series, held, compared)) =
            self.handler.read(consistency, call.budget, with_keys).await?;
        self.handler.cache_ledger_keys(&keys, origin, consistency);
        if let Some(series) = series
            && let key = self.handler.cache_key_check(&series)?.for_codes(series.origin)
            && serial_code::verify(&key, code).is_err()
            && !matches!(held, Err(v1::SerialStatus::Gap))
        {
            return Ok(forged());
        }
        let mut response = v1::VerifySerialResponse { mark: Some(mark), ..stamp };
        let (order, stamping, unconfirmed) = match held {
            Ok(held) => held,
            Err(status) => {
                return Ok(v1::VerifySerialResponse { status: status.into(), ..response });
            }
        };
        // Show the order id only to callers that may see its account. Otherwise anyone who reads a
        // code off a document could find the buyer's other stamps.
        if call.rights.sees_account(&order.account) {
            response.order_id = order.id.to_string();
        }
        response.issued_at_ms = order.issue().map_or(0, |issue| wire::ms(issue.at.0));
        response.unconfirmed = unconfirmed;
        response.face_value_idr = wire::idr(order.value_of(1));
        // A recovery receipt may put a stamping back after its order was voided, so a stamping
        // takes precedence over a void. A restored sale may also be dated after its stamping, so
        // the time of issue is capped at the time of the stamping.
        if let Some(stamping) = stamping {
            response.set_status(v1::SerialStatus::Stamped);
            response.stamped_at_ms = wire::ms(stamping.at.0);
            response.issued_at_ms =
                wire::ms(order.issue().map_or(stamping.at, |issue| issue.at.min(stamping.at)).0);
            response.document_matches = matches!(compared, Some(Match::Document | Match::Seal));
            response.seal_matches = compared == Some(Match::Seal);
            response.seal_may_be_lost = compared == Some(Match::NoneSinceRestore);
        } else if let Some(at) = order.voided_at(number) {
            response.set_status(v1::SerialStatus::Voided);
            response.voided_at_ms = wire::ms(at.0);
        } else {
            response.set_status(v1::SerialStatus::Issued);
        }
        Ok(response)
    }
}

/// The result of comparing a request's digest with the stamped document and its seals.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Match {
    Document,
    Seal,
    None,
    /// The digest matches nothing, but it may belong to a seal that a restore lost.
    NoneSinceRestore,
}

fn compare<V: LedgerView>(
    view: &V,
    (series, number): (SeriesCode, StampNumber),
    stamping: &Stamping,
    digest: DocumentDigest,
) -> Result<Match, V::Error> {
    if digest == stamping.document {
        return Ok(Match::Document);
    }
    if view.get::<Seals>(&(series, number))?.is_some_and(|seals| seals.contains(digest)) {
        return Ok(Match::Seal);
    }
    let is_put_back =
        matches!(stamping.recovery.origin, SerialOrigin::Restored | SerialOrigin::Surplus)
            || (series, number) != (stamping.series, stamping.number);
    let is_from_before = stamping.place.log_index < view.totals()?.restored_at_index;
    Ok(if is_put_back || is_from_before { Match::NoneSinceRestore } else { Match::None })
}

/// A serial number's order, its stamping, and whether it is unconfirmed. `Err` has the status of a
/// serial number that is unknown or in a gap.
type Held = Result<(Order, Option<Stamping>, bool), v1::SerialStatus>;

fn look_up<V: LedgerView<Error = StorageError>>(
    view: &V,
    series: SeriesCode,
    number: StampNumber,
) -> Result<(Option<Series>, Held), StorageError> {
    let Some(holder) = view.holder(series, number)? else {
        let series = view.get::<Series>(&series)?;
        let is_in_gap = restore::is_in_gap(&view.totals()?, series.as_ref(), number);
        return Ok((
            series,
            Err(if is_in_gap { v1::SerialStatus::Gap } else { v1::SerialStatus::Unknown }),
        ));
    };
    let missing =
        |what| corrupt(what, format_args!("the record of {series} {} is missing", number.get()));
    let order = view.get::<Order>(&holder)?.ok_or_else(|| missing("holder index"))?;
    let stamping = match view.document(series, number)? {
        Some(document) => Some(
            view.get::<Stamping>(&(holder, document))?.ok_or_else(|| missing("documents index"))?,
        ),
        None => None,
    };
    let recovery = view.totals()?.recovery;
    let found = view.get::<Series>(&series)?;
    // If the order counts this stamp as used but it has no stamping, a replacement code went onto
    // the document instead. What happened to this serial number is then unknown.
    let is_replaced = order
        .issue()
        .is_some_and(|issue| number.get() < issue.first.get() + u64::from(order.stamped()));
    if stamping.is_none() && is_replaced && recovery.has_begun() {
        return Ok((found, Err(v1::SerialStatus::Gap)));
    }
    let unconfirmed = stamping.is_none()
        && found.as_ref().is_some_and(|found| recovery.is_unconfirmed(&order, found));
    Ok((found, Ok((order, stamping, unconfirmed))))
}

fn forged() -> v1::VerifySerialResponse {
    v1::VerifySerialResponse { status: v1::SerialStatus::Forged.into(), ..Default::default() }
}

/// The response for a mistyped code. Its status is `Forged`, because released clients know no other
/// status for a code that was never issued.
fn mistyped() -> v1::VerifySerialResponse {
    v1::VerifySerialResponse { mistyped: true, ..forged() }
}
