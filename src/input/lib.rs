//! Input layer: parsers of what people type, and of the files that editors and gateways save.
//!
//! This file handles plain text, for files, flags and variables alike. Nothing in the layer prints
//! or knows a command: an error says what is wanted, and the caller adds where the value came from.

pub mod endpoint;
#[cfg(test)]
mod fuzz;
pub mod gateway;
pub mod limits;
pub mod metrics_page;
pub mod notifications;
pub mod pem;
pub mod personal;
pub mod placeholder;
pub mod receipts;
pub mod table;
pub mod toml_file;
pub mod typed;

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::time::Duration;

use crate::limits::TEXT_FILE_BYTES_MAX;

const BYTE_ORDER_MARK: char = '\u{feff}';
/// An invisible character that web pages and chat programs put into copied text.
const ZERO_WIDTH_SPACE: char = '\u{200b}';

/// Reads a file of settings, keys or certificates, with the limit [`TEXT_FILE_BYTES_MAX`].
pub fn read_file(path: &Path) -> io::Result<String> {
    read_file_up_to(path, TEXT_FILE_BYTES_MAX)
}

/// Reads a text file, and removes its byte order mark. Besides UTF-8 it accepts UTF-16 with a byte
/// order mark, which is what `>` writes in Windows PowerShell.
///
/// It fails with `FileTooLarge` beyond `bytes_max`, also on a pipe or a device.
pub fn read_file_up_to(path: &Path, bytes_max: u64) -> io::Result<String> {
    let file = File::open(path)?;
    let mut bytes = Vec::new();
    if file.metadata()?.len() > bytes_max
        || file.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max
    {
        let cause = format!("it has more than {bytes_max} bytes: check that it is the right file");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, cause));
    }
    decode(bytes)
}

fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
        String::from_utf16(&units).ok().filter(|_| rest.is_empty())
    };
    let text = match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8(bytes).ok(),
    };
    // Refuse zero bytes. UTF-16 without a byte order mark would otherwise pass as UTF-8, with a
    // zero after each letter.
    let text = text.filter(|text| !text.contains('\0'));
    let text = text.ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "it is not UTF-8 text: save it as UTF-8")
    })?;
    Ok(text.trim_start_matches(BYTE_ORDER_MARK).to_owned())
}

/// Removes white space and invisible characters from both ends.
pub fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || c == BYTE_ORDER_MARK || c == ZERO_WIDTH_SPACE)
}

/// Like [`trim`], but also removes enclosing quotes, which `docker run --env-file` passes on as
/// part of the value.
pub fn unquote(text: &str) -> &str {
    let text = trim(text);
    ['"', '\'']
        .into_iter()
        .find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote))
        .map_or(text, trim)
}

/// Returns the lines of a file of secrets that are neither blank nor comments.
pub fn content_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split(['\n', '\r']).map(trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Parses a duration with a unit, in any letter case.
pub fn duration(text: &str) -> Result<Duration, String> {
    let text = unquote(text);
    // Try the text as typed before lower-casing it, because `M` means months and `m` means minutes.
    humantime::parse_duration(text)
        .or_else(|_| humantime::parse_duration(&text.to_lowercase()))
        .map_err(|_| "expected a duration with a unit, such as 250ms, 1.5s, 10m or 2h".to_owned())
}

pub fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Some(true),
        "false" | "no" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// Returns `host:port` without the `http://` and the final slash of a URL.
pub fn address(text: &str) -> &str {
    let text = trim(text);
    match text.split_once("://") {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest.trim_end_matches('/'),
        _ => text,
    }
}

/// Splits addresses that are separated by commas, semicolons or white space.
pub fn addresses(list: &str) -> Vec<String> {
    let parts = list.split(|c: char| c.is_whitespace() || ",;\"'".contains(c));
    parts.map(address).filter(|address| !address.is_empty()).map(str::to_owned).collect()
}

/// `host:port`; the host may be a name, which is looked up at each connection.
pub fn host_port(text: &str) -> Result<String, String> {
    let address = address(text);
    let is_host =
        |host: &str| !host.is_empty() && !host.contains(|c: char| c.is_whitespace() || c == '/');
    let is_good = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok_and(|p| p != 0));
    if is_good {
        Ok(address.to_owned())
    } else {
        Err(format!("expected host:port, found {text:?}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> io::Result<String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        read_file(file.path())
    }

    #[test]
    fn file_is_decoded_by_its_byte_order_mark() {
        let marked = "\u{feff}kunci é\r\n";
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        for bytes in [marked.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
        {
            assert_eq!(read(&bytes).unwrap(), "kunci é\r\n");
        }
        for bytes in [&b"caf\xe9"[..], b"k\0e\0y\0", b"\xff\xfek\0e"] {
            assert!(read(bytes).unwrap_err().to_string().contains("save it as UTF-8"), "{bytes:?}");
        }
    }

    #[test]
    fn file_is_read_only_to_the_limit() {
        let mut bytes = vec![b'#'; usize::try_from(TEXT_FILE_BYTES_MAX).unwrap()];
        assert_eq!(read(&bytes).unwrap().len(), bytes.len());

        bytes.push(b'#');
        for refused in [read(&bytes), read_file(Path::new("/dev/zero"))] {
            let error = refused.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);
            assert!(error.to_string().contains("more than 1048576 bytes"), "{error}");
        }
    }

    #[test]
    fn duration_takes_any_case_and_spacing_but_needs_a_unit() {
        for text in ["1500ms", "1500MS", " 1500 ms\r", "1.5s", "1.5 Seconds", "\"1s 500ms\""] {
            assert_eq!(duration(text), Ok(Duration::from_millis(1_500)), "{text:?}");
        }
        for text in ["", "30", "1,5s", "-1s"] {
            assert!(duration(text).unwrap_err().contains("such as 250ms"), "{text:?}");
        }
    }

    #[test]
    fn address_list_takes_any_separator() {
        for list in [
            "a:1,[::1]:2",
            " a:1 , [::1]:2,\r\n",
            "a:1 [::1]:2",
            "a:1;[::1]:2",
            "\"HTTP://a:1/, http://[::1]:2\"",
        ] {
            assert_eq!(addresses(list), ["a:1", "[::1]:2"], "{list:?}");
        }
    }
}
