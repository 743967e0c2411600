//! OpenAPI 3.1 document of the sealer's two routes.

use serde_json::{Map, Value, json};
use stampede_transport::rest::openapi::{error, id_header, problem_schema};

use super::request::{ACCOUNT_ROUTE, ORDER_ROUTE, PDF};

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
         1in or 40%.",
    ),
    ("y", "string", "Distance of the label from the top edge, in the same units."),
    ("width", "string", "Width of the label, in the same units."),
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

const HEADERS: [Field; 8] = [
    ("Stampede-Sha256", "string", "SHA-256 of the response's body, in hexadecimal."),
    (
        "Stampede-Sealed-Bytes-Max",
        "integer",
        "Only in a preview: the smallest `max_bytes` that this file meets.",
    ),
    (
        "Stampede-Code",
        "string",
        "The stamp's printed code. A preview has neither this header nor those below.",
    ),
    ("Stampede-Order-Id", "string", "The order that the stamp is from."),
    ("Stampede-Replayed", "boolean", "True if the document already had this stamp."),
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

pub(super) fn document() -> Value {
    let of_account = operation(
        "StampPdfFromAccount",
        "Stamp a PDF with the account's oldest unused stamp",
        "account_id",
    );
    let of_order =
        operation("StampPdfFromOrder", "Stamp a PDF with the order's next stamp", "order_id");
    json!({
        "openapi": "3.1.0",
        "info": { "title": "stampede sealer", "version": env!("CARGO_PKG_VERSION"), "description": INTRODUCTION },
        "servers": [{ "url": "/", "description": "The sealer that served this document." }],
        "paths": { ACCOUNT_ROUTE: { "post": of_account }, ORDER_ROUTE: { "post": of_order } },
        "security": [{ "ApiKey": [] }, {}],
        "components": {
            "schemas": { "Problem": problem_schema() },
            "securitySchemes": {
                "ApiKey": { "type": "http", "scheme": "bearer", "description": "A portal's key from `stampede key create`." },
            },
        },
    })
}

fn operation(id: &str, summary: &str, path_field: &str) -> Value {
    let file = json!({ "schema": { "type": "string", "format": "binary" } });
    let in_path = json!({ "name": path_field, "in": "path", "required": true, "schema": { "type": "string" } });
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
    // Some generators of clients know only the second type.
    let content = json!({ PDF: file, "application/octet-stream": file });
    let stamped =
        json!({ "description": "The stamped file.", "headers": all_headers, "content": content });
    responses.insert("200".to_owned(), stamped);
    json!({
        "operationId": id,
        "summary": summary,
        "tags": ["Documents"],
        "parameters": std::iter::once(in_path).chain(in_query).collect::<Vec<_>>(),
        "requestBody": { "required": true, "content": content },
        "responses": responses,
    })
}
