//! OpenAPI description of a sealer's two routes. A sealer serves it as a document of its own. A
//! node includes it with the node's routes, so that a portal reads one page and generates one
//! client.

use std::sync::LazyLock;

use hyper::Response;
use serde_json::{Map, Value, json};
use tonic::body::Body;

use super::{Reference, error, hints, id_header, problem_schema, topics};

pub const PDF: &str = "application/pdf";
pub const ACCOUNT_ROUTE: &str = "/v1/accounts/{account_id}/documents";
pub const ORDER_ROUTE: &str = "/v1/orders/{order_id}/documents";
/// The generic media type of a file. Some client generators know no other type for files.
pub(super) const BYTES: &str = "application/octet-stream";

const INTRODUCTION: &str =
    "Stamps a PDF: the response is the same file, with a label and a signature appended.

After an error, decide by the problem's `effect`: `none` is a refusal that used no stamp, and \
     `retry` and `unknown` mean that the same request must be sent again, to any sealer. A \
     response that is not a problem, and a broken connection, count as `unknown`. A repeat with \
     the same bytes never uses a second stamp.";

/// Name, type and description.
type Field = (&'static str, &'static str, &'static str);

const QUERY: [Field; 8] = [
    ("page", "integer", "Page of the label, from 1. The default is the last."),
    (
        "x",
        "string",
        "Distance of the label from the left edge of the page as displayed, such as 72pt, 25mm, \
         1in or 40%. The default is a blank place, in the centre if possible.",
    ),
    (
        "y",
        "string",
        "Distance of the label from the top edge, in the same units. The default is the lowest \
         blank place.",
    ),
    ("width", "string", "Width of the label, in the same units: 19mm to 60mm on A4."),
    (
        "document_ref",
        "string",
        "Your own name for this stamp, unique within the account: up to 64 of A-Z a-z 0-9 . _ - : \
         /. A repeat with the same reference never uses a second stamp, even if the document was \
         rendered again.",
    ),
    ("additional", "boolean", "Allows a further stamp on a file that is already stamped."),
    (
        "max_bytes",
        "integer",
        "Refuses, before a stamp is used, if the stamped file might be larger.",
    ),
    (
        "preview",
        "boolean",
        "Returns the file with a specimen label and no signature, and uses no stamp.",
    ),
];

const HEADERS: [Field; 9] = [
    (
        "Stampede-Notice",
        "string",
        "Only if the buyer should look at the page, for example because the label is very small. \
         Changing it uses no stamp.",
    ),
    ("Stampede-Sha256", "string", "SHA-256 of the response's body, in hexadecimal."),
    (
        "Stampede-Sealed-Bytes-Max",
        "integer",
        "Only in a preview: the smallest `max_bytes` that this file meets.",
    ),
    ("Stampede-Code", "string", "The stamp's printed code. A preview has no header about a stamp."),
    ("Stampede-Order-Id", "string", "The order that the stamp is from."),
    (
        "Stampede-Replayed",
        "boolean",
        "True if the ledger already had this stamping. A first request can get it too, so no \
         action may depend on it.",
    ),
    (
        "Stampede-Stamped-At-Ms",
        "integer",
        "The ledger's time of the stamping, in Unix milliseconds.",
    ),
    (
        "Stampede-Seals-Left",
        "integer",
        "How many more files, such as with a moved label, could be made with this stamp.",
    ),
    (
        "Stampede-Recovery-Receipt",
        "string",
        "Keep this: after a restore, it puts the seal, the stamping and its sale back.",
    ),
];

const ERRORS: [(u16, &str); 11] = [
    (400, "A parameter or a header is invalid. `field` names it."),
    (401, "The API key is missing, unknown or revoked. A client certificate is not enough."),
    (403, "The key's role, or its portal, does not allow this."),
    (404, "The order does not exist."),
    (
        409,
        "The ledger refused the request, such as with BALANCE_EXHAUSTED, DOCUMENT_REF_REUSED or \
         SEALS_FULL.",
    ),
    (413, "FILE_TOO_LARGE for this sealer, or RESULT_TOO_LARGE for `max_bytes`."),
    (415, "The body is a multipart form, or is compressed."),
    (
        422,
        "The file cannot be stamped, or the label does not fit. `reason` says why, and `detail` \
         what to do.",
    ),
    (429, "The request was shed, and no stamp was used. Send it again."),
    (503, "No stamp was used. Send the request again."),
    (504, "A stamp may have been used. Send the same request again to get the file."),
];

/// Returns the page or document that a sealer serves at a path, if there is one.
pub fn page(path: &str) -> Option<Response<Body>> {
    static REFERENCE: LazyLock<Reference> = LazyLock::new(|| Reference::new(&document()));
    REFERENCE.at(path)
}

/// Returns the sealer's routes for a node's document. Each gets a note that a sealer serves it.
pub(super) fn paths_for_node() -> Map<String, Value> {
    let mut paths = paths();
    for methods in paths.values_mut() {
        let post = &mut methods["post"];
        post["description"] =
            format!("Send this to a sealer, not to a node. {INTRODUCTION}").into();
        post["security"] = json!([{ "ApiKey": [] }, {}]);
        post["servers"] = json!([{
            "url": "https://{sealer}",
            "description": "Any sealer.",
            "variables": { "sealer": { "default": "localhost:7705" } },
        }]);
    }
    paths
}

fn paths() -> Map<String, Value> {
    let mut paths = Map::new();
    for (route, id, field, example) in [
        (ACCOUNT_ROUTE, "StampPdfFromAccount", "account_id", hints::ACCOUNT),
        (ORDER_ROUTE, "StampPdfFromOrder", "order_id", hints::ORDER),
    ] {
        let schema = json!({ "type": "string", "examples": [example] });
        let in_path = json!({ "name": field, "in": "path", "required": true, "schema": schema });
        paths.insert(route.to_owned(), json!({ "post": operation(id, in_path) }));
    }
    paths
}

fn document() -> Value {
    json!({
        "openapi": "3.1.0",
        "info": { "title": "stampede sealer", "version": env!("CARGO_PKG_VERSION"), "description": INTRODUCTION },
        "servers": [{ "url": "/", "description": "The sealer that served this document." }],
        "paths": paths(),
        "security": [{ "ApiKey": [] }, {}],
        "components": {
            "schemas": { "Problem": problem_schema() },
            "securitySchemes": {
                "ApiKey": { "type": "http", "scheme": "bearer", "description": "A portal's key from `stampede key create`." },
            },
        },
    })
}

fn operation(id: &str, in_path: Value) -> Value {
    let (tag, summary) = topics::tag_and_summary(id).expect("both routes have a topic");
    let file = json!({ "schema": { "type": "string", "format": "binary" } });
    let in_query =
        QUERY.map(|(name, kind, text)| json!({ "name": name, "in": "query", "description": text, "schema": { "type": kind } }));
    let headers = HEADERS.map(|(name, kind, text)| {
        (name.to_owned(), json!({ "description": text, "schema": { "type": kind } }))
    });
    let mut responses: Map<_, _> = ERRORS
        .iter()
        .map(|(status, meaning)| (status.to_string(), error(*status, meaning)))
        .collect();
    let mut all_headers = id_header();
    headers.into_iter().for_each(|(name, header)| all_headers[name] = header);
    let content = json!({ PDF: file, BYTES: file });
    // Leave out the PDF media type, because client generators warn of a request type that they do
    // not know.
    let body = json!({ BYTES: file });
    let stamped =
        json!({ "description": "The stamped file.", "headers": all_headers, "content": content });
    responses.insert("200".to_owned(), stamped);
    json!({
        "operationId": id,
        "summary": summary,
        "tags": [tag],
        "x-roles": ["portal"],
        "parameters": std::iter::once(in_path).chain(in_query).collect::<Vec<_>>(),
        "requestBody": { "required": true, "content": body },
        "responses": responses,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_has_both_routes_and_links_only_to_what_a_sealer_serves() {
        let reference = Reference::new(&document());
        let html = String::from_utf8_lossy(&reference.page);
        assert_eq!(html.matches("curl &quot;$SEALER/v1/").count(), 2);
        assert!(html.contains("Stampede-Recovery-Receipt") && !html.contains("Webhooks"));
        for link in html.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next()) {
            match link.strip_prefix('#') {
                Some(id) => assert!(html.contains(&format!(" id=\"{id}\"")), "{link}"),
                None => assert!(page(link).is_some(), "{link}"),
            }
        }
    }
}
