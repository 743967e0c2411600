//! JSON schemas of protobuf messages, as `from_json` reads them and `to_json` writes them.

use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor};
use serde_json::{Map, Value, json};

use super::hints;
use super::prose::comment;
use crate::rest::to_json::enum_names;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Request,
    Response,
}

/// The named schemas that operations have referred to. No message is part of both a request and a
/// response, so each has one schema.
#[derive(Default)]
pub(super) struct Schemas {
    named: Map<String, Value>,
}

impl Schemas {
    /// Adds a schema, and returns a reference to it.
    pub(super) fn named(&mut self, name: &str, schema: Value) -> Value {
        self.named.insert(name.to_owned(), schema);
        reference_to(name)
    }

    pub(super) fn into_components(self) -> Map<String, Value> {
        self.named
    }

    pub(super) fn response(&mut self, message: &MessageDescriptor) -> Value {
        self.reference(message, Direction::Response)
    }

    /// Returns the schema of a body with these fields of the message.
    pub(super) fn request(
        &mut self,
        message: &MessageDescriptor,
        fields: &[FieldDescriptor],
    ) -> Value {
        if fields.len() == message.fields().len() {
            self.reference(message, Direction::Request)
        } else {
            self.object(message, fields, Direction::Request)
        }
    }

    pub(super) fn request_field(&mut self, field: &FieldDescriptor) -> Value {
        let mut schema = self.field(field, Direction::Request);
        if let (Some(schema), Value::Object(hint)) =
            (schema.as_object_mut(), hints::keywords(field))
        {
            schema.extend(hint);
        }
        schema
    }

    fn reference(&mut self, message: &MessageDescriptor, direction: Direction) -> Value {
        if self.named.contains_key(message.name()) {
            return reference_to(message.name());
        }
        let schema = self.object(message, &message.fields().collect::<Vec<_>>(), direction);
        self.named(message.name(), schema)
    }

    fn object(
        &mut self,
        message: &MessageDescriptor,
        fields: &[FieldDescriptor],
        direction: Direction,
    ) -> Value {
        let is_required = |field: &&FieldDescriptor| match direction {
            Direction::Request => hints::is_required(field),
            Direction::Response => !field.supports_presence() || hints::is_always_set(field),
        };
        let required: Vec<_> =
            fields.iter().filter(is_required).map(FieldDescriptor::name).collect();
        let mut properties = Map::new();
        for field in fields {
            let mut schema = match direction {
                Direction::Request => self.request_field(field),
                Direction::Response => self.field(field, direction),
            };
            if direction == Direction::Request
                && !hints::is_required(field)
                && schema["type"].is_string()
            {
                schema["type"] = json!([schema["type"], "null"]);
            }
            properties.insert(
                field.name().to_owned(),
                described(schema, &comment(&field.parent_file(), field.path())),
            );
        }
        let mut schema =
            json!({ "type": "object", "required": required, "properties": properties });
        if direction == Direction::Request {
            schema["additionalProperties"] = false.into();
        }
        if !fields.is_empty()
            && fields
                .iter()
                .all(|field| field.containing_oneof().is_some_and(|oneof| !oneof.is_synthetic()))
        {
            schema["minProperties"] = 1.into();
            schema["maxProperties"] = 1.into();
        }
        described(schema, &comment(&message.parent_file(), message.path()))
    }

    fn field(&mut self, field: &FieldDescriptor, direction: Direction) -> Value {
        let item = match field.kind() {
            Kind::Message(message) => self.reference(&message, direction),
            Kind::Enum(named) => {
                let known = self.named(named.name(), enumeration(&named));
                match direction {
                    Direction::Request => known,
                    // A response may have a value that a later release adds.
                    Direction::Response => json!({ "anyOf": [known, { "type": "string" }] }),
                }
            }
            Kind::String => json!({ "type": "string" }),
            Kind::Bytes => json!({ "type": "string", "pattern": "^([0-9a-fA-F]{2})*$" }),
            Kind::Bool => json!({ "type": "boolean" }),
            Kind::Double | Kind::Float => json!({ "type": "number" }),
            Kind::Uint32 | Kind::Fixed32 => {
                json!({ "type": "integer", "format": "int64", "minimum": 0, "maximum": u32::MAX })
            }
            Kind::Uint64 | Kind::Fixed64 => {
                json!({ "type": "integer", "format": "int64", "minimum": 0 })
            }
            _ => json!({ "type": "integer", "format": "int64" }),
        };
        if field.is_list() { json!({ "type": "array", "items": item }) } else { item }
    }
}

fn reference_to(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn enumeration(named: &EnumDescriptor) -> Value {
    let values = || enum_names(named).filter(|(number, _)| *number != 0);
    let meaning = |(number, name)| {
        let text =
            named.get_value(number).map(|value| comment(&named.parent_file(), value.path()))?;
        (!text.is_empty()).then(|| format!("- `{name}`: {}", text.replace('\n', " ")))
    };
    let schema =
        json!({ "type": "string", "enum": values().map(|(_, name)| name).collect::<Vec<_>>() });
    described(schema, &values().filter_map(meaning).collect::<Vec<_>>().join("\n"))
}

/// Puts `text` before the schema's own description.
fn described(mut schema: Value, text: &str) -> Value {
    let whole = format!("{text}\n\n{}", schema["description"].as_str().unwrap_or_default());
    if !whole.trim().is_empty() {
        schema["description"] = whole.trim().into();
    }
    schema
}
