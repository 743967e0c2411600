//! Plain words for any value, for the text of a finding.
//!
//! Many values come from generated code and have no `Display`. Their alternate `Debug` form has one
//! field on each line, so it is read back as a tree and written without Rust's syntax. Quoted text
//! stays as it is.

use std::fmt::Debug;

/// Describes a value: `Some((20000, SellerFault))` reads `(20000, seller fault)`.
#[must_use]
pub fn plain(value: &impl Debug) -> String {
    Value::read(value).text()
}

/// Describes the parts of `value` that differ from `other`. A record also keeps its quoted fields,
/// which identify it.
#[must_use]
pub fn differing(value: &impl Debug, other: &impl Debug) -> String {
    Value::read(value).text_beside(&Value::read(other))
}

#[derive(PartialEq)]
enum Value {
    Leaf(String),
    List(Vec<Field>),
    /// A struct, a tuple or a variant, with its name if it has one.
    Record(String, Vec<Field>),
}

#[derive(PartialEq)]
struct Field {
    /// Empty in a tuple or a list.
    name: String,
    value: Value,
}

impl Value {
    fn read(value: &impl Debug) -> Self {
        let text = format!("{value:#?}");
        let outermost = read_fields(&mut text.lines()).pop();
        outermost.map_or(Self::Leaf(text), |field| field.value)
    }

    fn record(name: &str, mut fields: Vec<Field>) -> Self {
        match fields.as_slice() {
            [_] if name == "Some" => fields.remove(0).value,
            [index, offset] if index.name == "log_index" && offset.name == "offset" => {
                Self::Leaf(format!("position {}.{}", index.value.text(), offset.value.text()))
            }
            _ => Self::Record(words(name), fields),
        }
    }

    /// Builds a list, unless the items are the bytes of a series code, an order id or a digest.
    /// Those values are shown in their usual text form.
    fn list(field: &str, items: Vec<Field>) -> Self {
        let bytes: Option<Vec<u8>> =
            items.iter().map(|item| item.value.text().parse().ok()).collect();
        let Some(bytes) = bytes else { return Self::List(items) };
        match bytes.len() {
            3 if field == "series" => Self::Leaf(String::from_utf8_lossy(&bytes).into_owned()),
            16 => {
                let groups = [0..4, 4..6, 6..8, 8..10, 10..16].map(|group| hex(&bytes[group]));
                Self::Leaf(groups.join("-"))
            }
            32 => Self::Leaf(hex(&bytes)),
            _ => Self::List(items),
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Leaf(text) => text.clone(),
            Self::List(items) => enclose("", items.iter().map(Field::text)),
            Self::Record(name, fields) => enclose(name, fields.iter().map(Field::text)),
        }
    }

    fn text_beside(&self, other: &Self) -> String {
        match (self, other) {
            _ if self == other => self.text(),
            (Self::List(items), Self::List(others)) => {
                let same = items.iter().zip(others).take_while(|(a, b)| a == b).count();
                let item = match (items.get(same), others.get(same)) {
                    (Some(item), Some(other)) => item.value.text_beside(&other.value),
                    (Some(item), None) => item.text(),
                    (None, _) => "none".to_owned(),
                };
                format!("{item} as item {}", same + 1)
            }
            (Self::Record(name, fields), Self::Record(other_name, others))
                if name == other_name && fields.len() == others.len() =>
            {
                let pairs = fields.iter().zip(others);
                let kept = pairs.filter(|(field, other)| field != other || field.identifies());
                let texts =
                    kept.map(|(field, other)| field.label(&field.value.text_beside(&other.value)));
                enclose("", texts)
            }
            _ => self.text(),
        }
    }
}

impl Field {
    fn text(&self) -> String {
        self.label(&self.value.text())
    }

    fn label(&self, value: &str) -> String {
        format!("{} {value}", self.name.replace('_', " ")).trim_start().to_owned()
    }

    fn identifies(&self) -> bool {
        matches!(&self.value, Value::Leaf(text) if text.starts_with('"') && text != "\"\"")
    }
}

/// Reads up to the closing bracket.
fn read_fields(lines: &mut std::str::Lines<'_>) -> Vec<Field> {
    let mut fields = Vec::new();
    while let Some(line) = lines.next() {
        let line = line.trim().trim_end_matches(',');
        if matches!(line, ")" | "]" | "}") {
            break;
        }
        let named = line.split_once(": ").filter(|_| !line.starts_with('"'));
        let (name, rest) = named.unwrap_or(("", line));
        let value = if rest.ends_with('[') {
            Value::list(name, read_fields(lines))
        } else if let Some(record) = rest.strip_suffix(['(', '{']) {
            Value::record(record.trim_end(), read_fields(lines))
        } else if matches!(rest, "[]" | "{}") {
            Value::Leaf("none".to_owned())
        } else {
            Value::Leaf(words(rest))
        };
        fields.push(Field { name: name.to_owned(), value });
    }
    fields
}

/// Splits a name in camel case into words, and leaves anything else unchanged.
fn words(name: &str) -> String {
    if !name.chars().all(char::is_alphabetic) {
        return name.to_owned();
    }
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push(' ');
        }
        words.extend(letter.to_lowercase());
    }
    words
}

fn enclose(name: &str, parts: impl Iterator<Item = String>) -> String {
    let parts: Vec<String> = parts.collect();
    let text = match parts.as_slice() {
        [only] => format!("{name} {only}"),
        _ => format!("{name} ({})", parts.join(", ")),
    };
    text.trim_start().to_owned()
}

fn hex(bytes: &[u8]) -> String {
    let pairs: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    pairs.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct Place {
        log_index: u64,
        offset: u32,
    }

    #[derive(Debug, PartialEq)]
    struct RefundDue {
        id: &'static str,
        series: [u8; 3],
        amount_idr: i64,
        settled: Option<Place>,
    }

    fn refund(amount_idr: i64) -> RefundDue {
        let settled = Some(Place { log_index: 124, offset: 6 });
        RefundDue { id: "a", series: *b"EM1", amount_idr, settled }
    }

    #[test]
    fn values_have_no_rust_syntax() {
        assert_eq!(
            plain(&Some(refund(5))),
            "refund due (id \"a\", series EM1, amount idr 5, settled position 124.6)"
        );
        assert_eq!(plain(&(None::<u8>, Vec::<u8>::new(), [1, 2])), "(none, none, (1, 2))");
        assert_eq!(plain(&[0xab_u8; 16]), "abababab-abab-abab-abab-abababababab");
    }

    #[test]
    fn quoted_text_is_unchanged() {
        for text in ["Some(", "a: NoStock,", "}", "two\nlines ["] {
            assert_eq!(plain(&Some(text)), format!("{text:?}"));
        }
    }

    #[test]
    fn only_what_differs_or_identifies_is_described() {
        assert_eq!(differing(&refund(5), &Some(refund(6))), "(id \"a\", amount idr 5)");
        assert_eq!(differing(&[7, 8, 9], &[7, 9]), "8 as item 2");
        assert_eq!(differing(&[7], &[7, 9]), "none as item 2");
        assert_eq!(differing(&None::<u8>, &Some(1)), "none");
    }
}
