//! Head of a request to stamp a document: its route, query and headers.

use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, ORIGIN};
use hyper::http::request::Parts;
use hyper::{HeaderMap, StatusCode};
use stampede_api::rest::id_in;
pub(super) use stampede_api::rest::openapi::sealer::{ACCOUNT_ROUTE, ORDER_ROUTE, PDF};
use stampede_api::rest::problem::Problem;
use stampede_api::wire::validate;
use stampede_config::Size;
use stampede_domain::stamping::DocumentRef;
use stampede_domain::{AccountId, OrderId};
use stampede_input as input;
use stampede_input::typed;
use stampede_net::drill_ledger;
use stampede_net::errors::Failure;
use stampede_pdf as pdf;
use stampede_pdf::Length;

use crate::limits::SEALER_QUOTED_CHARS_MAX;

/// The remedy for every body that is not the file itself.
pub(super) const SEND_THE_FILE: &str =
    "send the bytes of the PDF as the whole body, as curl --data-binary @file.pdf does";
const QUERY_KEYS: &str = "page, x, y, width, document_ref, additional, max_bytes and preview";
/// The query keys that are ignored if their value is blank. `preview` is not among them: a blank
/// `preview` means true, so that the request uses no stamp.
const OMITTED_IF_BLANK: [&str; 7] =
    ["page", "x", "y", "width", "document_ref", "additional", "max_bytes"];

/// A route, with the id in it still unchecked.
#[derive(Debug, Clone)]
pub(super) enum Route {
    Account(String),
    Order(String),
}

impl Route {
    pub(super) fn from_path(path: &str) -> Option<Self> {
        let id_of = |route: &str| {
            let (before, _) = route.split_once('{')?;
            let (_, after) = route.split_once('}')?;
            let id =
                path.strip_prefix(before)?.strip_suffix(after).filter(|id| !id.contains('/'))?;
            Some(id_in(id))
        };
        id_of(ACCOUNT_ROUTE).map(Self::Account).or_else(|| id_of(ORDER_ROUTE).map(Self::Order))
    }
}

/// The account or order from which a stamp is taken.
#[derive(Debug, Clone)]
pub(super) enum Source {
    Account(AccountId),
    Order(OrderId),
}

impl TryFrom<&Route> for Source {
    type Error = Failure;

    fn try_from(route: &Route) -> Result<Self, Failure> {
        Ok(match route {
            Route::Account(id) => Self::Account(validate::account_id(id)?),
            Route::Order(id) => Self::Order(validate::order_id(id)?),
        })
    }
}

#[derive(Default)]
pub(super) struct Query {
    pub(super) layout: pdf::Request,
    pub(super) reference: Option<DocumentRef>,
    pub(super) max_bytes: Option<u64>,
    pub(super) is_preview: bool,
}

impl Query {
    pub(super) fn from_head(head: &Parts) -> Result<Self, Failure> {
        let mut query = Self::default();
        let mut seen = Vec::new();
        for pair in head.uri.query().unwrap_or_default().split('&') {
            let Some((key, text)) = form_urlencoded::parse(pair.as_bytes()).next() else {
                continue;
            };
            // An HTML form also sends its empty fields, so ignore them. A key without `=` is not
            // ignored, because the sender meant it as a flag.
            if pair.contains('=')
                && text.trim().is_empty()
                && OMITTED_IF_BLANK.contains(&key.as_ref())
            {
                continue;
            }
            if seen.contains(&key) {
                return Err(Failure::invalid(key, "is given twice"));
            }
            query.set(&key, &text)?;
            seen.push(key);
        }
        Ok(query)
    }

    fn set(&mut self, key: &str, text: &str) -> Result<(), Failure> {
        let invalid = |limit: &str| Failure::invalid(key, limit);
        let length = || {
            text.parse::<Length>()
                .map(Some)
                .map_err(|problem| invalid(&format!("is invalid: {problem}")))
        };
        let flag = || input::boolean(text).ok_or_else(|| invalid("must be true or false"));
        let placement = &mut self.layout.placement;
        match key {
            "page" if text.eq_ignore_ascii_case("last") => placement.page = None,
            "page" => {
                let page = typed::count::<u32>(text).ok().filter(|page| *page > 0);
                placement.page =
                    Some(page.ok_or_else(|| invalid("must be a page number from 1, or `last`"))?);
            }
            "x" => placement.x = length()?,
            "y" => placement.y = length()?,
            "width" => placement.width = length()?,
            "document_ref" => self.reference = validate::new_document_ref(text)?,
            "additional" => self.layout.additional = flag()?,
            "max_bytes" => {
                let bytes =
                    typed::count::<u64>(text).ok().or_else(|| text.parse().ok().map(Size::bytes));
                self.max_bytes = Some(bytes.ok_or_else(|| {
                    invalid("must be a number of bytes, or a size such as 1MB or 900KiB")
                })?);
            }
            // Only this flag is true without a value, because an unintended preview costs no stamp.
            "preview" => self.is_preview = text.is_empty() || flag()?,
            _ => {
                let quoted: String = key.chars().take(SEALER_QUOTED_CHARS_MAX).collect();
                return Err(Failure::invalid(
                    quoted,
                    format!("is not a parameter: there are {QUERY_KEYS}"),
                ));
            }
        }
        Ok(())
    }
}

/// Returns the declared type of the body, without its parameters and in lower case.
pub(super) fn content_type(headers: &HeaderMap) -> String {
    let declared = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()?.split(';').next());
    declared.unwrap_or_default().trim().to_ascii_lowercase()
}

/// Refuses headers that ask for something that the sealer does not support. An unexpected content
/// type is otherwise accepted, because many clients send a default type.
pub(super) fn check_headers(headers: &HeaderMap, query: &Query) -> Result<(), Problem> {
    let unsupported =
        |message: &str| Err(Problem::unsupported(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
    let declared = content_type(headers);
    if declared.starts_with("multipart/") {
        return unsupported(&format!("the body is a multipart form: {SEND_THE_FILE}"));
    }
    if headers
        .get(CONTENT_ENCODING)
        .is_some_and(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity"))
    {
        return Err(Problem::compressed());
    }
    // Guard against cross-site request forgery. A page on another site can make a browser send a
    // form or plain text, but not the content type `application/pdf`.
    if headers.contains_key(ORIGIN) && declared != PDF {
        return unsupported("a browser must send the header Content-Type: application/pdf");
    }
    if headers.contains_key(drill_ledger::METADATA_KEY) {
        return Err(Failure::invalid(
            drill_ledger::METADATA_KEY,
            "must not be sent: a sealer uses only real stamps",
        )
        .into());
    }
    if headers.contains_key("idempotency-key") && query.reference.is_none() {
        let limit = "has no effect here: put the key in the query as document_ref, which makes a \
                     retry safe";
        return Err(Failure::invalid("Idempotency-Key", limit).into());
    }
    Ok(())
}
