//! Escaping of text from outside, for logs and terminals.
//!
//! A webhook, a file or a server may send characters that move the cursor, start a line that looks
//! like ours, or reverse the text after them. The escapes are those of JSON, so escaping a line of
//! JSON does not change its values.

use std::borrow::Cow;

/// Replaces control characters, line breaks and bidirectional controls with visible escapes.
pub fn escape(text: &str) -> Cow<'_, str> {
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            _ if is_control(character) => {
                escaped.push_str(&format!("\\u{:04x}", u32::from(character)))
            }
            _ => escaped.push(character),
        }
    }
    Cow::Owned(escaped)
}

/// Like [`escape`], for text whose line breaks are this program's own.
pub fn escape_lines(text: &str) -> String {
    text.split('\n').map(escape).collect::<Vec<_>>().join("\n")
}

fn is_control(character: char) -> bool {
    let is_line_break = matches!(character, '\u{2028}' | '\u{2029}');
    let is_bidirectional = matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    character.is_control() || is_line_break || is_bidirectional
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const HOSTILE: &str = "a\x1b[2J\r\n\t\0\x7f\u{9b}\u{85}\u{2028}\u{202e}\u{2066}z";

    #[test]
    fn controls_become_visible_and_other_text_is_unchanged() {
        assert_eq!(escape(HOSTILE), r"a\u001b[2J\r\n\t\u0000\u007f\u009b\u0085\u2028\u202e\u2066z");
        assert_eq!(escape(r"Rp20 000, José, 印紙, C:\new"), r"Rp20 000, José, 印紙, C:\new");
        assert_eq!(escape_lines("a\x07\nb\n"), "a\\u0007\nb\n");
    }

    #[test]
    fn escaped_json_has_the_same_values() {
        let value = json!({ "message": HOSTILE, "after_backslash": "\\\u{202e}" });
        let escaped = escape_lines(&format!("{value:#}"));
        assert!(escaped.is_ascii(), "{escaped}");
        assert_eq!(serde_json::from_str::<Value>(&escaped).unwrap(), value);
    }
}
