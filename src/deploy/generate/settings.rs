//! Changes to the text of a `shared.toml`, which keep the operator's comments and layout.

use std::collections::BTreeMap;

use toml::{Spanned, Table, Value};

/// Returns `text`, which must be a valid configuration, with one key set to the TOML value `value`.
/// If the layout is too unusual to edit, the text is regenerated and loses its comments.
pub(super) fn set(text: &str, section: &str, key: &str, value: &str) -> String {
    let line = format!("{key} = {value}");
    let assignment: Table = line.parse().expect("the value is TOML");
    let mut wanted: Table = text.parse().expect("the configuration was loaded");
    let keys = wanted.entry(section).or_insert(Value::Table(Table::new()));
    keys.as_table_mut().expect("a section is a table").extend(assignment);

    let edited =
        replace(text, section, key, value).unwrap_or_else(|| insert(text, section, key, &line));
    if edited.parse::<Table>().is_ok_and(|found| found == wanted) {
        return edited;
    }
    toml::to_string(&wanted).expect("the values came from TOML")
}

pub(super) fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

fn replace(text: &str, section: &str, key: &str, value: &str) -> Option<String> {
    let sections: BTreeMap<String, BTreeMap<String, Spanned<Value>>> = toml::from_str(text).ok()?;
    let span = sections.get(section)?.get(key)?.span();
    let mut edited = text.to_owned();
    edited.replace_range(span, value);
    Some(edited)
}

/// Puts `line` in the place of the key's commented example, or else at the top of its section.
fn insert(text: &str, section: &str, key: &str, line: &str) -> String {
    let commented = format!("#{key} = ");
    let header = format!("[{section}]");
    if let Some(example) = text.lines().find(|found| found.starts_with(&commented)) {
        text.replacen(example, line, 1)
    } else if text.contains(&header) {
        text.replacen(&header, &format!("{header}\n{line}"), 1)
    } else {
        format!("{text}\n{header}\n{line}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_other_keys_stay() {
        for (before, after) in [
            ("[a]\nb = [\n  1,\n] # why\nc = 3\n", "[a]\nb = 2 # why\nc = 3\n"),
            ("[a]\n# why\n#b = 1\n", "[a]\n# why\nb = 2\n"),
            ("[a]\n# why\nc = 3\n", "[a]\nb = 2\n# why\nc = 3\n"),
            ("[z]\nb = 1\n", "[z]\nb = 1\n\n[a]\nb = 2\n"),
        ] {
            assert_eq!(set(before, "a", "b", "2"), after);
        }
    }

    #[test]
    fn unusual_layout_keeps_its_values() {
        let wanted: Table = "[a]\nb = 2\nc = 3\n".parse().unwrap();
        for before in ["a.c = 3\n", "a = { c = 3 }\n", "[a]\nc = 3\n[[a.b]]\nid = 1\n"] {
            assert_eq!(set(before, "a", "b", "2").parse::<Table>().unwrap(), wanted);
        }
    }
}
