//! Conversion of JSON to a protobuf message. It checks only names and types: the services check
//! the values.
//!
//! Where money is at stake, the conversion is stricter than protobuf's own JSON mapping. `20.000`
//! means twenty thousand in Indonesia and twenty in JSON, so a number with a point is refused. A
//! misspelt or repeated field is refused too, instead of being dropped silently.
//!
//! The encoder writes the wire format while it reads the JSON. Building a tree of values or a
//! dynamic message first would take several times as long as the ledger needs to apply a batch.

use std::fmt;

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use stampede_net::errors::Failure;

use super::json_check::{check, quoted};
use super::to_json::{enum_name, enum_names};
use crate::limits;

/// Parses a request body. An empty one has no fields, and so has `[]`, which PHP sends for none.
pub(super) fn object(body: &[u8]) -> Result<Map<String, Value>, Failure> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    if body.trim_ascii().is_empty() {
        return Ok(Map::new());
    }
    let parsed = check(body).and_then(|()| serde_json::from_slice(body));
    match parsed.map_err(|error| {
        Failure::invalid("body", format_args!("cannot be read as JSON: {error}"))
    })? {
        Value::Object(fields) => Ok(fields),
        Value::Array(items) if items.is_empty() => Ok(Map::new()),
        _ => Err(Failure::invalid("body", "must be a JSON object")),
    }
}

/// Returns the encoded message that a whole body describes.
pub(super) fn message_of_body(
    described: &MessageDescriptor,
    body: &[u8],
) -> Result<Vec<u8>, Failure> {
    let mut encoder = Encoder::default();
    let mut json = serde_json::Deserializer::from_slice(body);
    match json.deserialize_map(Root(&mut encoder, described)).and_then(|()| json.end()) {
        Ok(()) => Ok(encoder.bytes),
        // Fall back to parsing the body into a tree. That is slower, but gives precise errors, and
        // accepts a byte order mark or an empty body.
        Err(_) => message(described, object(body)?),
    }
}

/// Returns the encoded message with these fields.
pub(super) fn message(
    described: &MessageDescriptor,
    fields: Map<String, Value>,
) -> Result<Vec<u8>, Failure> {
    let mut encoder = Encoder::default();
    match Value::Object(fields).deserialize_map(Root(&mut encoder, described)) {
        Ok(()) => Ok(encoder.bytes),
        Err(problem) => {
            Err(Failure::invalid(encoder.path.strip_prefix('.').unwrap_or("body"), problem))
        }
    }
}

pub(super) fn field(described: &MessageDescriptor, name: &str) -> Result<FieldDescriptor, Failure> {
    described
        .get_field_by_name(name)
        .ok_or_else(|| Failure::invalid(quoted(name), not_a_field(described)))
}

fn not_a_field(described: &MessageDescriptor) -> String {
    let known: Vec<String> = described.fields().map(|field| field.name().to_owned()).collect();
    let advice = if known.is_empty() {
        "there are none".to_owned()
    } else {
        format!("use {}", known.join(", "))
    };
    format!("is not a field: {advice}")
}

/// Converts the text of a query parameter to the JSON value for a field of this kind. Text that
/// does not parse stays a string, so that the encoder reports the usual type error.
pub(super) fn parse_parameter(kind: &Kind, text: &str) -> Value {
    match kind {
        Kind::String | Kind::Bytes | Kind::Enum(_) | Kind::Message(_) => text.into(),
        _ => text
            .parse()
            .ok()
            .filter(|json: &Value| json.is_number() || json.is_boolean())
            .unwrap_or_else(|| text.into()),
    }
}

#[derive(Default)]
struct Encoder {
    bytes: Vec<u8>,
    values: usize,
    /// The path of the field that caused an error, such as `.commands[0].place_order`.
    path: String,
}

impl Encoder {
    /// Puts `step` before the path of an error.
    fn prepend_to_path(&mut self, step: fmt::Arguments<'_>) {
        self.path.insert_str(0, &step.to_string());
    }

    fn message<'de, A: MapAccess<'de>>(
        &mut self,
        described: &MessageDescriptor,
        mut entries: A,
    ) -> Result<(), A::Error> {
        // The fields seen so far, each with a flag that is false if its value was `null`.
        let mut given = Vec::<(FieldDescriptor, bool)>::new();
        while let Some(field) = entries.next_key_seed(Name(self, described))? {
            let has_value = entries
                .next_value_seed(Field { encoder: self, field: &field, is_item: false })
                .and_then(|has_value| {
                    let oneof = field.containing_oneof().filter(|_| has_value);
                    let excludes = |other: &FieldDescriptor| {
                        oneof.is_some() && other.containing_oneof() == oneof
                    };
                    match given.iter().find(|(other, is_set)| {
                        other.number() == field.number() || (*is_set && excludes(other))
                    }) {
                        Some((other, _)) => Err(Error::custom(format_args!(
                            "must not be given together with {}",
                            other.name()
                        ))),
                        None => Ok(has_value),
                    }
                });
            let has_value = has_value
                .inspect_err(|_| self.prepend_to_path(format_args!(".{}", field.name())))?;
            given.push((field, has_value));
        }
        Ok(())
    }
}

/// The request message.
struct Root<'a>(&'a mut Encoder, &'a MessageDescriptor);

impl<'de> Visitor<'de> for Root<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<(), A::Error> {
        let Self(encoder, described) = self;
        encoder.values += 1;
        encoder.message(described, entries)
    }
}

/// The name of a message's field.
struct Name<'a>(&'a mut Encoder, &'a MessageDescriptor);

impl<'de> DeserializeSeed<'de> for Name<'_> {
    type Value = FieldDescriptor;

    fn deserialize<D: Deserializer<'de>>(
        self,
        deserializer: D,
    ) -> Result<FieldDescriptor, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Name<'_> {
    type Value = FieldDescriptor;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a name")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<FieldDescriptor, E> {
        self.1.get_field_by_name(name).ok_or_else(|| {
            self.0.prepend_to_path(format_args!(".{}", quoted(name)));
            E::custom(not_a_field(self.1))
        })
    }
}

/// Encodes the value of a field, or one item of a list. The result is false if the value is `null`.
struct Field<'a> {
    encoder: &'a mut Encoder,
    field: &'a FieldDescriptor,
    is_item: bool,
}

impl Field<'_> {
    /// The kind of the value, or `None` if it must be an array.
    fn kind(&self) -> Option<Kind> {
        (self.is_item || !self.field.is_list()).then(|| self.field.kind())
    }

    fn wrong_type<T, E: Error>(&self) -> Result<T, E> {
        Err(E::custom(match self.kind() {
            None => "must be an array",
            Some(Kind::Message(_)) => "must be an object",
            Some(Kind::String) => "must be a string",
            Some(Kind::Bytes) => "must be a string of hexadecimal digits, as sha256sum prints them",
            Some(Kind::Bool) => "must be true or false",
            Some(Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64) => {
                "must be a whole number without quotes, point or separators, such as 20000"
            }
            Some(Kind::Enum(described)) => {
                let allowed: Vec<_> = enum_names(&described)
                    .filter(|(number, _)| *number != 0)
                    .map(|(_, name)| name)
                    .collect();
                return Err(E::custom(format_args!("must be one of {}", allowed.join(", "))));
            }
            Some(_) => "has a type that REST does not support",
        }))
    }

    fn varint<E>(self, value: u64) -> Result<bool, E> {
        encode_key(self.field.number(), WireType::Varint, &mut self.encoder.bytes);
        encode_varint(value, &mut self.encoder.bytes);
        Ok(true)
    }

    fn delimited<E>(self, value: &[u8]) -> Result<bool, E> {
        encode_key(self.field.number(), WireType::LengthDelimited, &mut self.encoder.bytes);
        encode_varint(value.len() as u64, &mut self.encoder.bytes);
        self.encoder.bytes.extend_from_slice(value);
        Ok(true)
    }

    fn integer<E: Error>(self, whole: i128) -> Result<bool, E> {
        let signed = |value: i64| value.cast_unsigned();
        let value = match self.kind() {
            Some(Kind::Int32) => i32::try_from(whole).map(i64::from).map(signed),
            Some(Kind::Int64) => i64::try_from(whole).map(signed),
            Some(Kind::Uint32) => u32::try_from(whole).map(u64::from),
            Some(Kind::Uint64) => u64::try_from(whole),
            _ => return self.wrong_type(),
        };
        self.varint(value.map_err(|_| E::custom(format_args!("is out of range: {whole}")))?)
    }
}

impl<'de> DeserializeSeed<'de> for Field<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        self.encoder.values += 1;
        if self.encoder.values > limits::JSON_VALUES_MAX {
            return Err(Error::custom(format_args!(
                "is past the limit of {} values",
                limits::JSON_VALUES_MAX
            )));
        }
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Field<'_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any value")
    }

    fn visit_unit<E: Error>(self) -> Result<bool, E> {
        if self.is_item { self.wrong_type() } else { Ok(false) }
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<bool, E> {
        if self.kind() == Some(Kind::Bool) { self.varint(value.into()) } else { self.wrong_type() }
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<bool, E> {
        self.integer(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<bool, E> {
        self.integer(value.into())
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<bool, E> {
        self.wrong_type()
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<bool, E> {
        match self.kind() {
            Some(Kind::String) => self.delimited(text.as_bytes()),
            Some(Kind::Bytes) => match hex::decode(text) {
                Ok(bytes) => self.delimited(&bytes),
                Err(_) => self.wrong_type(),
            },
            Some(Kind::Enum(described)) => {
                match described
                    .values()
                    .find(|value| value.number() != 0 && enum_name(value) == text)
                {
                    Some(value) => self.varint(i64::from(value.number()).cast_unsigned()),
                    None => self.wrong_type(),
                }
            }
            _ => self.wrong_type(),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<bool, A::Error> {
        if self.kind().is_some() {
            return self.wrong_type();
        }
        let Self { encoder, field, .. } = self;
        let count = items.size_hint().unwrap_or_default();
        let max = stampede_domain::limits::BATCH_COMMANDS_MAX;
        // `count` is the list's length if the body was parsed into a tree, and 0 otherwise. Skip
        // the loop if the list is already known to be too long.
        for index in (0..max).take_while(|_| count <= max) {
            let item = items.next_element_seed(Field { encoder, field, is_item: true });
            if item.inspect_err(|_| encoder.prepend_to_path(format_args!("[{index}]")))?.is_none() {
                return Ok(true);
            }
        }
        match items.next_element::<IgnoredAny>()? {
            Some(_) => Err(Error::custom(format_args!(
                "has {count} items: no list may have more than {max}"
            ))),
            None => Ok(true),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<bool, A::Error> {
        let Some(Kind::Message(described)) = self.kind() else { return self.wrong_type() };
        let start = self.encoder.bytes.len();
        self.encoder.message(&described, entries)?;
        let fields = self.encoder.bytes.split_off(start);
        self.delimited(&fields)
    }
}
