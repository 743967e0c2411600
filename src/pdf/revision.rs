//! Byte search for the offset at which the original file ends and a stamp's incremental update
//! begins.
//!
//! The public verification page uses the same search. An incremental update repeats text of the
//! original, which can mislead the search. So the result is trusted only after the ledger has
//! confirmed the digest of that part of the file.

const OBJECT_START: &[u8] = b" obj\n";
const OBJECT_END: &[u8] = b"\nendobj";

/// The length of the file from which a sealer made `sealed`.
///
/// An incremental update starts with a line break, followed by objects with nothing between them.
/// So its first object is the last object in the file that does not directly follow an `endobj`.
pub fn original_length(sealed: &[u8]) -> Option<usize> {
    let windows = sealed.windows(OBJECT_START.len()).enumerate().rev();
    windows
        .filter(|(_, window)| *window == OBJECT_START)
        .filter_map(|(at, _)| sealed[..at].iter().rposition(|byte| *byte == b'\n'))
        .find(|line_break| !sealed[..*line_break].ends_with(OBJECT_END))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn original_is_found_however_it_ends() {
        let update = "\n1 0 obj\n<<>>\nendobj\n12 0 obj\n<<>>\nendobj\nxref\n%%EOF\n";
        for end in ["", "\n", "\r\n", "\n\n", "\0\0", "\n<html></html>"] {
            let original = format!("%PDF-1.4\n1 0 obj\n<<>>\nendobj\n%%EOF{end}");
            let sealed = format!("{original}{update}");
            assert_eq!(original_length(sealed.as_bytes()), Some(original.len()), "{end:?}");
        }
        assert_eq!(original_length(b"1 0 obj\n"), None);
    }
}
