//! Reader of an audit export. It tolerates the changes that editors and JSON tools make when they
//! save the file: other line ends, blank lines, indentation, or another order of keys.

use std::io::{self, BufRead};

use serde_json::Value;

use crate::limits::AUDIT_LINE_BYTES_MAX;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The text of one log entry: a line, or the lines of an indented object.
pub(super) struct Entry {
    /// Its first line, counted from 1.
    pub(super) line: u64,
    pub(super) text: io::Result<Vec<u8>>,
    /// Bytes of the file up to the end of this entry, including its line break.
    pub(super) end: u64,
}

pub(super) struct Entries<R> {
    file: R,
    lines: u64,
    bytes: u64,
}

impl<R: BufRead> Entries<R> {
    pub(super) const fn new(file: R) -> Self {
        Self { file, lines: 0, bytes: 0 }
    }

    /// Appends the next line, which ends in LF, CRLF or CR, to `text`. Returns that line, or an
    /// empty slice at the end of the file.
    fn read_line<'a>(&mut self, text: &'a mut Vec<u8>) -> io::Result<&'a [u8]> {
        let start = text.len();
        self.lines += 1;
        loop {
            let buffer = self.file.fill_buf()?;
            let length = match (text[start..].last(), buffer) {
                (Some(b'\r'), [b'\n', ..]) => 1,
                (Some(b'\r' | b'\n'), _) | (_, []) => return Ok(&text[start..]),
                _ => memchr::memchr2(b'\r', b'\n', buffer).map_or(buffer.len(), |at| at + 1),
            };
            text.extend_from_slice(&buffer[..length]);
            self.file.consume(length);
            self.bytes += length as u64;
            if text.len() as u64 > AUDIT_LINE_BYTES_MAX {
                return Err(io::Error::other(format!(
                    "it has more than {AUDIT_LINE_BYTES_MAX} bytes"
                )));
            }
        }
    }

    fn read_entry(&mut self, line: &mut u64) -> io::Result<Option<Vec<u8>>> {
        let mut text = Vec::new();
        while text.trim_ascii().is_empty() {
            text.clear();
            *line = self.lines + 1;
            if self.read_line(&mut text)?.is_empty() {
                return Ok(None);
            }
            if text.starts_with(BYTE_ORDER_MARK) {
                text.drain(..BYTE_ORDER_MARK.len());
            }
        }
        // Only the outermost braces of an indented object are in the first column.
        if text.trim_ascii_end() == b"{" {
            while !matches!(self.read_line(&mut text)?, [] | [b'}', ..]) {}
        }
        text.truncate(text.trim_ascii_end().len());
        Ok(Some(text))
    }
}

impl<R: BufRead> Iterator for Entries<R> {
    type Item = Entry;

    fn next(&mut self) -> Option<Entry> {
        let mut line = 0;
        let text = self.read_entry(&mut line).transpose()?;
        Some(Entry { line, text, end: self.bytes })
    }
}

/// Whether `saved` has exactly the members and values of `rendered`.
pub(super) fn says_the_same(saved: &[u8], rendered: &str) -> bool {
    let parse = |text| serde_json::from_slice::<Value>(text).ok();
    let rendered = rendered.as_bytes();
    // The parser keeps the last of two equal keys, while a person or another parser may read the
    // first. So the members are also counted in the text.
    saved == rendered
        || count_members(saved) == count_members(rendered)
            && parse(saved)
                .zip(parse(rendered))
                .is_some_and(|(saved, rendered)| is_equal(&saved, &rendered))
}

/// Counts the colons outside strings.
fn count_members(json: &[u8]) -> usize {
    let mut bytes = json.iter();
    let mut is_in_string = false;
    let mut members = 0;
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'"' => is_in_string = !is_in_string,
            b':' if !is_in_string => members += 1,
            _ => {}
        }
    }
    members
}

/// Like `==`, but treats 10000.0 as equal to 10000. This applies only to integers below 2^53, which
/// a float represents exactly.
fn is_equal(saved: &Value, rendered: &Value) -> bool {
    const EXACT_BELOW: u64 = 1 << f64::MANTISSA_DIGITS;
    match (saved, rendered) {
        (Value::Object(saved), Value::Object(rendered)) => {
            let has =
                |(key, value)| saved.get::<String>(key).is_some_and(|saved| is_equal(saved, value));
            saved.len() == rendered.len() && rendered.iter().all(has)
        }
        (Value::Array(saved), Value::Array(rendered)) => {
            saved.len() == rendered.len()
                && saved.iter().zip(rendered).all(|(saved, rendered)| is_equal(saved, rendered))
        }
        _ if rendered.as_u64().is_some_and(|number| number < EXACT_BELOW) => {
            saved.as_f64() == rendered.as_f64()
        }
        _ => saved == rendered,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RENDERED: &str = r#"{"a":[{"idr":10000,"why":"é: \"x\""},2],"big":9007199254740993}"#;

    #[test]
    fn every_line_ending_gives_the_same_entries() {
        for (ending, buffer_bytes) in
            ["\n", "\r\n", "\r"].into_iter().flat_map(|ending| [(ending, 1), (ending, 64)])
        {
            let file = ["{}", "", "{", " \"a\": {", " }", "}", "{}"].join(ending);
            let entries: Vec<_> =
                Entries::new(io::BufReader::with_capacity(buffer_bytes, file.as_bytes())).collect();
            assert_eq!(
                entries.iter().map(|entry| entry.line).collect::<Vec<_>>(),
                [1, 3, 7],
                "{ending:?}"
            );
            assert!(says_the_same(entries[1].text.as_ref().unwrap(), r#"{"a":{}}"#));
            assert_eq!(
                [entries[0].end, entries[2].end],
                [2 + ending.len() as u64, file.len() as u64]
            );
        }
    }

    #[test]
    fn another_spelling_of_the_same_json_says_the_same() {
        for saved in [
            r#" { "big": 9007199254740993, "a": [ { "why": "é: \"x\"", "idr": 10000 }, 2 ] }"#,
            r#"{"\u0061":[{"idr":1e4,"why":"\u00e9\u003a \u0022x\""},2.0],"big":9007199254740993}"#,
        ] {
            assert!(says_the_same(saved.as_bytes(), RENDERED), "{saved}");
        }
    }

    #[test]
    fn any_other_member_or_value_is_an_edit() {
        for (from, to) in [
            ("10000", "10001"),
            ("10000", "10000.5"),
            ("10000", "\"10000\""),
            ("993", "992"),
            ("993", "992.0"),
            ("\"idr\"", "\"IDR\""),
            ("\"idr\":10000,", ""),
            ("\"idr\"", "\"note\":null,\"idr\""),
            ("\"idr\"", "\"idr\":1,\"idr\""),
            ("\"idr\"", "\"\\u0069dr\":10000,\"idr\""),
            ("\"big\"", "\"big\":1,\"big\""),
            (",2]", ",2,2]"),
            ("993}", "993} 1"),
        ] {
            assert!(!says_the_same(RENDERED.replace(from, to).as_bytes(), RENDERED), "{to}");
        }
    }
}
