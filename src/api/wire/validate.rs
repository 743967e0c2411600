//! Request validation: the only place that parses client input into domain values.
//!
//! Nothing is proposed or read until the whole request has passed. An error names the limit and the
//! field's path on the wire, such as `commands[3].place_order.quantity`. The state of a series or
//! an order (known, paid, sold out) is checked by the ledger, not here.

use std::time::Duration;

use stampede_consensus::Consistency;
use stampede_domain::names::InvalidValue;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::series::{SeriesState, SeriesTerms, StateChange};
use stampede_domain::stamping::reference::is_derived_key;
use stampede_domain::stamping::{DocumentRef, StampSource};
use stampede_domain::{
    AccountId, Action, Command, CorrectionReason, DocumentDigest, Gateway, KeyCheck, LedgerTime,
    OrderId, PaymentDetails, PaymentId, PaymentName, PaymentReport, Place, PolicyTerms, Quantity,
    ReversalKind, ReversedAmount, Rupiah, SeriesCode, SettlementReference, StampNumber,
};
use stampede_input::gateway::is_reserved_order_id;
use stampede_input::personal;
use stampede_input::placeholder::is_placeholder;
use stampede_net::errors::Failure;
use stampede_proto::{admin, v1};
use stampede_storage::ledger::StatementQuery;

use crate::limits;
use crate::wire::filters::{OrderFilter, PaymentFilter, Period};

/// An invalid field and the limit that it violates. The name is relative to the field's own
/// message, and [`BadField::under`] prepends the path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadField {
    field: &'static str,
    limit: Limit,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Limit {
    Value(InvalidValue),
    Text(&'static str),
}

impl BadField {
    pub(crate) const fn new(field: &'static str, limit: &'static str) -> Self {
        Self { field, limit: Limit::Text(limit) }
    }

    pub(super) const fn renamed(mut self, field: &'static str) -> Self {
        self.field = field;
        self
    }

    pub(crate) fn in_batch(self, index: usize, command: &v1::Command) -> Failure {
        use v1::command::Command as Kind;
        let name = match command.command {
            Some(Kind::PlaceOrder(_)) => "place_order.",
            Some(Kind::RecordPayment(_)) => "record_payment.",
            Some(Kind::CancelOrder(_)) => "cancel_order.",
            Some(Kind::VoidOrder(_)) => "void_order.",
            Some(Kind::StampDocument(_)) => "stamp_document.",
            Some(Kind::StampFromAccount(_)) => "stamp_from_account.",
            None => "",
        };
        self.under(&format!("commands[{index}].{name}"))
    }

    /// `path` is empty or ends with a dot.
    #[must_use]
    pub(crate) fn under(self, path: &str) -> Failure {
        let field = format!("{path}{}", self.field);
        match self.limit {
            Limit::Value(limit) => Failure::invalid(field, limit),
            Limit::Text(limit) => Failure::invalid(field, limit),
        }
    }
}

impl From<BadField> for Failure {
    fn from(bad: BadField) -> Self {
        bad.under("")
    }
}

impl From<BadField> for tonic::Status {
    fn from(bad: BadField) -> Self {
        Failure::from(bad).status()
    }
}

pub(super) trait Field<T> {
    fn field(self, field: &'static str) -> Result<T, BadField>;
}

impl<T> Field<T> for Result<T, InvalidValue> {
    fn field(self, field: &'static str) -> Result<T, BadField> {
        self.map_err(|limit| BadField { field, limit: Limit::Value(limit) })
    }
}

/// # Errors
/// Names the first invalid field in message order, as do the other functions in this file.
pub fn place_order(request: &v1::PlaceOrderRequest) -> Result<Command, BadField> {
    Ok(Action::PlaceOrder {
        order: new_order_id(&request.order_id)?,
        account: new_account_id(&request.account_id)?,
        series: SeriesCode::new(&request.series_code).field("series_code")?,
        quantity: Quantity::new(request.quantity).field("quantity")?,
    }
    .into())
}

pub fn record_payment(request: &v1::RecordPaymentRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    let order = order_id(&request.order_id)?;
    let amount = Rupiah::payment(request.amount_idr).field("amount_idr")?;

    let fee_idr = u64::try_from(request.fee_idr)
        .map_err(|_| BadField::new("fee_idr", "must not be negative"))?;
    let other_ids = request.other_ids.iter().map(|id| PaymentId::new(id));
    let other_ids = other_ids.collect::<Result<_, _>>().field("other_ids")?;
    let exclusive_id = optional(&request.exclusive_id, PaymentId::new).field("exclusive_id")?;
    let method = match request.method.as_str() {
        "" => None,
        name => Some(payment_method(name)?),
    };

    let details =
        PaymentDetails { fee: Rupiah::from_idr(fee_idr), other_ids, exclusive_id, method };
    details
        .check(amount)
        .map_err(|(field, limit)| BadField { field, limit: Limit::Value(limit) })?;

    Ok(PaymentReport { name: payment, order, amount, details }.into())
}

fn payment_method(name: &str) -> Result<PaymentMethod, BadField> {
    let limit = "must be empty, virtual_account, retail_outlet, qris, gopay, shopeepay, dana, \
                 ovo, linkaja, astrapay, card, kredivo, akulaku or other";
    name.parse().map_err(|_| BadField::new("method", limit))
}

pub(super) const fn reversal_kind(kind: v1::ReversalKind) -> Result<ReversalKind, BadField> {
    match kind {
        v1::ReversalKind::Refund => Ok(ReversalKind::Refund),
        v1::ReversalKind::Chargeback => Ok(ReversalKind::Chargeback),
        v1::ReversalKind::Unspecified => Err(BadField::new("kind", "must be REFUND or CHARGEBACK")),
    }
}

pub fn reverse_payment(request: &admin::ReversePaymentRequest) -> Result<Command, BadField> {
    use admin::reverse_payment_request::Amount;
    Ok(Action::ReversePayment {
        payment: payment_name(&request.gateway, &request.payment_id)?,
        reference: SettlementReference::new(&request.reference).field("reference")?,
        kind: reversal_kind(request.kind())?,
        amount: match request.amount {
            Some(Amount::AmountIdr(idr)) => {
                ReversedAmount::Part(Rupiah::payment(idr).field("amount_idr")?)
            }
            Some(Amount::TotalIdr(idr)) => {
                ReversedAmount::Total(Rupiah::payment(idr).field("total_idr")?)
            }
            None => ReversedAmount::Whole,
        },
    }
    .into())
}

pub fn correct_entry(request: &admin::CorrectEntryRequest) -> Result<Command, BadField> {
    let payment = payment_name(&request.gateway, &request.payment_id)?;
    let v1::Position { log_index, offset } =
        request.entry.ok_or(BadField { field: "entry", limit: Limit::Text("is missing") })?;
    Ok(Action::CorrectEntry {
        payment,
        entry: Place { log_index, offset },
        reason: CorrectionReason::new(&request.reason).field("reason")?,
    }
    .into())
}

pub fn void_for_seller_fault(request: &v1::VoidOrderRequest) -> Result<Command, BadField> {
    void(request, true)
}

pub fn cancel_order(request: &v1::CancelOrderRequest) -> Result<Command, BadField> {
    Ok(Action::CancelOrder { order: order_id(&request.order_id)? }.into())
}

pub fn void_order(request: &v1::VoidOrderRequest) -> Result<Command, BadField> {
    void(request, false)
}

fn void(request: &v1::VoidOrderRequest, is_seller_fault: bool) -> Result<Command, BadField> {
    let order = order_id(&request.order_id)?;
    let names_payment = !request.gateway.is_empty() || !request.payment_id.is_empty();
    let paid_by =
        names_payment.then(|| payment_name(&request.gateway, &request.payment_id)).transpose()?;
    Ok(Action::VoidOrder { order, paid_by, is_seller_fault }.into())
}

pub fn stamp_document(request: &v1::StampDocumentRequest) -> Result<Command, BadField> {
    let order = StampSource::Order(order_id(&request.order_id)?);
    stamp(order, &request.document_sha256, &request.document_ref, request.allow_placeholder)
}

pub fn stamp_from_account(request: &v1::StampFromAccountRequest) -> Result<Command, BadField> {
    let account = StampSource::Account(new_account_id(&request.account_id)?);
    stamp(account, &request.document_sha256, &request.document_ref, request.allow_placeholder)
}

fn stamp(
    source: StampSource,
    sha256: &[u8],
    reference: &str,
    allows_placeholder: bool,
) -> Result<Command, BadField> {
    let document = DocumentDigest::new(sha256).field("document_sha256")?;
    if is_derived_key(document) {
        return Err(BadField::new(
            "document_sha256",
            "is a value that the ledger reserves: send the SHA-256 of the document",
        ));
    }
    if is_placeholder(document.as_bytes()) && !allows_placeholder {
        let limit = "stands for no document: it is all zeros, or the digest of an empty file or \
                     of text such as \"undefined\" (hash the document's bytes, or set \
                     allow_placeholder)";
        return Err(BadField::new("document_sha256", limit));
    }

    Ok(Action::StampDocument { source, document, reference: new_document_ref(reference)? }.into())
}

/// Parses a reference that is to be stored. Empty text means none.
pub fn new_document_ref(text: &str) -> Result<Option<DocumentRef>, BadField> {
    let reference = DocumentRef::optional(text).field("document_ref")?;
    let limit = "must not look like a phone, identity or tax number, because it is stored \
                 permanently (if it is none, prefix it with a letter)";
    if personal::has_personal_form(text) {
        Err(BadField::new("document_ref", limit))
    } else {
        Ok(reference)
    }
}

/// Parses the optional document digest of a verification request.
pub(crate) fn optional_document(bytes: &[u8]) -> Result<Option<DocumentDigest>, BadField> {
    if bytes.is_empty() {
        return Ok(None);
    }
    DocumentDigest::new(bytes).map(Some).field("document_sha256")
}

pub fn order_id(text: &str) -> Result<OrderId, BadField> {
    OrderId::parse(text).field("order_id")
}

pub fn account_id(text: &str) -> Result<AccountId, BadField> {
    AccountId::new(text).field("account_id")
}

fn new_order_id(text: &str) -> Result<OrderId, BadField> {
    let limit = Limit::Text(
        "must not be a UUID of version 8: those are reserved for orders of other systems",
    );
    let order = order_id(text)?;
    if is_reserved_order_id(order) { Err(BadField { field: "order_id", limit }) } else { Ok(order) }
}

/// Rejects ids that look like personal numbers, which must not enter a permanent ledger. Even a
/// refused command stays in the audit trail. Only new writes are checked, so existing log entries
/// stay readable. `issuance::new_ids` checks the part after a portal's prefix.
fn new_account_id(text: &str) -> Result<AccountId, BadField> {
    let limit = Limit::Text(
        "must not be 10 to 16 digits without a letter: that may be a phone or identity number (if \
         it is not, prefix it with a letter)",
    );
    let account = account_id(text)?;
    if personal::has_personal_length(text) {
        Err(BadField { field: "account_id", limit })
    } else {
        Ok(account)
    }
}

pub fn payment_name(gateway: &str, payment_id: &str) -> Result<PaymentName, BadField> {
    Ok(PaymentName {
        gateway: Gateway::new(gateway).field("gateway")?,
        payment_id: PaymentId::new(payment_id).field("payment_id")?,
    })
}

pub(crate) fn consistency(wire: i32) -> Result<Consistency, BadField> {
    match v1::ReadConsistency::try_from(wire) {
        Ok(v1::ReadConsistency::Unspecified | v1::ReadConsistency::Linearizable) => {
            Ok(Consistency::Linearizable)
        }
        Ok(v1::ReadConsistency::Stale) => Ok(Consistency::Stale),
        Err(_) => Err(BadField {
            field: "consistency",
            limit: Limit::Text("must be one of the values of ReadConsistency"),
        }),
    }
}

/// Checks the number of commands in a batch. [`batch_command`] validates each command separately.
pub(crate) fn batch_size(commands: usize) -> Result<(), BadField> {
    if (1..=stampede_domain::limits::BATCH_COMMANDS_MAX).contains(&commands) {
        return Ok(());
    }

    let limit = InvalidValue::Range {
        min: 1,
        max: stampede_domain::limits::BATCH_COMMANDS_MAX as u64,
        got: commands as i128,
    };
    Err(BadField { field: "commands", limit: Limit::Value(limit) })
}

/// # Errors
/// The failure of this command only. The rest of the batch proceeds.
pub(crate) fn batch_command(index: usize, command: &v1::Command) -> Result<Command, Failure> {
    use v1::command::Command as Kind;
    let parsed = match &command.command {
        Some(Kind::PlaceOrder(request)) => place_order(request),
        Some(Kind::RecordPayment(request)) => record_payment(request),
        Some(Kind::CancelOrder(request)) => cancel_order(request),
        Some(Kind::VoidOrder(request)) => void_order(request),
        Some(Kind::StampDocument(request)) => stamp_document(request),
        Some(Kind::StampFromAccount(request)) => stamp_from_account(request),
        None => Err(BadField::new("command", "must be set")),
    };
    parsed.map_err(|bad| bad.in_batch(index, command))
}

/// Parses a key check. The error does not quote the text, in case the caller sent the secret key by
/// mistake.
pub fn key_check(text: &str) -> Result<KeyCheck, BadField> {
    hex::FromHex::from_hex(text).map_err(|_| BadField {
        field: "key_check",
        limit: Limit::Text("must be 16 hexadecimal digits"),
    })
}

/// `key_check` identifies the serial key of the series.
pub fn series_terms(
    request: &admin::OpenSeriesRequest,
    key_check: KeyCheck,
) -> Result<SeriesTerms, BadField> {
    let code = SeriesCode::new(&request.series_code).field("series_code")?;
    let first_number = StampNumber::new(request.first_number).field("first_number")?;
    let capacity = request.capacity;
    let face_value_idr = request.face_value_idr;
    let window_ms = request.payment_window_ms;

    let terms =
        SeriesTerms::new(code, first_number, capacity, face_value_idr, window_ms, key_check);
    let terms = terms.and_then(|terms| terms.with_floor(request.floor));
    terms.map_err(|term| BadField { field: term.field, limit: Limit::Value(term.limit) })
}

pub fn set_series_state(request: &admin::SetSeriesStateRequest) -> Result<Command, BadField> {
    let series = SeriesCode::new(&request.series_code).field("series_code")?;
    let state = match request.state() {
        v1::SeriesState::OnSale => SeriesState::OnSale,
        v1::SeriesState::Paused => SeriesState::Paused,
        v1::SeriesState::Closed => SeriesState::Closed,
        v1::SeriesState::Unspecified => {
            return Err(BadField::new("state", "must be on sale, paused or closed"));
        }
    };
    Ok(Action::SetSeriesState(StateChange { series, state, version: request.version }).into())
}

pub fn set_policy(request: &admin::SetPolicyRequest) -> Result<Command, BadField> {
    let terms =
        PolicyTerms::new(request.version, request.void_refund_percent, request.void_window_ms);
    terms
        .map(|terms| Action::SetPolicy(terms).into())
        .map_err(|term| BadField { field: term.field, limit: Limit::Value(term.limit) })
}

pub fn settle_refund(request: &admin::SettleRefundRequest) -> Result<Command, BadField> {
    Ok(Action::SettleRefund {
        payment: payment_name(&request.gateway, &request.payment_id)?,
        amount: Rupiah::payment(request.amount_idr).field("amount_idr")?,
        reference: SettlementReference::new(&request.reference).field("reference")?,
    }
    .into())
}

pub fn page_size(asked: u32) -> Result<usize, BadField> {
    let max = limits::PAGE_SIZE_MAX;
    match asked {
        0 => Ok(limits::PAGE_SIZE_DEFAULT as usize),
        asked if asked <= max => Ok(asked as usize),
        got => {
            Err(InvalidValue::Range { min: 0, max: max.into(), got: got.into() }).field("page_size")
        }
    }
}

/// Treats an empty string as absent.
fn optional<T>(
    text: &str,
    parse: impl Fn(&str) -> Result<T, InvalidValue>,
) -> Result<Option<T>, InvalidValue> {
    if text.is_empty() { Ok(None) } else { parse(text).map(Some) }
}

/// Parses a range of Unix milliseconds, where 0 means unbounded.
fn period(from: i64, until: i64, names: [&'static str; 2]) -> Result<Period, BadField> {
    let bound = |ms, unset, field| match u64::try_from(ms) {
        Ok(0) => Ok(LedgerTime(unset)),
        Ok(ms) => Ok(LedgerTime(ms)),
        Err(_) => {
            Err(BadField { field, limit: Limit::Text("must be 0 or a Unix time in milliseconds") })
        }
    };

    let period =
        Period { from: bound(from, 0, names[0])?, until: bound(until, u64::MAX, names[1])? };
    if period.from >= period.until {
        return Err(BadField {
            field: names[1],
            limit: Limit::Text("must be later than the start of the period"),
        });
    }
    Ok(period)
}

/// Parses the values of an enum in a filter. Duplicates are rejected, which bounds its length.
pub(super) fn distinct_values<T: TryFrom<i32> + Default + PartialEq>(
    field: &'static str,
    asked: &[i32],
    allowed: &'static str,
) -> Result<Vec<T>, BadField> {
    let mut values = Vec::new();
    for value in asked {
        // 0 is UNSPECIFIED, which is also the default.
        let value = T::try_from(*value)
            .ok()
            .filter(|value| *value != T::default())
            .ok_or(BadField::new(field, allowed))?;
        if values.contains(&value) {
            return Err(BadField::new(field, "must not repeat a value"));
        }
        values.push(value);
    }
    Ok(values)
}

pub(crate) fn order_states(asked: &[i32]) -> Result<Vec<v1::OrderState>, BadField> {
    distinct_values("states", asked, "must be OrderState values other than UNSPECIFIED")
}

pub fn order_filter(request: &admin::ListOrdersRequest) -> Result<OrderFilter, BadField> {
    Ok(OrderFilter {
        states: order_states(&request.states)?,
        account: optional(&request.account_id, AccountId::new).field("account_id")?,
        placed: period(
            request.placed_from_ms,
            request.placed_until_ms,
            ["placed_from_ms", "placed_until_ms"],
        )?,
    })
}

pub fn payment_filter(request: &admin::ListPaymentsRequest) -> Result<PaymentFilter, BadField> {
    Ok(PaymentFilter {
        states: distinct_values(
            "states",
            &request.states,
            "must be PaymentState values other than UNSPECIFIED",
        )?,
        gateway: optional(&request.gateway, Gateway::new).field("gateway")?,
        account: optional(&request.account_id, AccountId::new).field("account_id")?,
        order: optional(&request.order_id, OrderId::parse).field("order_id")?,
        recorded: period(
            request.recorded_from_ms,
            request.recorded_until_ms,
            ["recorded_from_ms", "recorded_until_ms"],
        )?,
    })
}

pub fn statement_query(scope: &admin::StatementScope) -> Result<StatementQuery, BadField> {
    if scope.order_ids.len() > limits::PAGE_SIZE_MAX as usize {
        return Err(BadField::new(
            "statement.order_ids",
            "must not have more ids than a full page",
        ));
    }
    let orders: Result<Vec<_>, _> = scope.order_ids.iter().map(|id| OrderId::parse(id)).collect();
    Ok(StatementQuery {
        gateway: Gateway::new(&scope.gateway).field("statement.gateway")?,
        period: LedgerTime(scope.from_ms)..LedgerTime(scope.until_ms),
        has_transfers: scope.has_transfers,
        orders: orders.field("statement.order_ids")?,
        orders_left: usize::try_from(scope.orders_left).unwrap_or(usize::MAX),
    })
}

/// Parses a page token into the log position from which a list continues. `None` is the first page.
pub fn page_after(token: &str) -> Result<Option<Place>, BadField> {
    if token.is_empty() {
        return Ok(None);
    }

    let place = token.split_once('.').and_then(|(log_index, offset)| {
        Some(Place { log_index: log_index.parse().ok()?, offset: offset.parse().ok()? })
    });
    let limit = Limit::Text("must be empty or a next_page_token");
    place.map(Some).ok_or(BadField { field: "page_token", limit })
}

/// Validates the lifetime of a join token, in milliseconds.
///
/// # Errors
/// `INVALID_FIELD` if it is out of range.
pub fn token_validity(valid_for_ms: i64) -> Result<u64, Failure> {
    let min = stampede_domain::limits::JOIN_TOKEN_VALID_MS_MIN;
    let max = stampede_domain::limits::JOIN_TOKEN_VALID_MS_MAX;
    let valid = u64::try_from(valid_for_ms).ok().filter(|valid| (min..=max).contains(valid));
    valid.ok_or_else(|| {
        Failure::invalid("valid_for_ms", format_args!("must be {min} to {max}, is {valid_for_ms}"))
    })
}

/// # Errors
/// `INVALID_FIELD` if the duration is out of range.
pub fn log_filter_duration(for_ms: i64) -> Result<Duration, Failure> {
    duration_in_range("for_ms", for_ms, Duration::from_secs(1), limits::LOG_FILTER_DURATION_MAX)
}

/// # Errors
/// `INVALID_FIELD` if the interval is out of range.
pub fn metrics_interval(metrics_apart_ms: i64) -> Result<Duration, Failure> {
    duration_in_range(
        "metrics_apart_ms",
        metrics_apart_ms,
        Duration::ZERO,
        limits::DEBUG_METRICS_INTERVAL_MAX,
    )
}

fn duration_in_range(
    field: &'static str,
    given_ms: i64,
    min: Duration,
    max: Duration,
) -> Result<Duration, Failure> {
    let given = u64::try_from(given_ms)
        .ok()
        .map(Duration::from_millis)
        .filter(|given| (min..=max).contains(given));

    let min_ms = min.as_millis();
    let max_ms = max.as_millis();
    given.ok_or_else(|| {
        Failure::invalid(field, format_args!("must be {min_ms} to {max_ms}, is {given_ms}"))
    })
}

pub fn cluster_name(name: &str) -> Result<(), BadField> {
    let max = limits::CLUSTER_NAME_CHARS_MAX;
    if !name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-') {
        return Err(InvalidValue::Characters { allowed: "a-z 0-9 -" }).field("cluster_name");
    }
    if name.is_empty() || name.len() > max {
        return Err(InvalidValue::Length { min: 1, max, got: name.len() }).field("cluster_name");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use strum::IntoEnumIterator;

    use super::*;

    #[test]
    fn unknown_method_is_answered_with_every_known_one() {
        let message = Failure::from(payment_method("QRIS").unwrap_err()).message;
        assert!(PaymentMethod::iter().all(|method| message.contains(method.name())), "{message}");
    }
}
