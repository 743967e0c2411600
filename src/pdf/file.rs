//! Loading of a PDF within limits, and look-ups of its objects.
//!
//! Readers repair files in different ways, so an incremental update could show in one and not in
//! another. lopdf's own repairs are therefore refused, and only those of `repair` are tried. The
//! contents of streams are dropped as they are read, and only object streams are decompressed.

use std::collections::BTreeMap;

use lopdf::xref::{XrefEntry, XrefType};
use lopdf::{
    DecompressError, Dictionary, Document, Error, LoadOptions, Object, ObjectId, ObjectStream,
    Stream,
};

use super::encryption::Cipher;
use super::repair::{Index, Source};
use super::sections::{self, Linearized, broken_index, data_after_end, without_padding};
use super::syntax::{Cursor, contains, map_strings, occurrences, offset_in, unreadable};
use super::update::{Format, Row};
use super::{Rejection, RejectionKind, search};
use crate::limits::{
    PDF_OBJECT_NUMBER_MAX, PDF_PADDING_BYTES_MAX, PDF_STREAM_BYTES_MAX, PDF_STREAMS_BYTES_MAX,
    RELISTED_OBJECTS_MAX,
};

/// The type to which object streams are renamed so that lopdf does not open them. lopdf cannot
/// limit their total decompressed size, so this module opens them itself.
pub(super) const UNOPENED: &str = "UnopenedObjStm";
/// The key to which `Encrypt` is renamed so that lopdf does not see it. lopdf's loader for
/// encrypted files would open every object stream, and it does not find an encryption dictionary
/// that is written directly in the trailer.
const HIDDEN_ENCRYPT: &str = "encrypt";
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
    source: Source<'a>,
    /// The offset of the header in the original.
    header: usize,
    document: Document,
    cipher: Option<Cipher>,
    /// The number of references to each object number.
    references: BTreeMap<u32, usize>,
}

impl<'a> File<'a> {
    pub(super) fn load(original: &'a [u8]) -> Result<Self, Rejection> {
        let header = find_header(original)?;
        let body = without_padding(&original[header..])?;
        let whole = &original[..header + body.len()];
        check_prefix(whole, header)?;
        let read = |source: Source<'a>| -> Result<Self, Rejection> {
            let file = Self::read(source, header)?;
            file.check_one_reading(original, original.len() - whole.len())?;
            Ok(file)
        };
        let damage = match read(Source::as_written(body)) {
            Err(rejection) if rejection.kind == RejectionKind::Damaged => rejection,
            result => return result,
        };
        // Offsets should count from the PDF header, but some programs count from the file's first
        // byte. Try both.
        let origins = [Some((body, 0)), (header > 0).then_some((whole, header))];
        for (bytes, shift) in origins.into_iter().flatten() {
            let Some(source) = Source::repaired(bytes, shift) else { continue };
            match read(source) {
                Err(rejection) if rejection.kind == RejectionKind::Damaged => {}
                result => return result,
            }
        }
        Err(damage)
    }

    fn read(source: Source<'a>, header: usize) -> Result<Self, Rejection> {
        let options = LoadOptions {
            filter: Some(strip_stream),
            max_decompressed_size: Some(PDF_STREAM_BYTES_MAX),
            ..LoadOptions::default()
        };
        let hidden = hide_encryption(&source.bytes);
        let bytes = hidden.as_deref().unwrap_or(&source.bytes[..]);
        let document =
            Document::load_mem_with_options(bytes, options).map_err(|error| match error {
                Error::Decompress(DecompressError::MemoryLimitExceeded { .. }) => too_compressed(),
                _ => broken_index(),
            })?;
        // `Encrypt` was hidden from lopdf. If lopdf still saw it, the newest cross-reference
        // section is malformed or has the key twice, so refuse the file.
        let saw_encryption = document.trailer.has(b"Encrypt") || document.was_encrypted();
        if saw_encryption || document.xref_recovery.is_some() {
            return Err(broken_index());
        }
        let mut file = Self { source, header, document, cipher: None, references: BTreeMap::new() };
        if hidden.is_some() {
            file.cipher = Some(file.decrypt()?);
        }
        file.open_object_streams()?;
        let values = file
            .document
            .objects
            .values()
            .chain(file.document.trailer.iter().map(|(_, value)| value));
        values.for_each(|object| count_references(object, &mut file.references));
        file.drop_repeated_rows();
        file.check_objects()?;
        Ok(file)
    }

    /// Decrypts the strings and the object streams. The objects inside an object stream have no
    /// encryption of their own.
    fn decrypt(&mut self) -> Result<Cipher, Rejection> {
        let trailer = &self.document.trailer;
        let handler = self.dictionary(trailer, HIDDEN_ENCRYPT).ok_or_else(unreadable)?;
        let cipher = Cipher::open(handler, self.get(trailer, "ID").unwrap_or(&Object::Null))?;
        for (&id, object) in &mut self.document.objects {
            match object {
                Object::Stream(stream) if stream.dict.has_type(UNOPENED.as_bytes()) => {
                    stream.content = cipher.decrypt(id, &stream.content).ok_or_else(unreadable)?;
                }
                other => cipher.decrypt_strings(id, other),
            }
        }
        Ok(cipher)
    }

    /// Refuses a file if PDF viewers could disagree about its content once the stamp is appended as
    /// an incremental update, or could show other content than before.
    fn check_one_reading(&self, original: &[u8], padding_bytes: usize) -> Result<(), Rejection> {
        let is_sound = self.source.index == Index::Sound;
        let may_be_searched = !is_sound || self.header > 0;
        if may_be_searched && !search::agrees(&self.source.bytes, &self.document, &self.references)
        {
            return Err(if is_sound { data_before_header() } else { broken_index() });
        }
        // Refuse a signed file whose cross-reference table is faulty. Its incremental update would
        // have no `Prev` link, which validators need in order to find what the earlier signature
        // covers.
        if self.source.index == Index::Faulty
            && self.dictionaries().any(|dictionary| dictionary.has(b"ByteRange"))
        {
            return Err(broken_index());
        }
        let listed = self
            .document
            .reference_table
            .entries
            .values()
            .filter(|entry| entry.is_normal())
            .count();
        if padding_bytes > PDF_PADDING_BYTES_MAX
            && !sections::has_no_leftovers(&self.source.bytes, listed)
        {
            return Err(data_after_end());
        }
        // A reader may ignore an object whose number exceeds the trailer's `Size`, so refuse a file
        // that uses such an object. The exception is a file whose catalogue also exceeds `Size`, as
        // `pdfunite` writes it. Readers then ignore no objects.
        let size = self.size();
        let (catalog, _) = self.catalog()?.0;
        let is_ignored = |(number, _): &ObjectId| {
            *number > size && catalog <= size && self.references.contains_key(number)
        };
        let linearized = Linearized::read(original, self.header)?;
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
        self.exact_offset(self.document.xref_start) == first_section
            && pages == Some(self.document.page_iter().count())
            && number == self.document.page_iter().nth(index).map(|(number, _)| number as usize)
    }

    /// Normalises an offset from the file, so that it points exactly at the next token and counts
    /// from the PDF header.
    fn exact_offset(&self, offset: usize) -> usize {
        let bytes = &self.source.bytes[..];
        let token = Cursor(&bytes[offset..]).skip_space().0;
        offset_in(bytes, token).saturating_sub(self.source.shift)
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
            // Keep an object only if the cross-references still place it in this stream. A later
            // incremental update may have replaced it.
            let is_current = |number| matches!(reference_table.get(number), Some(XrefEntry::Compressed { container, .. }) if *container == id.0);
            let parsed = ObjectStream::new(stream).map_err(|_| unreadable())?;
            members
                .extend(parsed.objects.into_iter().filter(|((number, _), _)| is_current(*number)));
        }
        objects.extend(members);
        Ok(())
    }

    /// Drops the cross-reference row of an unused object number if it points at another listed
    /// object. pdf-lib has written such a row for its cross-reference stream.
    fn drop_repeated_rows(&mut self) {
        let table = &self.document.reference_table;
        let offset = |number: u32| {
            let XrefEntry::Normal { offset, .. } = *table.get(number)? else { return None };
            (offset > 0).then_some(offset as usize)
        };
        let is_repeated = |number: &u32| {
            let found =
                offset(*number).and_then(|at| Cursor(self.source.bytes.get(at..)?).header());
            found.is_some_and(|(other, _)| other != *number && offset(other) == offset(*number))
        };
        let unused = table.entries.keys().filter(|number| !self.references.contains_key(*number));
        let repeated: Vec<u32> = unused.copied().filter(is_repeated).collect();
        for number in repeated {
            self.document.reference_table.entries.remove(&number);
        }
    }

    /// Checks that each object in the cross-reference table was loaded from the place that the
    /// table names. An object that nothing refers to is allowed to be unreadable, because no reader
    /// shows it.
    fn check_objects(&self) -> Result<(), Rejection> {
        for (&number, entry) in &self.document.reference_table.entries {
            let id = match *entry {
                // macOS lists unused object numbers at offset 0, where lopdf reads the file's first
                // object again. Check that this has not restored an old version of that object.
                XrefEntry::Normal { offset: 0, .. } => {
                    let mut first = Cursor(&self.source.bytes);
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
                // lopdf does not say why it skipped an object, so read the object again to find the
                // cause.
                let cause = self.spelling(id).err().unwrap_or_else(unreadable);
                if cause.kind == RejectionKind::TooComplex || self.references.contains_key(&number)
                {
                    return Err(cause);
                }
            }
        }
        Ok(())
    }

    /// The text from the start of an object's value.
    fn text_from(&self, id: ObjectId) -> Option<Cursor<'_>> {
        match *self.document.reference_table.get(id.0)? {
            XrefEntry::Normal { offset, .. } => {
                let mut text = Cursor(self.source.bytes.get(offset as usize..)?);
                (text.header()? == id).then_some(text)
            }
            XrefEntry::Compressed { container, index } => {
                member(self.document.objects.get(&(container, 0))?.as_stream().ok()?, id.0, index)
            }
            XrefEntry::Free | XrefEntry::UnusableFree => None,
        }
    }

    /// Returns the source text of the array or dictionary `id`.
    fn spelling(&self, id: ObjectId) -> Result<&[u8], Rejection> {
        self.text_from(id).ok_or_else(unreadable)?.object()
    }

    /// Returns the text of the array or dictionary `id`, ready to be copied into an incremental
    /// update under the same object number.
    pub(super) fn text(&self, id: ObjectId) -> Result<Vec<u8>, Rejection> {
        self.text_within(id, id)
    }

    /// Returns the text of the array or dictionary `id`, ready to be copied into object `owner` of
    /// an incremental update. In an encrypted file, each object has its own key, so the strings are
    /// encrypted for `owner`.
    pub(super) fn text_within(&self, id: ObjectId, owner: ObjectId) -> Result<Vec<u8>, Rejection> {
        let text = self.spelling(id)?;
        let entry = self.document.reference_table.get(id.0);
        let is_member = matches!(entry, Some(XrefEntry::Compressed { .. }));
        let repeated = match &self.cipher {
            Some(cipher) if is_member => cipher.encrypt_strings(owner, text),
            Some(cipher) if id != owner => map_strings(text, |encrypted| {
                cipher.decrypt(id, encrypted).map(|plain| cipher.encrypt(owner, &plain))
            }),
            Some(_) | None => Some(text.to_vec()),
        };
        repeated.ok_or_else(unreadable)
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

    /// The way to write an incremental update whose new objects are numbered from `first_new`.
    pub(super) fn format(&self, first_new: u32) -> Result<Format, Rejection> {
        let relisted = match self.source.index {
            Index::Sound | Index::Misplaced => Vec::new(),
            Index::Faulty if first_new as usize > RELISTED_OBJECTS_MAX => {
                return Err(broken_index());
            }
            Index::Faulty => (0..first_new).map(|number| self.row(number)).collect(),
        };
        // The incremental update must use a cross-reference stream if the original does, and a
        // table if not, because readers reject a mix. A hybrid file counts as having a table.
        let kind = &self.document.reference_table.cross_reference_type;
        let has_xref_stream = matches!(kind, XrefType::CrossReferenceStream)
            || relisted.iter().any(|row| matches!(row, Row::In(..)));
        Ok(Format { header: self.header, has_xref_stream, relisted, cipher: self.cipher.clone() })
    }

    fn row(&self, number: u32) -> Row {
        let Some(entry) = self.document.reference_table.get(number) else { return Row::Free };
        match *entry {
            XrefEntry::Free | XrefEntry::UnusableFree | XrefEntry::Normal { offset: 0, .. } => {
                Row::Free
            }
            XrefEntry::Normal { offset, generation } => {
                Row::At(self.exact_offset(offset as usize), generation)
            }
            XrefEntry::Compressed { container, index } => Row::In(container, index),
        }
    }

    /// Returns the entries for the incremental update's trailer: those of the file's trailer,
    /// without `SECTION_KEYS`. Adds a new `Prev` that points to the file's cross-reference table,
    /// unless that table is faulty.
    pub(super) fn next_trailer(&self) -> Result<Vec<u8>, Rejection> {
        let start = self.document.xref_start;
        let mut entries = sections::trailer(&self.source.bytes, start)?.without(&SECTION_KEYS);
        if self.source.index != Index::Faulty {
            entries.extend_from_slice(format!("/Prev {start}").as_bytes());
        }
        Ok(entries)
    }
}

/// A copy of an encrypted file with [`HIDDEN_ENCRYPT`] in its trailer. `None` for any other file.
fn hide_encryption(file: &[u8]) -> Option<Vec<u8>> {
    let start = sections::declared_start(file)?;
    let trailer = sections::section(Cursor(&file[start..]))?;
    // If the trailer already had this key, we could end up with a different cipher than readers
    // use.
    if trailer.find(HIDDEN_ENCRYPT) != Ok(None) {
        return None;
    }
    let name = trailer.place_in(file, "Encrypt")?.start + 1;
    let mut copy = file.to_vec();
    copy[name..name + HIDDEN_ENCRYPT.len()].copy_from_slice(HIDDEN_ENCRYPT.as_bytes());
    Some(copy)
}

/// A load filter that hides object streams from lopdf, and drops the contents of all other streams.
/// lopdf keeps the changes to `object`, and ignores the returned object.
fn strip_stream(id: ObjectId, object: &mut Object) -> Option<(ObjectId, Object)> {
    match object {
        Object::Stream(stream) if stream.dict.has_type(b"ObjStm") => {
            stream.dict.set("Type", UNOPENED)
        }
        Object::Stream(stream) => {
            stream.content = Vec::new();
            stream.start_position = None;
        }
        _ => {}
    }
    Some((id, Object::Null))
}

/// The number and the offset of each object in a decompressed object stream.
pub(super) fn members(stream: &Stream) -> Option<impl Iterator<Item = (u32, usize)>> {
    let first = usize::try_from(stream.dict.get(b"First").and_then(Object::as_i64).ok()?).ok()?;
    let mut index = Cursor(stream.content.get(..first)?);
    Some(std::iter::from_fn(move || {
        let number: u32 = index.skip_space().digits()?;
        let offset: usize = index.skip_space().digits()?;
        Some((number, first.saturating_add(offset)))
    }))
}

/// Returns the text of object `number` in a decompressed object stream. Some readers find the
/// object by its `position`, and others by its number. So the number must be listed exactly once,
/// at that position.
fn member(stream: &Stream, number: u32, position: u16) -> Option<Cursor<'_>> {
    let listed: Vec<_> =
        members(stream)?.enumerate().filter(|(_, (listed, _))| *listed == number).collect();
    let [(at, (_, offset))] = listed[..] else { return None };
    // lopdf keeps only 16 bits of a position.
    stream.content.get(offset..).map(Cursor).filter(|_| at % (1 << 16) == usize::from(position))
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

/// The offset of `%PDF-`.
fn find_header(bytes: &[u8]) -> Result<usize, Rejection> {
    let start = &bytes[..bytes.len().min(HEADER_WINDOW_BYTES)];
    let message = match start {
        [b'%', b'P', b'D', b'F', b'-', ..] => return Ok(0),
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
        _ if contains(bytes, b"%PDF-") => {
            return occurrences(start, b"%PDF-", b'%').next().ok_or_else(data_before_header);
        }
        _ => "the file is not a PDF: save or print the document as a PDF, and stamp that file",
    };
    Err(RejectionKind::NotAPdf.because(message))
}

/// Refuses bytes before the header that could lead a reader to other objects.
fn check_prefix(file: &[u8], header: usize) -> Result<(), Rejection> {
    let from_header = sections::declared_start(&file[header..]).map(|start| header + start);
    let from_first_byte = sections::declared_start(file);
    let has_two_indexes = from_header.zip(from_first_byte).is_some_and(|(one, other)| one != other);
    if has_two_indexes || sections::has_keywords(&file[..header]) {
        return Err(data_before_header());
    }
    Ok(())
}

fn data_before_header() -> Rejection {
    Rejection::damaged("it has other data before its header")
}

fn too_compressed() -> Rejection {
    let one = PDF_STREAM_BYTES_MAX >> 20;
    let all = PDF_STREAMS_BYTES_MAX >> 20;
    Rejection::too_complex(format_args!(
        "its structure decompresses to more than {one} MiB in one stream or {all} MiB in all"
    ))
}
