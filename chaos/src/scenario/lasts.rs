//! The duration of a fault: one value, such as `"2s"`, or a range, such as `"1s..3s"`.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize};
use stampede_chaos_util::quoted;

use crate::Span;

/// The seed chooses a duration from `min` to `max`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(into = "String")]
pub struct Lasts {
    pub min: Span,
    pub max: Span,
}

impl From<Span> for Lasts {
    fn from(span: Span) -> Self {
        Self { min: span, max: span }
    }
}

impl<'de> Deserialize<'de> for Lasts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        quoted::deserialize(deserializer, "a duration such as \"400ms\" or \"1s..3s\"")
    }
}

impl TryFrom<String> for Lasts {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let (min, max) = text.split_once("..").unwrap_or((&text, &text));
        let span = |text: &str| Span::try_from(text.trim().to_owned());
        Ok(Self { min: span(min)?, max: span(max)? })
    }
}

impl From<Lasts> for String {
    fn from(lasts: Lasts) -> Self {
        lasts.to_string()
    }
}

impl fmt::Display for Lasts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { min, max } = self;
        if min == max { min.fmt(f) } else { write!(f, "{min}..{max}") }
    }
}
