//! Conversion of a REST request to a gRPC call.
//!
//! Only the head is converted at once. The fields are read by a [`Decoder`], which runs after the
//! call has passed the access check and load shedding.

use std::sync::Arc;

use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, ORIGIN};
use hyper::{HeaderMap, Method, Request, StatusCode, Uri};
use prost_reflect::MessageDescriptor;
use serde_json::{Map, Value};
use stampede_consensus::limits;
use stampede_net::balancer::ATTEMPT_TIMEOUT_HEADER;
use stampede_net::errors::Failure;
use stampede_net::subject::Notes;
use tonic::body::Body;

use super::problem::Problem;
use super::routes::{Operation, PathFields};
use super::{JSON, from_json, json_check};
use crate::admission::decoder::Decoder;

/// The call's deadline, in milliseconds from now.
pub(super) const TIMEOUT_HEADER: &str = "Stampede-Timeout-Ms";

pub(super) const NO_DOCUMENTS: &str = "this is a node, which never takes a document: send the PDF \
                                       to a sealer (`stampede sealer`), at \
                                       /v1/accounts/{account_id}/documents";

pub(super) fn to_call(
    operation: &Arc<Operation>,
    path: PathFields,
    request: Request<Body>,
) -> Result<Request<Body>, Problem> {
    let (mut head, body) = request.into_parts();
    if operation.has_body() {
        check_content_type(&head.headers, hyper::body::Body::is_end_stream(&body))?;
    }
    for name in ["grpc-timeout", "grpc-encoding", "grpc-accept-encoding"] {
        head.headers.remove(name);
    }
    let of_call = timeout_ms(&head.headers, TIMEOUT_HEADER)?;
    let of_attempt = timeout_ms(&head.headers, ATTEMPT_TIMEOUT_HEADER)?;
    if let Some(ms) = of_call.into_iter().chain(of_attempt).min() {
        let timeout = format!("{ms}m").parse().expect("digits are a valid header value");
        head.headers.insert("grpc-timeout", timeout);
    }
    let query = head.uri.query().unwrap_or_default().to_owned();
    let mut uri = head.uri.into_parts();
    uri.path_and_query = Some(operation.grpc_path.clone());
    head.uri = Uri::from_parts(uri)
        .map_err(|_| Problem::unsupported(StatusCode::NOT_FOUND, "no such route"))?;
    head.method = Method::POST;
    let operation = operation.clone();
    let notes = Notes::of(&head.extensions);
    let convert = move |body: &[u8]| {
        message(&operation, &path, &query, body).inspect_err(|_| note_body(&notes, body))
    };
    head.extensions.insert(Decoder::Converted(Arc::new(convert)));
    Ok(Request::from_parts(head, body))
}

/// Notes the ids in a path, so that a call is logged with them even if it reaches no service.
pub(super) fn note_path(notes: &Notes, path: &PathFields) {
    let field = |name| path.iter().find(|(key, _)| key == name).map(|(_, id)| id.as_str());
    let mut subject = notes.subject();
    subject.is_unverified = true;
    if let Some(order) = field("order_id") {
        subject.set_order(order);
    }
    if let Some((gateway, payment_id)) = field("gateway").zip(field("payment_id")) {
        subject.set_payment(gateway, payment_id);
    }
}

/// Notes the ids in a body that is no valid message, such as an order with a negative quantity.
fn note_body(notes: &Notes, body: &[u8]) {
    let Ok(fields) = from_json::object(body) else { return };
    let field = |names: [&str; 2]| names.into_iter().find_map(|name| fields.get(name)?.as_str());
    let mut subject = notes.subject();
    subject.is_unverified = false;
    if let Some(order) = field(["order_id", "orderId"]) {
        subject.set_order(order);
    }
    if let Some(account) = field(["account_id", "accountId"]) {
        subject.set_account(account);
    }
    if let Some(payment_id) = field(["payment_id", "paymentId"]) {
        let gateway = fields.get("gateway").and_then(Value::as_str);
        subject.set_payment(gateway.unwrap_or_default(), payment_id);
    }
}

/// Requires a JSON content type, which prevents cross-site request forgery. A page on another site
/// can make a browser send a form or an empty POST, but not a request that declares JSON. An empty
/// POST without `Origin` is exempt, because a browser always sets that header on a POST.
fn check_content_type(headers: &HeaderMap, is_empty: bool) -> Result<(), Problem> {
    let unsupported =
        |message| Err(Problem::unsupported(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
    let declared = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()?.split(';').next());
    let is_json = declared.is_some_and(|kind| kind.trim().eq_ignore_ascii_case(JSON));
    if declared.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/pdf")) {
        return unsupported(NO_DOCUMENTS);
    }
    if !is_json && (!is_empty || headers.contains_key(ORIGIN)) {
        return unsupported(
            "the body must be JSON: send it with the header Content-Type: application/json",
        );
    }
    if headers.get(CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
        return Err(Problem::compressed());
    }
    Ok(())
}

fn timeout_ms(headers: &HeaderMap, name: &'static str) -> Result<Option<u128>, Failure> {
    let Some(header) = headers.get(name) else { return Ok(None) };

    let ms = header.to_str().ok().and_then(|ms| ms.parse::<u128>().ok()).filter(|ms| *ms > 0);
    let ms = ms.ok_or_else(|| {
        Failure::invalid(name, "must be a whole number of milliseconds, such as 2000")
    })?;
    Ok(Some(ms.min(limits::CALL_DEADLINE_MAX.as_millis())))
}

/// Returns the encoded request message.
fn message(
    operation: &Operation,
    path: &PathFields,
    query: &str,
    body: &[u8],
) -> Result<Vec<u8>, Failure> {
    let input = operation.rpc.input();
    let mut fields = match (operation.has_body(), form_urlencoded::parse(query.as_bytes()).next()) {
        (true, None) if path.is_empty() => return from_json::message_of_body(&input, body),
        (true, None) => from_json::object(body)?,
        (true, Some((name, _))) => {
            return Err(Failure::invalid(
                json_check::quoted(&name),
                "must not be in the query: a POST has its fields in the body",
            ));
        }
        (false, _) if body.is_empty() => query_fields(&input, query)?,
        (false, _) => {
            return Err(Failure::invalid(
                "body",
                "must be empty: a GET has its fields in the query",
            ));
        }
    };
    for (name, value) in path {
        if fields.insert(name.clone(), value.clone().into()).is_some_and(|other| other != *value) {
            return Err(Failure::invalid(name, "differs from the one in the path"));
        }
    }
    from_json::message(&input, fields)
}

/// Converts the query's parameters to JSON fields. A list is written as a repeated parameter, or
/// with commas between its items. An empty value counts as absent, because a form sends its blank
/// fields that way.
fn query_fields(input: &MessageDescriptor, query: &str) -> Result<Map<String, Value>, Failure> {
    let mut fields = Map::new();
    for (name, text) in form_urlencoded::parse(query.as_bytes()) {
        let field = from_json::field(input, &name)?;
        if text.is_empty() {
            continue;
        }
        let typed = |text: &str| from_json::parse_parameter(&field.kind(), text);
        let empty = if field.is_list() { Value::Array(Vec::new()) } else { Value::Null };
        match fields.entry(name.as_ref()).or_insert(empty) {
            Value::Array(items) => items.extend(text.split(',').map(typed)),
            unset @ Value::Null => *unset = typed(&text),
            _ => return Err(Failure::invalid(name, "is given twice")),
        }
    }
    Ok(fields)
}
