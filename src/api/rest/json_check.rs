//! First pass over a JSON body, which keeps none of its values.
//!
//! This pass finds a repeated key, which the parser would silently overwrite. It also limits the
//! number of values, because a body of tiny values takes a hundred times its size once it is
//! parsed.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::limits;

pub(super) fn check(body: &[u8]) -> serde_json::Result<()> {
    Check(&Cell::new(0)).deserialize(&mut serde_json::Deserializer::from_slice(body))
}

/// Returns the start of a client's text, without control characters.
pub(super) fn quoted(text: &str) -> String {
    text.chars().take(limits::QUOTED_CHARS_MAX).flat_map(char::escape_debug).collect()
}

/// Checks one JSON value. The cell counts the values seen so far.
#[derive(Clone, Copy)]
struct Check<'a>(&'a Cell<usize>);

impl<'de> DeserializeSeed<'de> for Check<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if self.0.replace(self.0.get() + 1) == limits::JSON_VALUES_MAX {
            return Err(Error::custom(format_args!(
                "it has more than {} values",
                limits::JSON_VALUES_MAX
            )));
        }
        deserializer.deserialize_any(self)
    }
}

macro_rules! accept {
    ($($visit:ident($($scalar:ty)?)),*) => {
        $(fn $visit<E>(self $(, _: $scalar)?) -> Result<(), E> {
            Ok(())
        })*
    };
}

impl<'de> Visitor<'de> for Check<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any value")
    }

    accept!(
        visit_unit(),
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64),
        visit_str(&str)
    );

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let mut keys = BTreeSet::new();
        while let Some(key) = entries.next_key::<String>()? {
            if let Some(key) = keys.replace(key) {
                return Err(Error::custom(format_args!(
                    "the key \"{}\" is given twice",
                    quoted(&key)
                )));
            }
            entries.next_value_seed(self)?;
        }
        Ok(())
    }
}
