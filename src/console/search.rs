//! The console's one search box: tries the query as a serial code, an order id and a payment id.

use std::ops::RangeInclusive;

use stampede_api::handler::CodeBudget;
use stampede_api::issuance::Issuance;
use stampede_api::wire;
use stampede_consensus::Consistency;
use stampede_domain::ledger::payment_ids;
use stampede_domain::{Gateway, OrderId, PaymentId, PaymentName};
use stampede_net::errors::Failure;
use stampede_net::security::Rights;
use stampede_net::{Call, methods};
use stampede_proto::admin::{OrderHistory, PaymentMatch, SearchResponse};
use stampede_proto::v1;
use stampede_storage::{RocksView, StorageError};

use super::history::{self, History};
use crate::{Sources, limits};

/// The path of `ScanLedger`. A search shows documents' digests only to callers that may call
/// `ScanLedger`, because a scan would show them the digests anyway.
const SCAN_LEDGER: &str = "/stampede.admin.v1.AdminService/ScanLedger";
/// A stamp's code has 22 letters and digits. Text of about that length is treated as a code.
const CODE_LIKE_CHARS: RangeInclusive<usize> = 20..=24;

/// The possible interpretations of one search text. Several may apply: for example, Midtrans uses
/// the order id as the payment id.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Query {
    code: Option<String>,
    order: Option<OrderId>,
    payment: Option<(Option<Gateway>, PaymentId)>,
}

impl Query {
    fn parse(typed: &str) -> Result<Self, Failure> {
        let text = cleaned(typed)?;
        // The text may be the URL from a stamp's QR image, to which a messaging app may have added
        // parameters.
        let in_address =
            text.rsplit_once("/verify/").and_then(|(_, rest)| rest.split(['?', '#', '/']).next());
        let code = in_address.unwrap_or(text).trim_end_matches('.');
        let is_code_like =
            CODE_LIKE_CHARS.contains(&code.chars().filter(|c| c.is_alphanumeric()).count());
        let order = uuid::Uuid::try_parse(text.trim_end_matches('.'))
            .ok()
            .map(|id| OrderId::from_bytes(id.into_bytes()));
        Ok(Self { code: is_code_like.then(|| code.to_owned()), order, payment: payment_of(text) })
    }
}

/// Checks the length of a query, and trims the punctuation and spaces around it.
pub(super) fn cleaned(typed: &str) -> Result<&str, Failure> {
    if typed.len() > limits::SEARCH_QUERY_BYTES_MAX {
        let limit = format!(
            "must have at most {} bytes, has {}",
            limits::SEARCH_QUERY_BYTES_MAX,
            typed.len()
        );
        return Err(Failure::invalid("query", limit));
    }
    if typed.trim().is_empty() {
        return Err(Failure::invalid(
            "query",
            "must be an id, a serial code, a reference or a digest",
        ));
    }
    // Pasted text often comes with quotes or invisible characters, which are never part of an id. A
    // full stop is kept, because a payment id may end with one.
    Ok(typed.trim_matches(|c: char| !c.is_alphanumeric() && !"._-".contains(c)))
}

pub(super) fn shows_documents(rights: &Rights) -> bool {
    let may_scan =
        |role| methods::find(SCAN_LEDGER).is_some_and(|scan| scan.allowed.includes(role));
    rights.caller().is_none_or(|caller| may_scan(caller.role))
}

pub(super) fn payment_of(text: &str) -> Option<(Option<Gateway>, PaymentId)> {
    let parts: Vec<_> = text
        .split(|c: char| c == '/' || c == ':' || c.is_whitespace())
        .filter(|it| !it.is_empty())
        .collect();
    match parts[..] {
        [id] => Some((None, PaymentId::new(id).ok()?)),
        [gateway, id] => Some((
            Some(Gateway::new(&gateway.to_ascii_lowercase()).ok()?),
            PaymentId::new(id).ok()?,
        )),
        _ => None,
    }
}

#[derive(Default)]
struct Found {
    payments: Vec<(PaymentName, OrderId)>,
    history: Option<History>,
    is_incomplete: bool,
}

pub(super) async fn run(
    sources: &Sources,
    typed: &str,
    call: &Call,
) -> Result<SearchResponse, Failure> {
    let handler = &sources.handler;
    let query = Query::parse(typed)?;
    let mut stamp = None;
    if let Some(code) = query.code.clone() {
        let issuance = Issuance::new(handler.clone(), sources.calls.clone(), sources.stop.clone());
        stamp = Some(
            issuance.verify(&v1::VerifySerialRequest { code, ..Default::default() }, call).await?,
        );
    }
    let holder = stamp.as_ref().and_then(|stamp| OrderId::parse(&stamp.order_id).ok());
    let shows_documents = shows_documents(&call.rights);
    let (mark, view) =
        handler.read(Consistency::Linearizable, call.time_left(), |view| Ok(view.clone())).await?;
    // A search is quick, so it does not queue behind the pages of reports and exports.
    let look_up = move || find(&view, &query, holder, shows_documents);
    let found =
        handler.look_up_page_about("search".to_owned(), call.deadline.into(), look_up).await?;

    let mut response = SearchResponse {
        mark: Some(mark),
        incomplete: found.is_incomplete,
        ..SearchResponse::default()
    };
    // A payment id may look like a stamp's code. If the search found an order, do not also report
    // the text as a forged code.
    response.stamp =
        stamp.filter(|stamp| stamp.status() != v1::SerialStatus::Forged || found.history.is_none());
    let matched = |(name, order): &(_, OrderId)| PaymentMatch {
        payment: Some(wire::payment_name(name)),
        order_id: order.to_string(),
    };
    response.payments = found.payments.iter().map(matched).collect();
    if let Some(History { id, order, events, refunds, now, is_incomplete }) = found.history {
        let codes = match order.as_ref().and_then(|order| order.serials()) {
            Some(range) => {
                let mut budget = CodeBudget::per_response(&call.rights);
                handler.range_with_codes(&range, call.deadline, &mut budget).await?.codes
            }
            None => Vec::new(),
        };
        let order = order.map(|order| wire::order(&order, codes));
        response.history = Some(OrderHistory {
            order_id: id.to_string(),
            order,
            events,
            refunds,
            now_ms: wire::ms(now.0),
        });
        response.incomplete |= is_incomplete;
    }
    Ok(response)
}

fn find(
    view: &RocksView,
    query: &Query,
    holder: Option<OrderId>,
    shows_documents: bool,
) -> Result<Found, StorageError> {
    let mut found = match &query.payment {
        Some((gateway, id)) => find_payments(view, gateway.as_ref(), id)?,
        None => Found::default(),
    };
    let paid_order = found.payments.first().map(|(_, order)| *order);
    for id in query.order.into_iter().chain(holder).chain(paid_order) {
        found.history = history::read(view, id, shows_documents)?;
        if found.history.is_some() {
            break;
        }
    }
    Ok(found)
}

/// Finds the payments that have this id, followed by the payments that had it before a correction.
fn find_payments(
    view: &RocksView,
    gateway: Option<&Gateway>,
    id: &PaymentId,
) -> Result<Found, StorageError> {
    let gateways = match gateway {
        Some(gateway) => vec![gateway.clone()],
        None => view.gateways(limits::SEARCH_GATEWAYS_MAX + 1)?,
    };
    let corrected = view.corrections_page(limits::SEARCH_CORRECTIONS_MAX, |correction| {
        correction.payment.payment_id == *id
            && gateway.is_none_or(|gateway| *gateway == correction.payment.gateway)
    })?;
    let is_incomplete = gateways.len() > limits::SEARCH_GATEWAYS_MAX || corrected.next.is_some();
    let mut payments = Vec::new();
    for gateway in gateways.into_iter().take(limits::SEARCH_GATEWAYS_MAX) {
        let payment = payment_ids::find(view, &PaymentName { gateway, payment_id: id.clone() })?;
        payments.extend(payment.map(|payment| (payment.name, payment.order)));
    }
    for former in
        corrected.records.into_iter().map(|correction| (correction.payment, correction.order))
    {
        if !payments.contains(&former) {
            payments.push(former);
        }
    }
    Ok(Found { payments, history: None, is_incomplete })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: &str = "01912f6e-7c3a-7b21-8d4e-5a6b7c8d9e0f";

    #[test]
    fn order_id_is_read_as_people_paste_it() {
        let pasted = [
            format!(" {ORDER}\n"),
            ORDER.to_uppercase(),
            format!("\"{ORDER}\","),
            format!("\u{200b}{ORDER}."),
            ORDER.replace('-', ""),
        ];
        for typed in pasted {
            let query = Query::parse(&typed).unwrap();
            assert_eq!(query.order, OrderId::parse(ORDER).ok(), "{typed:?}");
        }
    }

    #[test]
    fn payment_is_read_with_or_without_its_gateway() {
        let id = || PaymentId::new("INV-7.").unwrap();
        for typed in ["xendit/INV-7.", "Xendit INV-7.", "xendit: INV-7.", " xendit / INV-7. "] {
            let query = Query::parse(typed).unwrap();
            assert_eq!(query.payment, Some((Gateway::new("xendit").ok(), id())), "{typed:?}");
        }
        assert_eq!(Query::parse("'INV-7.'").unwrap().payment, Some((None, id())));
    }

    #[test]
    fn code_is_taken_from_the_address_in_a_qr_image() {
        for added in ["", "/", "?utm_source=wa", "#top"] {
            let address = format!("https://stamps.example/verify/CPN000000001ABCDEFGHJK{added}");
            let query = Query::parse(&address).unwrap();
            assert_eq!(query.code.as_deref(), Some("CPN000000001ABCDEFGHJK"), "{added}");
        }
        assert_eq!(Query::parse(ORDER).unwrap().code, None);
    }
}
