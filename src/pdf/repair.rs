//! Repair of the faults in a file's cross-references that readers tolerate.
//!
//! The faults are a misplaced `startxref`, a table that is numbered from 1, `/Prev 0`, and offsets
//! that include the bytes before the header. They are corrected in a copy for the parser, in which
//! nothing moves. The copy must then pass every check of a sound file, and those of `search`.

use std::borrow::Cow;

use super::sections;
use super::syntax::{Cursor, offset_in};

/// The bytes that the parser reads. The file's offsets count from their start.
pub(super) struct Source<'a> {
    pub(super) bytes: Cow<'a, [u8]>,
    /// The bytes before the header, if the file's offsets wrongly include them.
    pub(super) shift: usize,
    pub(super) index: Index,
}

/// The state of the original's cross-references.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Index {
    Sound,
    /// Only `startxref` is wrong, so an incremental update can link to the newest section.
    Misplaced,
    /// A section is wrong, so an incremental update lists every object again and links to no
    /// earlier section.
    Faulty,
}

impl<'a> Source<'a> {
    pub(super) fn as_written(file: &'a [u8]) -> Self {
        Self { bytes: Cow::Borrowed(file), shift: 0, index: Index::Sound }
    }

    /// Corrects a `file` whose header is at `shift`. `None` if no section can be read.
    pub(super) fn repaired(file: &[u8], shift: usize) -> Option<Self> {
        let start = sections::declared_start(file).or_else(|| sections::searched_start(file))?;
        let section = Cursor(&file[start..]);
        let trailer = sections::section(section)?;
        let mut bytes = file.to_vec();
        let mut index = Index::Misplaced;
        if shift > 0 {
            // lopdf counts offsets from the first PDF header that it finds. This file's offsets
            // count from byte 0, so write a header there.
            const HEADER: &[u8] = b"%PDF-\n";
            bytes.get_mut(..HEADER.len())?.copy_from_slice(HEADER);
            index = Index::Faulty;
        }
        if let Some(number) = wrong_first_number(section) {
            bytes[offset_in(file, number)] = b'0';
            index = Index::Faulty;
        }
        if trailer.integer("Prev") == Ok(Some(0)) {
            bytes[trailer.place_in(file, "Prev")?].fill(b' ');
            index = Index::Faulty;
        }
        bytes.extend_from_slice(format!("\nstartxref\n{start}\n%%EOF").as_bytes());
        Some(Self { bytes: Cow::Owned(bytes), shift, index })
    }
}

/// Detects a table that is numbered from 1 although its first row describes object 0. Returns the
/// text that starts at that `1`.
fn wrong_first_number(mut table: Cursor<'_>) -> Option<&[u8]> {
    table.expect(b"xref")?;
    let number = table.skip_space().0;
    table.expect(b"1 ")?;
    table.skip_space().digits::<u32>()?;
    table.skip_space().expect(b"0000000000 65535 f")?;
    Some(number)
}
