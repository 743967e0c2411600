//! Loader for the serial keys, the secrets from which printed codes are derived.

use std::path::Path;

use stampede_base::exit::{Code, Failure};
use stampede_domain::KeyCheck;
use stampede_domain::serial_code::SerialKey;
use stampede_domain::serial_keys::KeyRing;
use stampede_input as input;

use crate::limits::SERIAL_KEYS_MAX;
use crate::{Config, Serials};

/// Bytes of the key; two hexadecimal digits each in the file.
const KEY_BYTES: usize = 32;
/// A file with this word is for development: the node warns when it uses one.
const DEVELOPMENT_LABEL: &str = "DEVELOPMENT";

#[derive(Debug, Clone)]
pub struct KeyFile {
    pub key: SerialKey,
    /// The file is marked as a development key, which is not secret.
    pub is_for_development: bool,
}

/// # Errors
/// The file cannot be read or holds no valid key. The message never shows its contents.
pub fn read(path: &Path) -> Result<KeyFile, String> {
    read_named("serials.key_file", path)
}

/// Reads all keys of a node. Also returns whether any is a development key.
///
/// # Errors
/// As [`read`], or there are too many files, or two hold the same key.
pub fn read_all(serials: &Serials) -> Result<(KeyRing, bool), String> {
    let name = "serials.more_key_files";
    let files = &serials.more_key_files;
    if files.len() >= SERIAL_KEYS_MAX {
        return Err(format!(
            "{name} must list fewer than {SERIAL_KEYS_MAX} files, but lists {}",
            files.len()
        ));
    }
    let KeyFile { key, mut is_for_development } = read(&serials.key_file)?;
    let mut keys = KeyRing::new(key);
    for path in files {
        let file = read_named(name, path)?;
        is_for_development |= file.is_for_development;
        if !keys.insert(file.key) {
            return Err(format!(
                "{name}: {} holds the same key as another key file",
                path.display()
            ));
        }
    }
    Ok((keys, is_for_development))
}

/// Returns the check values of the keys that are marked for development.
pub fn development_checks(serials: &Serials) -> Vec<Vec<u8>> {
    let paths = std::iter::once(&serials.key_file).chain(&serials.more_key_files);
    let files = paths.filter_map(|path| read(path).ok());
    files.filter(|file| file.is_for_development).map(|file| file.key.key_check().to_vec()).collect()
}

/// Formats check values for a message.
pub fn list(checks: &[KeyCheck]) -> String {
    checks.iter().map(hex::encode).collect::<Vec<_>>().join(", ")
}

/// Like [`read`]. `name` is the setting or flag that gave the path.
pub fn read_named(name: &str, path: &Path) -> Result<KeyFile, String> {
    let shown = path.display();
    let text =
        input::read_file(path).map_err(|error| format!("{name}: cannot read {shown}: {error}"))?;
    let digits: String = input::content_lines(&text).flat_map(str::split_whitespace).collect();
    let key = parse(&digits).ok_or_else(|| {
        format!(
            "{name}: {shown} must contain {} hexadecimal digits, not counting # comment lines",
            KEY_BYTES * 2
        )
    })?;
    Ok(KeyFile {
        key: SerialKey::from_bytes(key),
        is_for_development: text.contains(DEVELOPMENT_LABEL),
    })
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

/// # Errors
/// A key file cannot be read, holds no valid key, or repeats another file's key.
pub fn read_keys(config: &Config) -> Result<KeyRing, Failure> {
    let (keys, has_development_key) = read_all(&config.serials).map_err(|problem| {
        Failure::new(
            Code::Configuration,
            problem,
            "a cluster that has sold needs its own keys, from your saved copy; for a new one, see \
             docs/operate/deploy.md for how to generate a key",
        )
    })?;
    if has_development_key {
        tracing::warn!(
            event = "development_key",
            "a serial key is marked as a development key: anyone can forge codes"
        );
    }
    Ok(keys)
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
