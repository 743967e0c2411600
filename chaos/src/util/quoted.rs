//! Deserialisation of values that are written in quotes with their unit, such as `"400ms"`.

use std::fmt;

use serde::de::{Deserializer, Error, Visitor};

/// Reads a string and parses it. The error for a bare number quotes `expected`, which should
/// therefore give an example.
///
/// # Errors
/// The value is not a string, or `T` refuses it.
pub fn deserialize<'de, D, T>(deserializer: D, expected: &'static str) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: TryFrom<String, Error = String>,
{
    let text = deserializer.deserialize_str(Quoted { expected })?;
    T::try_from(text).map_err(D::Error::custom)
}

struct Quoted {
    expected: &'static str,
}

impl Visitor<'_> for Quoted {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }
}
