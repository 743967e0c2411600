//! Comparison of a file's cross-references with a search for its objects.
//!
//! A reader that cannot follow the cross-references scans the file, and takes the last version of
//! each object. Once the stamp's incremental update is appended, that reader can follow the
//! cross-references again. Both methods must find the same objects, or the stamped file would show
//! something that the original did not.

use std::collections::BTreeMap;

use lopdf::xref::XrefEntry;
use lopdf::{Document, ObjectId};

use super::file::{UNOPENED, members};
use super::sections;
use super::syntax::{Cursor, headers, offset_in};

/// An object's offset in the file. For a compressed object, it is the offset of the object stream
/// and the object's position in that stream.
type Place = (usize, Option<usize>);

/// Whether a search of `file` finds exactly the objects of `document`, and no other catalogue.
/// `references` has the numbers that the document refers to.
pub(super) fn agrees(file: &[u8], document: &Document, references: &BTreeMap<u32, usize>) -> bool {
    let names_catalog = |root: &[u8]| {
        let catalog = document.trailer.get(b"Root").and_then(|root| root.as_reference());
        catalog.is_ok_and(|(number, _)| Cursor(root).digits::<u32>() == Some(number))
    };
    let has_one_catalog = sections::all_trailers(file)
        .all(|(_, trailer)| trailer.find("Root").is_ok_and(|root| root.is_none_or(names_catalog)));
    let Some(listed) = listed(file, document) else { return false };
    let mut found = found(file, document);
    // Ignore a cross-reference stream that is neither listed nor referred to, because such a stream
    // need not list itself.
    found.retain(|number, (offset, _)| {
        let is_used = listed.contains_key(number) || references.contains_key(number);
        is_used || sections::stream_trailer(&file[*offset..]).is_none()
    });
    has_one_catalog && listed == found
}

/// The places of the last version of each object.
fn found(file: &[u8], document: &Document) -> BTreeMap<u32, Place> {
    let mut places = BTreeMap::new();
    for (offset, id) in headers(file) {
        places.insert(id.0, (offset, None));
        let stream = document.objects.get(&id).and_then(|object| object.as_stream().ok());
        let container = stream.filter(|stream| stream.dict.has_type(UNOPENED.as_bytes()));
        for (position, (number, _)) in container.and_then(members).into_iter().flatten().enumerate()
        {
            places.insert(number, (offset, Some(position)));
        }
    }
    places
}

/// The places that the cross-references name. `None` if a search could miss one of them.
fn listed(file: &[u8], document: &Document) -> Option<BTreeMap<u32, Place>> {
    let start = |id: ObjectId| {
        let XrefEntry::Normal { offset, .. } = *document.reference_table.get(id.0)? else {
            return None;
        };
        let start = offset_in(file, Cursor(file.get(offset as usize..)?).skip_space().0);
        // The object must begin a line, because some readers search line by line. It must also be
        // readable, or a search could take the next object for a part of it.
        let before = file[..start].iter().rfind(|byte| !matches!(**byte, b' ' | b'\t'))?;
        let begins_line = matches!(*before, b'\r' | b'\n');
        (begins_line && document.objects.contains_key(&id)).then_some(start)
    };
    let mut places = BTreeMap::new();
    for (&number, entry) in &document.reference_table.entries {
        let place = match *entry {
            XrefEntry::Free | XrefEntry::UnusableFree | XrefEntry::Normal { offset: 0, .. } => {
                continue;
            }
            XrefEntry::Normal { generation, .. } => (start((number, generation))?, None),
            XrefEntry::Compressed { container, index } => {
                (start((container, 0))?, Some(usize::from(index)))
            }
        };
        places.insert(number, place);
    }
    Some(places)
}
