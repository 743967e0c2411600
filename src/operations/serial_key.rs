//! Loader for the serial key, the secret from which printed codes are derived.

use std::path::Path;

use super::config::input;
use crate::domain::serial_code::SerialKey;

/// Bytes of the key; two hexadecimal digits each in the file.
const KEY_BYTES: usize = 32;
/// A file with this word is for development: the node warns when it uses one.
const DEVELOPMENT_MARK: &str = "DEVELOPMENT";

#[derive(Debug, Clone)]
pub struct KeyFile {
    pub key: SerialKey,
    /// The file is marked as a development key, which is not secret.
    pub is_for_development: bool,
}

/// # Errors
/// The file cannot be read or holds no valid key. The message never shows its contents.
pub fn read(path: &Path) -> Result<KeyFile, String> {
    let shown = path.display();
    let text = input::read_file(path).map_err(|error| format!("serials.key_file: cannot read {shown}: {error}"))?;
    let digits: String = input::content_lines(&text).flat_map(str::split_whitespace).collect();
    let key = parse(&digits).ok_or_else(|| {
        format!("serials.key_file: {shown} must contain {} hexadecimal digits, not counting # comment lines", KEY_BYTES * 2)
    })?;
    Ok(KeyFile { key: SerialKey::from_bytes(key), is_for_development: text.contains(DEVELOPMENT_MARK) })
}

fn parse(digits: &str) -> Option<[u8; KEY_BYTES]> {
    if digits.len() != KEY_BYTES * 2 || !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
        return None;
    }
    let mut key = [0; KEY_BYTES];
    for (byte, at) in key.iter_mut().zip((0..digits.len()).step_by(2)) {
        *byte = u8::from_str_radix(&digits[at..at + 2], 16).ok()?;
    }
    Some(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_text(text: &str) -> Result<KeyFile, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key");
        std::fs::write(&path, text).unwrap();
        read(&path)
    }

    #[test]
    fn reads_64_digits_and_skips_comments() {
        let bare = read_text(&"07".repeat(32)).unwrap();
        let marked = read_text(&format!("# DEVELOPMENT only\n{}\n", "07".repeat(32))).unwrap();
        assert_eq!(bare.key.key_check(), marked.key.key_check());
        let saved = read_text(&format!("\u{feff}{0}\r\n{0}\r\n", "0707 ".repeat(8))).unwrap();
        assert_eq!(bare.key.key_check(), saved.key.key_check());
        assert!(marked.is_for_development && !bare.is_for_development);
    }

    #[test]
    fn invalid_key_is_rejected_without_leaking_contents() {
        for text in ["", "0707", &"zz".repeat(32), &"07".repeat(33), "é"] {
            let error = read_text(text).unwrap_err();
            assert!(error.contains("64 hexadecimal digits"), "{error}");
            assert!(text.is_empty() || !error.contains(text), "{error}");
        }
    }
}
