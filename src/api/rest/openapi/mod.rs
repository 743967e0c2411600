//! The OpenAPI 3.1 document, generated from the table of methods and the protobuf descriptors. Its
//! descriptions are the comments of the proto files.

mod hints;
mod page;
mod prose;
mod schemas;
pub mod sealer;
mod topics;

use bytes::Bytes;
use hyper::Response;
use prose::comment;
use prost_reflect::{DescriptorPool, FieldDescriptor};
use schemas::Schemas;
use serde_json::{Map, Value, json};
use stampede_consensus::limits;
use stampede_net::errors::Effect;
use stampede_net::methods::{Allowed, Output};
use tonic::body::Body;

use super::request::TIMEOUT_HEADER;
use super::routes::{Operation, Router};
use super::{JSON, OPENAPI_PATH, problem};

const INTRODUCTION: &str = "Sells and issues serial-numbered electronic stamps. Every node \
                            accepts every request. Send an API key as `Authorization: Bearer KEY`.

Every write is idempotent by ids that the caller chooses. A repeat returns the first result, and \
                            its `present` tells the state now.

After an error, decide by the problem's `effect`: `none` is a refusal, and `retry` and `unknown` \
                            mean that the same request must be sent again. A response that is not \
                            a problem, and a broken connection, count as `unknown`. Every \
                            response has an `X-Request-Id` to quote to the operator.

Amounts are whole rupiah, times are Unix milliseconds, and bytes are hexadecimal. Responses may \
                            gain fields and enum values.";

/// Each error status, with its name among the components, and its meaning.
const ERRORS: [(u16, &str, &str); 11] = [
    (400, "Invalid", "A field is invalid. `field` names it."),
    (401, "Unauthenticated", "The credentials are missing, unknown, expired or revoked."),
    (
        403,
        "NotPermitted",
        "The caller's role does not allow this, or the request came in plaintext.",
    ),
    (404, "NotFound", "The record or the route does not exist."),
    (409, "Refused", "The ledger refused the request. `reason` says why."),
    (413, "TooLarge", "The body is too large."),
    (415, "NotJson", "The body is compressed, or is not declared as JSON."),
    (
        429,
        "Overloaded",
        "The request was shed or a quota is used up, and nothing was done. Send it again after \
         `Retry-After`.",
    ),
    (500, "Failed", "The request may have taken effect. Send it again, to another node."),
    (503, "Unavailable", "Nothing was done. Send the request again, to another node."),
    (504, "OutcomeUnknown", "The request may have taken effect. Send it again."),
];

/// The document and the page that describe a port.
pub(super) struct Reference {
    document: Bytes,
    page: Bytes,
}

impl Reference {
    pub(super) fn for_router(router: &Router) -> Self {
        Self::new(&document(router))
    }

    fn new(document: &Value) -> Self {
        Self { document: format!("{document:#}\n").into(), page: page::render(document).into() }
    }

    pub(super) fn at(&self, path: &str) -> Option<Response<Body>> {
        Some(match path {
            OPENAPI_PATH | "/v1/openapi.json" => {
                stampede_web::response(JSON, self.document.clone())
            }
            "/" | "/docs/" => stampede_web::redirect(page::PATH),
            page::PATH => stampede_web::protected(stampede_web::HTML, self.page.clone()),
            page::STYLE_PATH => stampede_web::protected("text/css; charset=utf-8", page::STYLE),
            page::ICON_PATH => stampede_web::protected("image/svg+xml", page::ICON),
            _ => return None,
        })
    }
}

fn document(router: &Router) -> Value {
    let mut paths = Map::new();
    let mut schemas = Schemas::default();
    for operation in router.operations() {
        let mut described = describe(operation, &mut schemas);
        let method = operation.route.method.to_ascii_lowercase();
        if let Some((tag, summary)) = topics::tag_and_summary(&operation.id) {
            described["summary"] = summary.into();
            described["tags"] = json!([tag]);
        }
        paths.entry(&operation.path).or_insert_with(|| json!({}))[method] = described;
    }
    paths.extend(sealer::paths_for_node());
    let webhooks =
        router.operations().next().and_then(|any| webhooks(any.rpc.parent_pool(), &mut schemas));
    let mut schemas = schemas.into_components();
    schemas.insert("Problem".to_owned(), problem_schema());
    let tags = topics::TOPICS.map(|(name, text, _)| json!({ "name": name, "description": text }));
    json!({
        "openapi": "3.1.0",
        "info": { "title": "stampede", "version": env!("CARGO_PKG_VERSION"), "description": INTRODUCTION },
        "servers": [
            { "url": "/", "description": "The node that served this document." },
            { "url": "https://{node}", "description": "Any node.", "variables": { "node": { "default": "localhost:7700" } } },
        ],
        "tags": tags,
        "webhooks": webhooks.unwrap_or_else(|| json!({})),
        "paths": paths,
        "security": [{ "ApiKey": [] }, { "ClientCertificate": [] }, {}],
        "components": {
            "schemas": schemas,
            "responses": ERRORS.iter().map(|(status, name, meaning)| ((*name).to_owned(), error(*status, meaning))).collect::<Map<_, _>>(),
            "parameters": { "Timeout": {
                "name": TIMEOUT_HEADER,
                "in": "header",
                "description": format!("Deadline in milliseconds. Longer ones are capped at {}.", limits::CALL_DEADLINE_MAX.as_millis()),
                "schema": { "type": "integer", "minimum": 1, "default": limits::CALL_DEADLINE_DEFAULT.as_millis() },
            } },
            "securitySchemes": {
                "ApiKey": { "type": "http", "scheme": "bearer", "description": "A key from `stampede key create`." },
                "ClientCertificate": { "type": "mutualTLS", "description": "A certificate from `stampede cert create-client`." },
            },
        },
    })
}

fn describe(operation: &Operation, schemas: &mut Schemas) -> Value {
    let rpc = &operation.rpc;
    let input = operation.rpc.input();
    let (in_path, others): (Vec<_>, Vec<_>) =
        input.fields().partition(|field| operation.path_fields().any(|name| name == field.name()));
    let mut parameters: Vec<_> =
        in_path.iter().map(|field| parameter(field, "path", schemas)).collect();
    if !operation.has_body() {
        parameters.extend(others.iter().map(|field| parameter(field, "query", schemas)));
    }
    parameters.push(json!({ "$ref": "#/components/parameters/Timeout" }));
    let content = match operation.route.output {
        Output::Json => json!({ JSON: { "schema": schemas.response(&rpc.output()) } }),
        // Some client generators return the bytes only if `application/octet-stream` is listed.
        Output::Image => json!({
            "image/png": {},
            "image/svg+xml": {},
            "application/octet-stream": { "schema": { "type": "string", "format": "binary" } },
        }),
    };
    let description = comment(&rpc.parent_file(), rpc.path());
    let is_refusable = operation.has_body() || description.contains("409 `");
    let errors = ERRORS.iter().filter(|(status, ..)| match status {
        409 => is_refusable,
        413 | 415 => operation.has_body(),
        _ => true,
    });
    let mut responses: Map<_, _> = errors
        .map(|(status, name, _)| {
            (status.to_string(), json!({ "$ref": format!("#/components/responses/{name}") }))
        })
        .collect();
    let success = if operation.route.output == Output::Image {
        "The image, as PNG or SVG."
    } else {
        "Success."
    };
    responses.insert(
        "200".to_owned(),
        json!({ "description": success, "headers": id_header(), "content": content }),
    );
    let mut described = json!({
        "operationId": operation.id,
        "description": description,
        "parameters": parameters,
        "responses": responses,
    });
    if operation.has_body() && !others.is_empty() {
        let schema = schemas.request(&input, &others);
        // A void took no body before it could name its payment.
        let is_required = input.name() != "VoidOrderRequest";
        described["requestBody"] =
            json!({ "required": is_required, "content": { JSON: { "schema": schema } } });
    }
    match operation.allowed {
        Allowed::Roles(roles) => {
            described["x-roles"] = roles.iter().map(|role| role.name()).collect()
        }
        _ => described["security"] = json!([]),
    }
    described
}

/// Describes the request with which a cluster delivers an event.
fn webhooks(pool: &DescriptorPool, schemas: &mut Schemas) -> Option<Value> {
    let text = |description: &str| json!({ "type": "string", "description": description });
    let header = |(name, text): (&str, &str)| json!({ "name": name, "in": "header", "required": true, "description": text, "schema": { "type": "string" } });
    let headers = [
        ("webhook-id", "The event's `id`."),
        ("webhook-timestamp", "The time of this delivery, in Unix seconds."),
        ("webhook-signature", "Verify it with a Standard Webhooks library."),
    ];
    let properties = json!({
        "type": text("The event's `type`."),
        "timestamp": text("The event's time, as in RFC 3339."),
        "data": schemas.response(&pool.get_message_by_name("stampede.v1.Event")?),
    });
    let body = json!({ "type": "object", "required": ["type", "timestamp", "data"], "properties": properties });
    Some(json!({ "event": { "post": {
        "operationId": "ReceiveEvent",
        "summary": "Receive an event",
        "description": "Sent to the endpoint that an admin has set for the portal: at least once, and in any order.",
        "security": [],
        "parameters": headers.map(header),
        "requestBody": { "required": true, "content": { JSON: { "schema": schemas.named("WebhookBody", body) } } },
        "responses": { "200": { "description": "Any 2xx acknowledges the event. After any other status it is sent again." } },
    } } }))
}

fn id_header() -> Value {
    json!({ "X-Request-Id": { "description": "The id by which the log knows this request.", "schema": { "type": "string" } } })
}

fn parameter(field: &FieldDescriptor, place: &str, schemas: &mut Schemas) -> Value {
    let mut described = json!({
        "name": field.name(),
        "in": place,
        "required": place == "path",
        "description": comment(&field.parent_file(), field.path()),
        "schema": schemas.request_field(field),
    });
    if place == "query" {
        described["allowEmptyValue"] = true.into();
    }
    described
}

fn error(status: u16, meaning: &str) -> Value {
    let content =
        json!({ problem::CONTENT_TYPE: { "schema": { "$ref": "#/components/schemas/Problem" } } });
    let mut described =
        json!({ "description": meaning, "headers": id_header(), "content": content });
    if [429, 503].contains(&status) {
        let header = json!({ "description": "`retry_after_ms`, rounded up to seconds.", "required": true, "schema": { "type": "integer" } });
        described["headers"]["Retry-After"] = header;
    }
    described
}

fn problem_schema() -> Value {
    let text = |description: &str| json!({ "type": "string", "description": description });
    json!({
        "type": "object",
        "description": "Problem details, as in RFC 9457.",
        "required": ["type", "title", "status", "detail", "reason", "effect", "metadata"],
        "properties": {
            "type": text("The reason, as a URI."),
            "title": text("The reason, in words."),
            "status": { "type": "integer", "description": "The HTTP status." },
            "detail": text("The cause, for people. Its wording may change."),
            "reason": text("Stable name of the cause, such as STOCK_EXHAUSTED."),
            "effect": {
                "type": "string",
                "enum": ([Effect::None, Effect::Retry, Effect::Unknown].map(Effect::name)),
                "description": "`none`: refused. `retry`: not done. `unknown`: it may have taken effect.",
            },
            "field": text("The field that is invalid, or that differs from the earlier request with this id."),
            "request_id": text("The same as the header `X-Request-Id`."),
            "retry_after_ms": { "type": "integer", "description": "How long to wait before sending the request again." },
            "metadata": {
                "type": "object",
                "additionalProperties": { "type": "string" },
                "description": "Further facts, such as `leader_address`.",
            },
        },
    })
}
