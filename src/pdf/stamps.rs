//! Byte search for the stamps in a file.
//!
//! Verification must not depend on how a PDF parser reads a forged file, and the public page has no
//! parser. So a stamp's code and signed byte range are written in a fixed format, at an offset that
//! follows from that range. The page's script uses the same search. An encrypted file repeats this
//! format in a PDF comment, because its strings cannot be read without a parser.

use ring::digest::{Context, SHA256};

use super::syntax::{Cursor, contains, is_space, occurrences};
use crate::limits::STAMPS_PER_FILE_MAX;

/// The key of the stamp's code in the signature dictionary.
pub(super) const CODE_KEY: &str = "/Stampede_Code";
/// The key that marks the widget of a preview.
pub(super) const PREVIEW_KEY: &str = "/Stampede_Preview";
pub(super) const CODE_CHARS: usize = 22;

/// A stamp that a file claims to have. Only the ledger tells whether it is genuine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundStamp {
    pub code: String,
    /// The length of the file that was sealed. `None` if the stamp is not where it was written.
    pub end: Option<usize>,
}

/// Returns the file's stamps in order. The search stops after `STAMPS_PER_FILE_MAX` + 1 stamps,
/// which is enough to show that there are too many.
pub fn find_stamps(file: &[u8]) -> Vec<FoundStamp> {
    search(file)
        .map(|(code, range)| FoundStamp {
            code: code.to_owned(),
            end: range.map(|range| range.end),
        })
        .collect()
}

/// Whether the file has a specimen label.
pub fn is_preview(file: &[u8]) -> bool {
    occurrences(file, PREVIEW_KEY.as_bytes(), b'_').next().is_some()
}

/// Whether each stamp is still at its original offset, and its signature contains the digest of the
/// signed byte range.
pub(super) fn are_intact(file: &[u8]) -> bool {
    search(file)
        .all(|(_, range)| range.and_then(|range| range.has_own_digest(file)).unwrap_or(false))
}

/// The signed bytes: all before `end`, except those from `gap_start` to `gap_end`.
struct SignedRange {
    gap_start: usize,
    gap_end: usize,
    end: usize,
}

impl SignedRange {
    fn read(mut text: Cursor<'_>, file_bytes: usize) -> Option<Self> {
        let mut number_after =
            |before: &[u8]| text.expect(before).and_then(|()| text.digits::<usize>());
        let gap_start = number_after(b"/ByteRange[0 ")?;
        let gap_end = number_after(b" ")?;
        let end = gap_end.checked_add(number_after(b" ")?)?;
        text.take_while(|byte| byte == b' ');
        text.expect(b"]/Contents")?;
        let is_in_place =
            text.0.starts_with(b"<") && file_bytes - text.0.len() == gap_start && end <= file_bytes;
        is_in_place.then_some(Self { gap_start, gap_end, end })
    }

    fn has_own_digest(&self, file: &[u8]) -> Option<bool> {
        let signature = file.get(self.gap_start..self.gap_end)?;
        let mut digest = Context::new(&SHA256);
        digest.update(&file[..self.gap_start]);
        digest.update(&file[self.gap_end..self.end]);
        Some(contains(signature, hex::encode(digest.finish()).as_bytes()))
    }
}

fn search(file: &[u8]) -> impl Iterator<Item = (&str, Option<SignedRange>)> {
    let stamps = occurrences(file, CODE_KEY.as_bytes(), b'_').filter_map(|at| {
        let mut text = Cursor(&file[at + CODE_KEY.len()..]);
        let is_as_written = text.take_while(is_space).is_empty();
        text.expect(b"(")?;
        let code = text.take_while(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
        text.expect(b")").filter(|()| code.len() == CODE_CHARS)?;
        Some((
            str::from_utf8(code).ok()?,
            SignedRange::read(text, file.len()).filter(|_| is_as_written),
        ))
    });
    stamps.take(STAMPS_PER_FILE_MAX + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODE: &str = "A240003NQK8NEQPGMF990V";

    fn ends(text: &str) -> Vec<Option<usize>> {
        let found = find_stamps(text.replace("CODE", CODE).as_bytes());
        assert!(found.iter().all(|stamp| stamp.code == CODE));
        found.into_iter().map(|stamp| stamp.end).collect()
    }

    #[test]
    fn stamp_is_in_place_only_as_it_was_written() {
        let stamp = "/Stampede_Code(CODE)/ByteRange[0 70 74 2  ]/Contents<00>>>";
        assert_eq!(ends(stamp), [Some(76)]);
        assert_eq!(ends(&format!("{stamp} and more")), [Some(76)]);
        for (written, changed) in [
            ("/Stampede", " /Stampede"),
            (">>>", ">>"),
            ("Code(CODE)/ByteRange[0 70 74 2  ]", "Code\n(CODE)/ByteRange[0 70 74 2 ]"),
            ("[0 ", "[1 "),
            ("70 74 2  ", "88 74 18446744073709551615 "),
            ("<00>", "(00)"),
        ] {
            assert_eq!(ends(&stamp.replace(written, changed)), [None], "{changed}");
        }
    }

    #[test]
    fn search_ignores_other_codes_and_stops_past_the_limit() {
        assert_eq!(
            ends(
                "/Stampede_Code(CODE1) /Stampede_Code(A24) /Stampede_Codes(CODE) \
                 /Stampede_Code(CODE"
            ),
            []
        );
        assert_eq!(ends(&"/Stampede_Code(CODE)".repeat(50)).len(), STAMPS_PER_FILE_MAX + 1);
    }
}
