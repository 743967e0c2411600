//! The reference page: the OpenAPI document as HTML, without a script or an outside resource.

use serde_json::{Map, Value};

use super::sealer::{BYTES, PDF};
use super::topics::TOPICS;
use crate::rest::{JSON, OPENAPI_PATH};

pub(in crate::rest) const PATH: &str = "/docs";
pub(in crate::rest) const STYLE_PATH: &str = "/docs/reference.css";
pub(in crate::rest) const STYLE: &str = include_str!("reference.css");
pub(super) const ICON_PATH: &str = "/docs/icon.svg";
pub(super) const ICON: &str = include_str!("../../../web/shared/icon.svg");

pub(in crate::rest) fn render(document: &Value) -> String {
    let mut contents = String::new();
    let mut main = String::new();
    for (tag, description, listed) in TOPICS {
        let operations: Vec<_> = listed.iter().filter_map(|(id, _)| find(document, id)).collect();
        if operations.is_empty() {
            continue;
        }
        let link = |(.., it): &Operation<'_>| {
            format!("<li><a href=\"#{}\">{}</a>", text(&it["operationId"]), text(&it["summary"]))
        };
        contents += &format!(
            "<li><a href=\"#{tag}\">{tag}</a><ul>{}</ul>",
            operations.iter().map(link).collect::<String>()
        );
        main += &format!("<h2 id=\"{tag}\">{tag}</h2>{}", markdown(description));
        main.extend(operations.into_iter().map(|it| operation(document, it)));
    }
    let components = &document["components"];
    let webhook =
        |(_, it): (&String, &Value)| operation(document, ("your endpoint", "post", &it["post"]));
    for (title, html) in [
        ("Webhooks", members(&document["webhooks"]).map(webhook).collect()),
        ("Errors", shared_errors(components)),
        (
            "Types",
            members(&components["schemas"])
                .map(|(name, it)| named_type(name, it))
                .collect::<String>(),
        ),
    ] {
        if html.is_empty() {
            continue;
        }
        contents += &format!("<li><a href=\"#{title}\">{title}</a>");
        main += &format!("<h2 id=\"{title}\">{title}</h2>{html}");
    }
    format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" \
         content=\"width=device-width, initial-scale=1\"><title>stampede API \
         reference</title><link rel=\"icon\" href=\"{ICON_PATH}\"><link \
         rel=\"stylesheet\" href=\"{STYLE_PATH}\"><header><h1>stampede API \
         reference</h1><p>Version {} · <a href=\"{OPENAPI_PATH}\">OpenAPI document</a></p>{}<p>In \
         the examples, <code>$NODE</code> is the URL of a node, and <code>$SEALER</code> that of \
         a sealer.</p></header><nav \
         aria-label=\"Contents\"><ul>{contents}</ul></nav><main>{main}</main></html>\n",
        text(&document["info"]["version"]),
        described(&document["info"]),
    )
}

/// A path, an HTTP method, and their description.
type Operation<'a> = (&'a str, &'a str, &'a Value);

fn find<'a>(document: &'a Value, id: &str) -> Option<Operation<'a>> {
    members(&document["paths"]).find_map(|(path, methods)| {
        members(methods)
            .find(|(_, it)| it["operationId"] == id)
            .map(|(method, it)| (path.as_str(), method.as_str(), it))
    })
}

fn operation(document: &Value, (path, method, it): Operation<'_>) -> String {
    let id = text(&it["operationId"]);
    let verb = method.to_ascii_uppercase();
    let mut html = format!(
        "<section id=\"{id}\"><h3>{}</h3><p class=\"route\"><b class=\"{method}\">{verb}</b> \
         <code>{}</code></p>",
        text(&it["summary"]),
        escape(path).replace('/', "<wbr>/"),
    );
    let roles: Vec<_> = items(&it["x-roles"]).map(text).collect();
    let roles = if roles.is_empty() {
        String::new()
    } else {
        format!(" · Roles: {}, admin", roles.join(", "))
    };
    html += &format!("<p class=\"note\">{id}{roles}</p>{}", described(it));
    let parameter = |it: &Value| {
        field(&text(&it["name"]), &it["schema"], it["required"] == true, &described(it))
    };
    html += &list(
        "Parameters",
        items(&it["parameters"]).filter(|it| it["name"].is_string()).map(parameter).collect(),
    );
    let body = resolved(document, &it["requestBody"]["content"][JSON]["schema"]);
    html += &list("Body", fields(body, true));
    if takes_file(it) {
        html += "<h4>Body</h4><p>The bytes of the PDF.</p>";
    }
    let success = &it["responses"]["200"];
    html += &match fields(resolved(document, &success["content"][JSON]["schema"]), false) {
        fields if fields.is_empty() => format!("<h4>Response</h4>{}", described(success)),
        fields => list("Response", fields),
    };
    if takes_file(it) {
        html += &headers_and_errors(&it["responses"]);
    }
    if path.starts_with('/') {
        html += &format!(
            "<h4>Example</h4><pre tabindex=\"0\">{}</pre>",
            escape(&example(path, method, it, body))
        );
    }
    html + "</section>"
}

/// Whether the request body is a file, which is true only for a sealer's routes.
fn takes_file(operation: &Value) -> bool {
    operation["requestBody"]["content"][BYTES].is_object()
}

/// Renders the response headers and the errors of a sealer's route. A sealer states its result in
/// headers, and has errors of its own.
fn headers_and_errors(responses: &Value) -> String {
    let headers = members(&responses["200"]["headers"])
        .map(|(name, header)| field(&escape(name), &header["schema"], false, &described(header)));
    let errors = members(responses)
        .filter(|(status, _)| status.as_str() != "200")
        .map(|(status, error)| format!("<dt><code>{status}</code><dd>{}", described(error)));
    [list("Response headers", headers.collect()), list("Errors", errors.collect())].concat()
}

/// Returns a curl command with the required fields.
fn example(path: &str, method: &str, operation: &Value, body: &Value) -> String {
    let value = |name: &str, schema: &Value| {
        schema["examples"].get(0).cloned().unwrap_or_else(|| name.to_uppercase().into())
    };
    let mut url = path.to_owned();
    for parameter in items(&operation["parameters"]).filter(|it| it["in"] == "path") {
        let name = parameter["name"].as_str().unwrap_or_default();
        url = url.replace(
            &format!("{{{name}}}"),
            value(name, &parameter["schema"]).as_str().unwrap_or_default(),
        );
    }
    let server = if takes_file(operation) { "$SEALER" } else { "$NODE" };
    let mut command = format!("curl \"{server}{url}\"");
    if operation["x-roles"].is_array() {
        command += " \\\n  -H \"Authorization: Bearer $KEY\"";
    }
    if takes_file(operation) {
        command += &format!(" \\\n  -H 'Content-Type: {PDF}'");
        command += " \\\n  --fail-with-body --data-binary @letter.pdf --output stamped.pdf";
    } else if method == "post" {
        let required = items(&body["required"]).filter_map(Value::as_str);
        let fields: Map<_, _> = required
            .map(|name| (name.to_owned(), value(name, &body["properties"][name])))
            .collect();
        command += &format!(
            " \\\n  -H 'Content-Type: application/json' \\\n  -d '{:#}'",
            Value::Object(fields)
        );
    }
    command
}

fn shared_errors(components: &Value) -> String {
    if components["responses"].is_null() {
        return String::new();
    }
    let problem = "<p>Each has a <a href=\"#Problem\">Problem</a> as its body.</p>";
    let row = |(status, _, meaning): (u16, &str, &str)| {
        format!("<dt><code>{status}</code><dd>{}", markdown(meaning))
    };
    format!("{problem}<section><dl>{}</dl></section>", super::ERRORS.map(row).concat())
}

fn named_type(name: &str, schema: &Value) -> String {
    let values: Vec<_> =
        items(&schema["enum"]).map(|value| format!("<code>{}</code>", text(value))).collect();
    let values = if values.is_empty() {
        String::new()
    } else {
        format!("<p>Values: {}.</p>", values.join(", "))
    };
    let fields = fields(schema, schema["additionalProperties"] == false);
    format!(
        "<section id=\"{0}\"><h3>{0}</h3>{values}{1}<dl>{fields}</dl></section>",
        escape(name),
        described(schema)
    )
}

/// Renders an object's fields. A request's list labels the required fields, and a response's list
/// labels the fields that may be absent.
fn fields(object: &Value, is_request: bool) -> String {
    let row = |(name, schema): (&String, &Value)| {
        let is_required = items(&object["required"]).any(|it| it == name);
        let note = if is_request || is_required {
            ""
        } else {
            " <span class=\"note\">may be absent</span>"
        };
        field(&escape(name), schema, is_request && is_required, &described(schema)).replacen(
            "<dd>",
            &format!("{note}<dd>"),
            1,
        )
    };
    let (required, optional): (Vec<_>, Vec<_>) = members(&object["properties"])
        .partition(|(name, _)| items(&object["required"]).any(|it| it == *name));
    required.into_iter().chain(optional).map(row).collect()
}

fn field(name: &str, schema: &Value, is_required: bool, description: &str) -> String {
    let note = if is_required { " <span class=\"required\">required</span>" } else { "" };
    format!(
        "<dt><code>{name}</code> <span class=\"note\">{}</span>{note}<dd>{description}",
        type_of(schema)
    )
}

fn type_of(schema: &Value) -> String {
    match (referred(schema).or_else(|| referred(&schema["anyOf"][0])), &schema["type"]) {
        (Some(name), _) => format!("<a href=\"#{0}\">{0}</a>", escape(name)),
        (None, kind) if kind == "array" || kind[0] == "array" => {
            format!("list of {}", type_of(&schema["items"]))
        }
        (None, kind) => text(kind.get(0).unwrap_or(kind)),
    }
}

fn list(title: &str, rows: String) -> String {
    if rows.is_empty() { rows } else { format!("<h4>{title}</h4><dl>{rows}</dl>") }
}

fn referred(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.strip_prefix("#/components/schemas/")
}

fn resolved<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    referred(schema).map_or(schema, |name| &document["components"]["schemas"][name])
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn described(object: &Value) -> String {
    markdown(object["description"].as_str().unwrap_or_default())
}

/// Renders the part of Markdown that the document uses: paragraphs, lists and code spans.
fn markdown(source: &str) -> String {
    let inline = |line: &str| -> String {
        let span = |(at, part): (usize, &str)| {
            if at % 2 == 0 { part.to_owned() } else { format!("<code>{part}</code>") }
        };
        escape(line).split('`').enumerate().map(span).collect()
    };
    let block = |block: &str| match block.strip_prefix("- ") {
        Some(list) => format!(
            "<ul><li>{}</ul>",
            list.split("\n- ").map(inline).collect::<Vec<_>>().join("<li>")
        ),
        None => format!("<p>{}</p>", inline(block)),
    };
    source.split("\n\n").filter(|block| !block.is_empty()).map(block).collect()
}

fn text(value: &Value) -> String {
    escape(value.as_str().unwrap_or_default())
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
