//! Checks that all readers interpret a file's cross-reference sections in the same way.
//!
//! An incremental update makes lopdf's interpretation binding: it links to the section that lopdf
//! began with, and repeats the objects that lopdf chose. If a reader chose other objects in the
//! original, one stamp would verify on two documents that look different.

use std::collections::BTreeSet;

use super::syntax::{Cursor, Entries, contains, headers, is_space, occurrences, offset_in};
use super::{Rejection, RejectionKind};

/// The file up to its last `%%EOF`. Downloads often add zeros or a web page after that.
pub(super) fn without_padding(bytes: &[u8]) -> Result<&[u8], Rejection> {
    const END: &[u8] = b"%%EOF";
    let cut_off = || {
        RejectionKind::Damaged
            .because("the PDF is damaged (its end is missing): download or save it again")
    };
    let end = bytes.windows(END.len()).rposition(|window| window == END).ok_or_else(cut_off)?;
    let (file, padding) = bytes.split_at(end + END.len());
    if !has_keywords(padding) {
        return Ok(file);
    }
    let mut next = Cursor(padding);
    let is_update = next.skip_space().0.starts_with(b"xref") || next.header().is_some();
    Err(if is_update { cut_off() } else { data_after_end() })
}

/// Whether a reader could take some of `text` for an object or a cross-reference section.
pub(super) fn has_keywords(text: &[u8]) -> bool {
    let has_object = occurrences(text, b"obj", b'j').any(|at| !text[at..].starts_with(b"object"));
    has_object || contains(text, b"xref") || contains(text, b"trailer")
}

/// The start of the section to which the last `startxref` leads, past white space and comments.
pub(super) fn declared_start(file: &[u8]) -> Option<usize> {
    const KEYWORD: &[u8] = b"startxref";
    let keyword = file.windows(KEYWORD.len()).rposition(|window| window == KEYWORD)?;
    let offset: usize = Cursor(&file[keyword + KEYWORD.len()..]).skip_space().digits()?;
    let text = Cursor(file.get(offset..)?).skip_space().0;
    let is_section = text.starts_with(b"xref") || stream_trailer(text).is_some();
    // An offset that is slightly too high points into the middle of a cross-reference stream's
    // object number. Step back to the first digit.
    let before = &file[..offset_in(file, text)];
    let digits = before.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    is_section.then_some(before.len() - digits)
}

/// The start of the last section that names a catalogue.
pub(super) fn searched_start(file: &[u8]) -> Option<usize> {
    let with_root = all_trailers(file).filter(|(_, trailer)| trailer.find("Root") != Ok(None));
    let last = with_root.map(|(offset, _)| offset).max()?;
    if !file[last..].starts_with(b"trailer") {
        return Some(last);
    }
    file[..last].windows(4).rposition(|window| window == b"xref")
}

/// Each trailer that a search finds, with the offset of its keyword or of its stream's header.
pub(super) fn all_trailers(file: &[u8]) -> impl Iterator<Item = (usize, Entries<'_>)> {
    const KEYWORD: &[u8] = b"trailer";
    let tables = occurrences(file, KEYWORD, b'l').filter_map(move |offset| {
        let dictionary = Cursor(&file[offset + KEYWORD.len()..]).skip_space().0;
        Some((offset, Entries::parse(dictionary).ok()?))
    });
    let streams = headers(file)
        .filter_map(move |(offset, _)| Some((offset, stream_trailer(&file[offset..])?)));
    tables.chain(streams)
}

/// Returns the dictionary of the cross-reference stream at the start of `text`. Its `Type` is not
/// checked, because some readers do not check it either.
pub(super) fn stream_trailer(text: &[u8]) -> Option<Entries<'_>> {
    let mut text = Cursor(text);
    text.header()?;
    let entries = Entries::parse(text.skip_space().0).ok()?;
    let has_rows = ["W", "Size"].iter().all(|key| entries.find(key) != Ok(None));
    has_rows.then_some(entries)
}

/// Whether the file has at most `listed` objects, and exactly one `/Root`. A reader that scans such
/// a file cannot find an old version of an object or of the trailer.
pub(super) fn has_no_leftovers(file: &[u8], listed: usize) -> bool {
    let follows_number = |at: &usize| {
        file[..*at].iter().rfind(|byte| !is_space(**byte)).is_some_and(u8::is_ascii_digit)
    };
    occurrences(file, b"obj", b'j').filter(follows_number).count() <= listed
        && occurrences(file, b"/Root", b'R').count() == 1
}

/// Checks each section in the chain that begins at `start`. Returns the trailer of the section at
/// `start`, which is the newest.
pub(super) fn trailer(file: &[u8], start: usize) -> Result<Entries<'_>, Rejection> {
    let mut seen = BTreeSet::new();
    let mut waiting = vec![start];
    let mut newest = None;
    while let Some(offset) = waiting.pop() {
        if seen.insert(offset) {
            let trailer = file
                .get(offset..)
                .and_then(|text| section(Cursor(text)))
                .ok_or_else(broken_index)?;
            for link in ["Prev", "XRefStm"] {
                waiting.extend(trailer.integer(link).map_err(|_| broken_index())?);
            }
            newest.get_or_insert(trailer);
        }
    }
    newest.ok_or_else(broken_index)
}

/// Parses a cross-reference table or stream, and returns its trailer. Returns `None` if the section
/// is unreadable, miscounts its rows, or lists an object twice.
pub(super) fn section(mut text: Cursor<'_>) -> Option<Entries<'_>> {
    let mut ranges = Vec::new();
    let read_range = |text: &mut Cursor<'_>| {
        Some((text.skip_space().digits::<u64>()?, text.skip_space().digits::<u64>()?))
    };
    let is_table = text.skip_space().expect(b"xref").is_some();
    while is_table && text.skip_space().expect(b"trailer").is_none() {
        let (first, count) = read_range(&mut text)?;
        for _ in 0..count {
            read_range(&mut text)?;
            text.skip_space().expect(b"n").or_else(|| text.expect(b"f"))?;
        }
        ranges.push((first, count));
    }
    if !is_table {
        text.header()?;
    }
    let trailer = Entries::parse(text.object().ok()?).ok()?;
    if let Some(index) = trailer.find("Index").ok()?.filter(|_| !is_table) {
        let mut index = Cursor(index.strip_prefix(b"[")?);
        ranges.extend(std::iter::from_fn(|| read_range(&mut index)));
    }
    ranges.retain(|(_, count)| *count > 0);
    ranges.sort_unstable();
    let are_disjoint = ranges.windows(2).all(|pair| {
        let (first, count) = pair[0];
        let (next_first, _) = pair[1];
        first.saturating_add(count) <= next_first
    });
    are_disjoint.then_some(trailer)
}

/// The parameters of a linearized file. Readers trust them only as long as the file has no
/// incremental update.
pub(super) struct Linearized {
    /// The offset of the section that a reader of a linearized file reads first, whatever the last
    /// `startxref` says.
    pub(super) first_section: usize,
    pub(super) pages: Option<usize>,
    /// The page index and the object number of the page that the reader shows first.
    pub(super) first_page: (usize, Option<usize>),
}

impl Linearized {
    pub(super) fn read(original: &[u8], header: usize) -> Result<Option<Self>, Rejection> {
        let body = &original[header..];
        let mut text = Cursor(body);
        let first = text.header().and_then(|_| Entries::parse(text.object().ok()?).ok());
        let Some(parameters) = first.filter(|first| first.find("Linearized") != Ok(None)) else {
            return Ok(None);
        };
        let length = parameters.integer("L")?;
        if length != Some(body.len()) && length != Some(original.len()) {
            return Ok(None);
        }
        text.skip_space().expect(b"endobj").ok_or_else(broken_index)?;
        Ok(Some(Self {
            first_section: body.len() - text.skip_space().0.len(),
            pages: parameters.integer("N")?,
            first_page: (parameters.integer("P")?.unwrap_or(0), parameters.integer("O")?),
        }))
    }
}

pub(super) fn broken_index() -> Rejection {
    Rejection::damaged("its cross-reference table is wrong")
}

pub(super) fn data_after_end() -> Rejection {
    Rejection::damaged("it has other data after its end")
}
