//! Conversion of a protobuf message to JSON, in the style of the command line's output.
//!
//! Fields keep their names, integers are numbers, bytes are hexadecimal, and an enum value is its
//! name in lower case without the prefix. Protobuf's own mapping would quote every amount and
//! write a SHA-256 in base64, which no tool prints.

use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{
    EnumDescriptor, EnumValueDescriptor, FieldDescriptor, Kind, MessageDescriptor,
};
use serde::ser::{Error as _, Serialize, SerializeMap as _, Serializer};

/// An encoded protobuf message that serializes as JSON, with its fields in order. An unset field is
/// omitted only if protobuf tracks its presence. The wire format is read directly, because a
/// dynamic message is slow to build.
pub(crate) struct Json<'a>(pub(crate) &'a MessageDescriptor, pub(crate) &'a [u8]);

/// A value in the wire format: a number, or else bytes.
#[derive(Clone, Copy, Default)]
struct Encoded<'a> {
    number: u64,
    bytes: Option<&'a [u8]>,
}

fn take<'a>(wire_type: WireType, rest: &mut &'a [u8]) -> Option<Encoded<'a>> {
    let (number, bytes) = match wire_type {
        WireType::Varint => (decode_varint(rest).ok()?, None),
        WireType::SixtyFourBit => (u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?), None),
        WireType::LengthDelimited => {
            let length = usize::try_from(decode_varint(rest).ok()?).ok()?;
            (0, Some(rest.split_off(..length)?))
        }
        _ => return None,
    };
    Some(Encoded { number, bytes })
}

/// Returns each value of a message with the number of its field.
fn values(mut message: &[u8]) -> Option<Vec<(u32, Encoded<'_>)>> {
    let mut values = Vec::new();
    while !message.is_empty() {
        let (field, wire_type) = decode_key(&mut message).ok()?;
        values.push((field, take(wire_type, &mut message)?));
    }
    Some(values)
}

/// Returns the items of a repeated field. In the packed encoding, one value holds many numbers.
fn items<'a>(
    field: &FieldDescriptor,
    values: impl Iterator<Item = Encoded<'a>>,
) -> Option<Vec<Encoded<'a>>> {
    let kind = field.kind().wire_type();
    let mut items = Vec::new();
    for value in values {
        match value.bytes.filter(|_| kind != WireType::LengthDelimited) {
            Some(mut packed) => {
                while !packed.is_empty() {
                    items.push(take(kind, &mut packed)?);
                }
            }
            None => items.push(value),
        }
    }
    Some(items)
}

impl Serialize for Json<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let malformed = || S::Error::custom("a message is malformed");
        let values = values(self.1).ok_or_else(malformed)?;
        let mut object = serializer.serialize_map(None)?;
        for field in self.0.fields() {
            let number = field.number();
            let mut own = values
                .iter()
                .filter(|(field_number, _)| *field_number == number)
                .map(|(_, value)| *value);
            if field.is_list() {
                let kind = field.kind();
                let items = items(&field, own).ok_or_else(malformed)?;
                object.serialize_entry(
                    field.name(),
                    &items.into_iter().map(|item| Field(&kind, item)).collect::<Vec<_>>(),
                )?;
            } else if let Some(value) =
                own.next_back().or_else(|| (!field.supports_presence()).then(Encoded::default))
            {
                object.serialize_entry(field.name(), &Field(&field.kind(), value))?;
            }
        }
        object.end()
    }
}

struct Field<'a>(&'a Kind, Encoded<'a>);

impl Serialize for Field<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let number = self.1.number;
        let bytes = self.1.bytes.unwrap_or_default();
        match self.0 {
            Kind::Bool => (number != 0).serialize(serializer),
            Kind::Int32 | Kind::Int64 => number.cast_signed().serialize(serializer),
            Kind::Uint32 | Kind::Uint64 => number.serialize(serializer),
            Kind::Double => f64::from_bits(number).serialize(serializer),
            Kind::String => str::from_utf8(bytes).map_err(S::Error::custom)?.serialize(serializer),
            Kind::Bytes => hex::encode(bytes).serialize(serializer),
            Kind::Enum(described) => {
                let value = i32::try_from(number.cast_signed())
                    .ok()
                    .and_then(|number| described.get_value(number));
                enum_name(&value.ok_or_else(|| S::Error::custom("an enum has no such value"))?)
                    .serialize(serializer)
            }
            Kind::Message(described) if !described.is_map_entry() => {
                Json(described, bytes).serialize(serializer)
            }
            _ => Err(S::Error::custom("a field has a type that REST does not support")),
        }
    }
}

/// Returns the bytes of a message's field, which are empty if it is unset.
pub(super) fn bytes_of<'a>(Json(described, message): &Json<'a>, name: &str) -> Option<&'a [u8]> {
    let number = described.get_field_by_name(name)?.number();
    Some(
        values(message)?
            .into_iter()
            .rfind(|(field_number, _)| *field_number == number)
            .and_then(|(_, value)| value.bytes)
            .unwrap_or_default(),
    )
}

/// Returns an enum value's JSON name: its name in lower case, without the enum's prefix. The prefix
/// is taken from the first value, `PREFIX_UNSPECIFIED`.
pub(super) fn enum_name(value: &EnumValueDescriptor) -> String {
    let first = value.parent_enum().default_value();
    value
        .name()
        .strip_prefix(first.name().trim_end_matches("UNSPECIFIED"))
        .unwrap_or(value.name())
        .to_ascii_lowercase()
}

/// Returns the number and JSON name of each value.
pub(super) fn enum_names(described: &EnumDescriptor) -> impl Iterator<Item = (i32, String)> {
    described.values().map(|value| (value.number(), enum_name(&value)))
}
