//! TOML files that people edit.

use serde::de::DeserializeOwned;

use crate::limits::QUOTING_ERROR_BYTES_MAX;

/// Parses `text`. An error names the line, but does not quote it, because it may hold a secret.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    toml::from_str(text).map_err(|error| {
        invisible_cause(text).unwrap_or_else(|| {
            let before = &text[..error.span().map_or(0, |span| span.start)];
            format!("line {}: {}", before.matches('\n').count() + 1, abridge(error.message()))
        })
    })
}

/// Leaves out the middle of an error that quotes a huge key or value. Its start says where the
/// problem is, and its end says what is wanted.
pub fn abridge(error: &str) -> String {
    if error.len() <= QUOTING_ERROR_BYTES_MAX {
        return error.to_owned();
    }

    let half = QUOTING_ERROR_BYTES_MAX / 2;
    let start = &error[..error.floor_char_boundary(half)];
    let end = &error[error.ceil_char_boundary(error.len() - half)..];
    format!("{start}...{end}")
}

/// If `text` is not TOML, names an invisible character in the line of the error. Text that was
/// pasted from a web page often has one, and the parser's message then misleads.
fn invisible_cause(text: &str) -> Option<String> {
    let offset = text.parse::<toml::Table>().err()?.span()?.start;
    let lines_before = text.get(..offset)?.matches('\n').count();
    let line = text.lines().nth(lines_before)?;

    line.chars().zip(1..).find_map(|(character, column)| {
        let name = match character {
            '\u{a0}' | '\u{2007}' | '\u{202f}' => "a no-break space",
            '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => {
                "an invisible character"
            }
            _ if character.is_whitespace() && !character.is_ascii() => "an unusual space",
            _ => return None,
        };
        let number = lines_before + 1;
        let code = u32::from(character);
        Some(format!("line {number} has {name} (U+{code:04X}) in column {column}: type it again"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_an_invisible_character_only_in_its_own_line() {
        for (text, wanted) in [
            ("[node]\nid =\u{a0}1", "line 2 has a no-break space (U+00A0) in column 5"),
            ("\u{200b}id = 1", "line 1 has an invisible character (U+200B) in column 1"),
            ("id\u{3000}= 1", "line 1 has an unusual space (U+3000) in column 3"),
            ("# a\u{a0}b\nid = one", "line 2: "),
        ] {
            let why = parse::<toml::Table>(text).unwrap_err();
            assert!(why.starts_with(wanted), "{why}");
        }
        assert!(parse::<toml::Table>("name = 'a\u{a0}b'").is_ok());
    }

    #[test]
    fn error_does_not_echo_a_huge_line() {
        let huge = "é".repeat(200_000);
        for text in [format!("id = {huge}"), format!("id = '{huge}'")] {
            let why = parse::<std::collections::BTreeMap<String, u8>>(&text).unwrap_err();
            assert!(why.starts_with("line 1: ") && why.len() < 1_100, "{why}");
        }
    }
}
