//! Loading of a PDF within limits, and look-ups of its objects.
//!
//! A file that lopdf would have to repair is refused: readers repair files in different ways, so an
//! update could show in one and not in another. The contents of streams are dropped as they are
//! read, and only object streams are decompressed.

use std::collections::BTreeMap;

use lopdf::xref::{XrefEntry, XrefType};
use lopdf::{
    DecompressError, Dictionary, Document, Error, LoadOptions, Object, ObjectId, ObjectStream,
    Stream,
};

use super::rejection::PRINT_AGAIN;
use super::sections::{self, Linearized, broken_index, without_padding};
use super::syntax::{Cursor, contains, unreadable};
use super::{Rejection, RejectionKind};
use crate::limits::{
    PDF_OBJECT_NUMBER_MAX, PDF_PADDING_BYTES_MAX, PDF_STREAM_BYTES_MAX, PDF_STREAMS_BYTES_MAX,
};

/// The type under which an object stream passes lopdf, which has no limit for all of them together.
const UNOPENED: &str = "UnopenedObjStm";
/// Readers look for `%PDF-` in this many bytes.
const HEADER_WINDOW_BYTES: usize = 1024;
/// Entries of a trailer that describe only its own cross-reference section.
const SECTION_KEYS: [&str; 12] = [
    "Size",
    "Prev",
    "XRefStm",
    "Type",
    "W",
    "Index",
    "Length",
    "Filter",
    "DecodeParms",
    "F",
    "FFilter",
    "DL",
];

/// A parsed PDF.
pub(super) struct File<'a> {
    bytes: &'a [u8],
    document: Document,
    /// The number of references to each object number.
    references: BTreeMap<u32, usize>,
}

impl<'a> File<'a> {
    pub(super) fn load(original: &'a [u8]) -> Result<Self, Rejection> {
        check_header(original)?;
        let bytes = without_padding(original)?;
        let options = LoadOptions {
            filter: Some(lighten),
            max_decompressed_size: Some(PDF_STREAM_BYTES_MAX),
            ..LoadOptions::default()
        };
        let document =
            Document::load_mem_with_options(bytes, options).map_err(|error| match error {
                Error::Decompress(DecompressError::MemoryLimitExceeded { .. }) => too_compressed(),
                _ if contains(bytes, b"/Encrypt") => encrypted(),
                _ => broken_index(),
            })?;
        if document.trailer.has(b"Encrypt") || document.encryption_state.is_some() {
            return Err(encrypted());
        }
        if document.xref_recovery.is_some() {
            return Err(broken_index());
        }
        let mut file = Self { bytes, document, references: BTreeMap::new() };
        file.open_object_streams()?;
        file.check_objects()?;
        let values = file
            .document
            .objects
            .values()
            .chain(file.document.trailer.iter().map(|(_, value)| value));
        values.for_each(|object| count_references(object, &mut file.references));
        file.check_one_reading(original)?;
        Ok(file)
    }

    /// Refuses a file that some readers would show differently once it has an update.
    fn check_one_reading(&self, original: &[u8]) -> Result<(), Rejection> {
        let listed = self
            .document
            .reference_table
            .entries
            .values()
            .filter(|entry| entry.is_normal())
            .count();
        if original.len() - self.bytes.len() > PDF_PADDING_BYTES_MAX
            && !sections::has_no_leftovers(self.bytes, listed)
        {
            return Err(Rejection::damaged("it has other data after its end"));
        }
        // A reader may ignore objects beyond the size, unless that leaves it no catalogue at all,
        // as in the files of `pdfunite`.
        let size = self.size();
        let (catalog, _) = self.catalog()?.0;
        let is_ignored = |(number, _): &ObjectId| {
            *number > size && catalog <= size && self.references.contains_key(number)
        };
        let linearized = Linearized::of(original)?;
        if self.document.objects.keys().any(is_ignored)
            || linearized.is_some_and(|it| !self.agrees_with(&it))
        {
            return Err(broken_index());
        }
        Ok(())
    }

    /// The trailer's count of object numbers.
    fn size(&self) -> u32 {
        let size = self.document.trailer.get(b"Size").and_then(Object::as_i64).unwrap_or(0);
        u32::try_from(size.max(0)).unwrap_or(u32::MAX)
    }

    fn agrees_with(
        &self,
        &Linearized { first_section, pages, first_page: (index, number) }: &Linearized,
    ) -> bool {
        let mut start = Cursor(&self.bytes[self.document.xref_start..]);
        self.bytes.len() - start.skip_space().0.len() == first_section
            && pages == Some(self.document.page_iter().count())
            && number == self.document.page_iter().nth(index).map(|(number, _)| number as usize)
    }

    fn open_object_streams(&mut self) -> Result<(), Rejection> {
        let Document { objects, reference_table, .. } = &mut self.document;
        let mut budget = PDF_STREAMS_BYTES_MAX;
        let mut members = Vec::new();
        for (id, object) in objects.iter_mut() {
            let Some(stream) = object
                .as_stream_mut()
                .ok()
                .filter(|stream| stream.dict.has_type(UNOPENED.as_bytes()))
            else {
                continue;
            };
            let content = stream
                .get_plain_content_with_limit(budget.min(PDF_STREAM_BYTES_MAX))
                .map_err(|error| match error {
                    Error::Decompress(DecompressError::MemoryLimitExceeded { .. }) => {
                        too_compressed()
                    }
                    _ => unreadable(),
                })?;
            budget = budget.saturating_sub(content.len());
            stream.set_plain_content(content);
            // A later update may have replaced a member.
            let is_current = |number| matches!(reference_table.get(number), Some(XrefEntry::Compressed { container, .. }) if *container == id.0);
            let parsed = ObjectStream::new(stream).map_err(|_| unreadable())?;
            members
                .extend(parsed.objects.into_iter().filter(|((number, _), _)| is_current(*number)));
        }
        objects.extend(members);
        Ok(())
    }

    /// Checks that each object in the index was loaded from the place that the index names.
    fn check_objects(&self) -> Result<(), Rejection> {
        for (&number, entry) in &self.document.reference_table.entries {
            let id = match *entry {
                // macOS lists unused numbers at offset 0, where lopdf reads the file's first object
                // again. That must not bring back an object that an update has replaced.
                XrefEntry::Normal { offset: 0, .. } => {
                    let mut first = Cursor(self.bytes);
                    let Some(id) = first.header() else { continue };
                    match self.text_from(id) {
                        Some(current) if current.0.len() == first.0.len() => continue,
                        _ if self
                            .document
                            .objects
                            .get(&id)
                            .is_none_or(|object| object.as_stream().is_ok()) =>
                        {
                            continue;
                        }
                        _ => return Err(broken_index()),
                    }
                }
                XrefEntry::Normal { generation, .. } => {
                    self.text_from((number, generation)).ok_or_else(broken_index)?;
                    (number, generation)
                }
                XrefEntry::Compressed { .. } => (number, 0),
                XrefEntry::Free | XrefEntry::UnusableFree => continue,
            };
            if !self.document.objects.contains_key(&id) {
                // lopdf does not say why it skipped an object.
                return Err(self.text(id).err().unwrap_or_else(unreadable));
            }
        }
        Ok(())
    }

    /// The text from the start of an object's value.
    fn text_from(&self, id: ObjectId) -> Option<Cursor<'_>> {
        match *self.document.reference_table.get(id.0)? {
            XrefEntry::Normal { offset, .. } => {
                let mut text = Cursor(self.bytes.get(offset as usize..)?);
                (text.header()? == id).then_some(text)
            }
            XrefEntry::Compressed { container, index } => {
                member(self.document.objects.get(&(container, 0))?.as_stream().ok()?, id.0, index)
            }
            XrefEntry::Free | XrefEntry::UnusableFree => None,
        }
    }

    /// An array or a dictionary as the file spells it.
    pub(super) fn text(&self, id: ObjectId) -> Result<&[u8], Rejection> {
        self.text_from(id).ok_or_else(unreadable)?.object()
    }

    /// Follows references. Returns the object with its number, if it has one. A reference to a
    /// missing object means null.
    pub(super) fn locate<'b>(&'b self, object: &'b Object) -> (Option<ObjectId>, &'b Object) {
        self.document.dereference(object).unwrap_or((None, &Object::Null))
    }

    /// The value of `key`, unless it is missing or null.
    pub(super) fn get<'b>(&'b self, dictionary: &'b Dictionary, key: &str) -> Option<&'b Object> {
        Some(self.locate(dictionary.as_hashmap().get(key.as_bytes())?).1)
            .filter(|value| !value.is_null())
    }

    pub(super) fn dictionary<'b>(
        &'b self,
        dictionary: &'b Dictionary,
        key: &str,
    ) -> Option<&'b Dictionary> {
        self.get(dictionary, key)?.as_dict().ok()
    }

    pub(super) fn name<'b>(&'b self, dictionary: &'b Dictionary, key: &str) -> Option<&'b [u8]> {
        self.get(dictionary, key)?.as_name().ok()
    }

    pub(super) fn number(&self, dictionary: &Dictionary, key: &str) -> Option<f64> {
        self.get(dictionary, key)?.as_float_f64().ok()
    }

    /// The elements of the array `key`, with their references followed.
    pub(super) fn elements<'b>(
        &'b self,
        dictionary: &'b Dictionary,
        key: &str,
    ) -> impl Iterator<Item = &'b Object> + use<'a, 'b> {
        let array = self.get(dictionary, key).and_then(|value| value.as_array().ok());
        array.into_iter().flatten().map(|element| self.locate(element).1)
    }

    pub(super) fn catalog(&self) -> Result<(ObjectId, &Dictionary), Rejection> {
        match self.document.trailer.get(b"Root").map(|root| self.locate(root)) {
            Ok((Some(id), Object::Dictionary(catalog))) => Ok((id, catalog)),
            _ => Err(Rejection::damaged("it has no catalogue")),
        }
    }

    /// Every dictionary that is an object of its own.
    pub(super) fn dictionaries(&self) -> impl Iterator<Item = &Dictionary> {
        self.document.objects.values().filter_map(|object| object.as_dict().ok())
    }

    pub(super) fn is_shared(&self, id: ObjectId) -> bool {
        self.references.get(&id.0).is_some_and(|count| *count > 1)
    }

    /// The first of `count` object numbers that the file neither uses nor refers to.
    pub(super) fn free_numbers(&self, count: u32) -> Result<u32, Rejection> {
        let mut first = self.size().max(self.document.max_id.saturating_add(1));
        for (&number, _) in self.references.range(first..) {
            if number < first.saturating_add(count) {
                first = number.saturating_add(1);
            }
        }
        if first > PDF_OBJECT_NUMBER_MAX - count {
            return Err(Rejection::too_complex(format_args!(
                "its object numbers reach {PDF_OBJECT_NUMBER_MAX}"
            )));
        }
        Ok(first)
    }

    /// Whether the last cross-reference section is a stream. Readers reject an update of the other
    /// kind. A hybrid file counts as a table.
    pub(super) fn has_xref_stream(&self) -> bool {
        matches!(self.document.reference_table.cross_reference_type, XrefType::CrossReferenceStream)
    }

    /// The entries that the next trailer takes over, and its link to this one.
    pub(super) fn next_trailer(&self) -> Result<Vec<u8>, Rejection> {
        let start = self.document.xref_start;
        Ok([
            sections::trailer(self.bytes, start)?.without(&SECTION_KEYS),
            format!("/Prev {start}").into_bytes(),
        ]
        .concat())
    }
}

/// lopdf's load filter. It keeps the changed `object`, and ignores the one that is returned.
fn lighten(id: ObjectId, object: &mut Object) -> Option<(ObjectId, Object)> {
    match object {
        Object::Stream(stream) if stream.dict.has_type(b"ObjStm") => {
            stream.dict.set("Type", UNOPENED)
        }
        Object::Stream(stream) => (stream.content, stream.start_position) = (Vec::new(), None),
        _ => {}
    }
    Some((id, Object::Null))
}

/// The text of object `number` in a decompressed object stream. Some readers go by its `position`
/// there and others by its number, so that must be listed once.
fn member(stream: &Stream, number: u32, position: u16) -> Option<Cursor<'_>> {
    let first = usize::try_from(stream.dict.get(b"First").and_then(Object::as_i64).ok()?).ok()?;
    let (index, objects) = stream.content.split_at_checked(first)?;
    let mut index = Cursor(index);
    let pairs = std::iter::from_fn(|| {
        Some((index.skip_space().digits::<u32>()?, index.skip_space().digits::<usize>()?))
    });
    let listed: Vec<_> = pairs.enumerate().filter(|(_, (listed, _))| *listed == number).collect();
    let [(at, (_, offset))] = listed[..] else { return None };
    // lopdf keeps only 16 bits of a position.
    objects.get(offset..).map(Cursor).filter(|_| at % (1 << 16) == usize::from(position))
}

fn count_references(object: &Object, counts: &mut BTreeMap<u32, usize>) {
    match object {
        Object::Reference((number, _)) => *counts.entry(*number).or_default() += 1,
        Object::Array(array) => array.iter().for_each(|element| count_references(element, counts)),
        Object::Dictionary(dict) | Object::Stream(Stream { dict, .. }) => {
            dict.iter().for_each(|(_, value)| count_references(value, counts));
        }
        _ => {}
    }
}

fn check_header(bytes: &[u8]) -> Result<(), Rejection> {
    let start = &bytes[..bytes.len().min(HEADER_WINDOW_BYTES)];
    let message = match start {
        [b'%', b'P', b'D', b'F', b'-', ..] => return Ok(()),
        [] => "the file is empty: choose the PDF again",
        [0xFF, 0xD8, ..] | [0x89, b'P', b'N', b'G', ..] => {
            "the file is a picture, not a PDF: print it to a PDF, and stamp that file"
        }
        [b'P', b'K', ..] | [0xD0, 0xCF, ..] => {
            "the file is a Word or Excel document, or an archive, not a PDF: save the document as \
             a PDF, and stamp that file"
        }
        [b'-', b'-', ..] if contains(start, b"form-data") => {
            "the body is a form upload, not a PDF: send the file itself as the body"
        }
        _ if contains(start, b"JVBERi0") => {
            "the file is a PDF in base64: decode it, and send its bytes"
        }
        // Readers disagree on where such a file's offsets count from.
        _ if contains(start, b"%PDF-") => {
            return Err(Rejection::damaged("it has other data before its header"));
        }
        _ => "the file is not a PDF: save or print the document as a PDF, and stamp that file",
    };
    Err(RejectionKind::NotAPdf.because(message))
}

fn too_compressed() -> Rejection {
    let one = PDF_STREAM_BYTES_MAX >> 20;
    let all = PDF_STREAMS_BYTES_MAX >> 20;
    Rejection::too_complex(format_args!(
        "its structure decompresses to more than {one} MiB in one stream or {all} MiB in all"
    ))
}

fn encrypted() -> Rejection {
    let message = format!(
        "the PDF is encrypted, even if it opens without a password: save it without protection, \
         or {PRINT_AGAIN}"
    );
    RejectionKind::Encrypted.because(message)
}
