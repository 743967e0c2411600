//! Conversion of JSON to a protobuf message. It checks only names and types: the services check
//! the values.
//!
//! It is stricter than protobuf's own JSON mapping where money is at stake. `20.000` means twenty
//! thousand in Indonesia and twenty in JSON, so a number with a point is refused. So are a
//! misspelt field and a repeated one, which would otherwise be dropped without a word.

use prost_reflect::{DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor, Value as Field};
use serde_json::{Map, Value};

use super::json_check::{check, quoted};
use super::to_json::enum_names;
use crate::limits;
use crate::transport::errors::Failure;

/// Parses a request body. An empty one has no fields.
pub(super) fn object(body: &[u8]) -> Result<Map<String, Value>, Failure> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    if body.trim_ascii().is_empty() {
        return Ok(Map::new());
    }
    let parsed = check(body).and_then(|()| serde_json::from_slice(body));
    match parsed.map_err(|error| Failure::invalid("body", format_args!("cannot be read as JSON: {error}")))? {
        Value::Object(fields) => Ok(fields),
        _ => Err(Failure::invalid("body", "must be a JSON object")),
    }
}

/// `path` is that of the message in the request: empty, or ending with a dot.
pub(super) fn message(
    described: &MessageDescriptor,
    fields: Map<String, Value>,
    path: &str,
) -> Result<DynamicMessage, Failure> {
    let mut message = DynamicMessage::new(described.clone());
    for (name, json) in fields {
        let (field, path) = (field(described, &name, path)?, format!("{path}{name}"));
        let value = match json {
            Value::Null => continue,
            Value::Array(items) if field.is_list() => list(&field, items, &path)?,
            _ if field.is_list() => return Err(Failure::invalid(path, "must be an array")),
            json => value(&field.kind(), json, &path)?,
        };
        if let Some(other) = field.containing_oneof().and_then(|oneof| oneof.fields().find(|other| message.has_field(other))) {
            return Err(Failure::invalid(path, format_args!("must not be given together with {}", other.name())));
        }
        message.set_field(&field, value);
    }
    Ok(message)
}

pub(super) fn field(described: &MessageDescriptor, name: &str, path: &str) -> Result<FieldDescriptor, Failure> {
    described.get_field_by_name(name).ok_or_else(|| {
        let known: Vec<String> = described.fields().map(|field| field.name().to_owned()).collect();
        let advice = if known.is_empty() { "there are none".to_owned() } else { format!("use {}", known.join(", ")) };
        Failure::invalid(format!("{path}{}", quoted(name)), format_args!("is not a field: {advice}"))
    })
}

/// Returns the JSON for a query parameter of this kind. Text that does not fit stays text, and
/// gets the error of its kind.
pub(super) fn of_text(kind: &Kind, text: &str) -> Value {
    match kind {
        Kind::String | Kind::Bytes | Kind::Enum(_) | Kind::Message(_) => text.into(),
        _ => text.parse().ok().filter(|json: &Value| json.is_number() || json.is_boolean()).unwrap_or_else(|| text.into()),
    }
}

fn list(field: &FieldDescriptor, items: Vec<Value>, path: &str) -> Result<Field, Failure> {
    if items.len() > limits::BATCH_COMMANDS_MAX {
        return Err(Failure::invalid(
            path,
            format_args!("has {} items: no list may have more than {}", items.len(), limits::BATCH_COMMANDS_MAX),
        ));
    }
    let items = items.into_iter().enumerate().map(|(index, item)| value(&field.kind(), item, &format!("{path}[{index}]")));
    items.collect::<Result<_, _>>().map(Field::List)
}

fn value(kind: &Kind, json: Value, path: &str) -> Result<Field, Failure> {
    let converted = match (kind, json) {
        (Kind::Message(described), Value::Object(fields)) => {
            Ok(Field::Message(message(described, fields, &format!("{path}."))?))
        }
        (Kind::Message(_), _) => Err("must be an object".to_owned()),
        (Kind::String, Value::String(text)) => Ok(Field::String(text)),
        (Kind::String, _) => Err("must be a string".to_owned()),
        (Kind::Bytes, json) => (json.as_str().and_then(|text| hex::decode(text).ok()))
            .map(|bytes| Field::Bytes(bytes.into()))
            .ok_or_else(|| "must be a string of hexadecimal digits, as sha256sum prints them".to_owned()),
        (Kind::Enum(described), json) => enum_number(described, &json).map(Field::EnumNumber),
        (Kind::Bool, json) => json.as_bool().map(Field::Bool).ok_or_else(|| "must be true or false".to_owned()),
        (Kind::Int32, json) => integer(&json).map(Field::I32),
        (Kind::Int64, json) => integer(&json).map(Field::I64),
        (Kind::Uint32, json) => integer(&json).map(Field::U32),
        (Kind::Uint64, json) => integer(&json).map(Field::U64),
        _ => Err("has a type that REST does not support".to_owned()),
    };
    converted.map_err(|limit| Failure::invalid(path, limit))
}

fn integer<T: TryFrom<i128>>(json: &Value) -> Result<T, String> {
    let whole = json.as_number().and_then(serde_json::Number::as_i128);
    let whole = whole.ok_or("must be a whole number without quotes, point or separators, such as 20000")?;
    T::try_from(whole).map_err(|_| format!("is out of range: {whole}"))
}

fn enum_number(described: &EnumDescriptor, json: &Value) -> Result<i32, String> {
    let allowed = || enum_names(described).filter(|(number, _)| *number != 0);
    allowed()
        .find(|(_, name)| json.as_str() == Some(name))
        .map(|(number, _)| number)
        .ok_or_else(|| format!("must be one of {}", allowed().map(|(_, name)| name).collect::<Vec<_>>().join(", ")))
}
