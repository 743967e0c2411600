//! The OpenAPI documents, from which portals generate their clients.

use serde_json::{Value, json};

use super::{one_node, request};
use crate::support::contract::{self, ADVICE, Facts};
use crate::workload::level_two::documents::Sealer;

const DECLARED: &str = "api/openapi.txt";
const REQUIRED: &str = "api/openapi-required.txt";

/// Keys for people, and limits, which may be relaxed.
const IGNORED: [&str; 14] = [
    "default",
    "description",
    "example",
    "examples",
    "info",
    "maxItems",
    "maxLength",
    "maximum",
    "minItems",
    "minLength",
    "minimum",
    "pattern",
    "summary",
    "title",
];

#[derive(Default)]
struct Document {
    /// Each value, after the keys that lead to it. These must stay.
    declared: Facts,
    /// What requests must have. These must not grow.
    required: Facts,
}

impl Document {
    fn of(document: &Value) -> Self {
        let mut facts = Self::default();
        facts.add("", document);
        facts
    }

    fn add(&mut self, path: &str, value: &Value) {
        match value {
            Value::Object(members) if !members.is_empty() => {
                // Only requests refuse unknown fields. The members of `properties` are field names.
                let is_request = value["additionalProperties"] == false;
                let are_fields = path.ends_with(" properties");
                for (key, member) in
                    members.iter().filter(|(key, _)| are_fields || !IGNORED.contains(&key.as_str()))
                {
                    match member {
                        Value::Array(fields) if key == "required" && is_request => {
                            self.required.extend(
                                fields
                                    .iter()
                                    .map(|field| format!("{}: {field}", path.trim_start())),
                            );
                        }
                        _ => self.add(&format!("{path} {key}"), member),
                    }
                }
            }
            // The order of an array does not matter. A parameter is known by its name.
            Value::Array(items) => {
                for item in items {
                    self.add(
                        &item["name"]
                            .as_str()
                            .map_or(path.to_owned(), |name| format!("{path} {name}")),
                        item,
                    );
                }
            }
            _ => drop(self.declared.insert(format!("{} = {value}", path.trim_start()))),
        }
    }

    /// Returns the fields that a request of `released` may lack, and that are now required.
    fn newly_required(&self, released: &Self) -> Vec<String> {
        let is_released = |fact: &&String| {
            let (schema, _) = fact.rsplit_once(": ").unwrap();
            released.declared.contains(&format!("{schema} additionalProperties = false"))
        };
        self.required.difference(&released.required).filter(is_released).cloned().collect()
    }
}

#[test]
fn released_operations_and_schemas_are_still_described() {
    let cluster = one_node();
    for path in ["/openapi.json", "/v1/openapi.json"] {
        check(&cluster.client_address(1), path);
    }
    let sealer = Sealer::plain(&cluster);
    // A sealer takes no JSON, so its requests have no required fields.
    let response =
        request(&sealer.address, "GET", "/v1/openapi.json", "Accept: application/json", "");
    contract::check("api/sealer-openapi.txt", &Document::of(&response.json()).declared);
}

fn check(address: &str, path: &str) {
    let response = request(address, "GET", path, "Accept: application/json", "");
    let today = Document::of(&response.json());
    let released =
        Document { declared: contract::released(DECLARED), required: contract::released(REQUIRED) };
    let newly_required = today.newly_required(&released);
    assert!(
        newly_required.is_empty(),
        "\nNewly required by a released request: {newly_required:#?}\n{ADVICE}\n"
    );
    contract::check(DECLARED, &today.declared);
    contract::record(REQUIRED, &today.required);
}

#[test]
fn only_a_lost_field_or_a_new_requirement_is_a_break() {
    let schema = |required: &[&str], properties: Value| {
        Document::of(
            &json!({"Order": {"additionalProperties": false, "required": required, "properties": properties}}),
        )
    };
    let text = json!({"type": "string", "description": "Old."});
    let number = json!({"type": "integer"});
    let released = schema(&["id"], json!({"id": text, "title": text}));
    for (today, is_compatible) in [
        (
            schema(
                &[],
                json!({"id": {"type": "string", "description": "New."}, "title": text, "new": number}),
            ),
            true,
        ),
        (schema(&["id"], json!({"id": text})), false),
        (schema(&["id"], json!({"id": number, "title": text})), false),
        (schema(&["id", "title"], json!({"id": text, "title": text})), false),
    ] {
        assert_eq!(
            released.declared.is_subset(&today.declared)
                && today.newly_required(&released).is_empty(),
            is_compatible
        );
    }
}
