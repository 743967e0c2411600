//! Checks of a document's form and earlier signatures, which decide whether it may get a new field.

use std::collections::BTreeSet;

use lopdf::{Dictionary, Object, ObjectId, decode_text_string};

use super::file::File;
use super::rejection::PRINT_AGAIN;
use super::{Rejection, RejectionKind};
use crate::limits::PDF_NESTING_MAX;

/// The `SigFlags` of a signed file: it has signatures, and may only be appended to.
const SIGNED_FLAGS: i64 = 3;

/// The changes that the form needs besides the new field.
pub(super) struct Form {
    /// A name that no field has and no signature locks.
    pub(super) field_name: String,
    pub(super) changes: Vec<(&'static str, Vec<u8>)>,
}

impl Form {
    pub(super) fn check(file: &File<'_>, catalog: &Dictionary) -> Result<Self, Rejection> {
        check_permissions(file, catalog)?;
        let no_form = Dictionary::new();
        let form = file.dictionary(catalog, "AcroForm").unwrap_or(&no_form);
        if file.get(form, "XFA").is_some() {
            let message = format!(
                "the PDF is an XFA form, on which readers would not show the label: {PRINT_AGAIN}"
            );
            return Err(RejectionKind::FormNotDrawn.because(message));
        }
        let mut fields = Fields { file, seen: BTreeSet::new(), found: Found::default() };
        fields.visit_all(form, "Fields", None, 1)?;
        let found = fields.found;
        // Refuse such a form, because the validator pyHanko would report any later incremental
        // update as a change to the appearance of a locked field.
        if found.has_locked_field && found.has_drawn_field {
            return Err(locked());
        }
        let mut changes = Vec::new();
        // Poppler draws no label while `NeedAppearances` is set, so the incremental update clears
        // it. Readers then show the appearances that are stored in the file. These may be stale, or
        // blank if LibreOffice wrote them.
        if file.get(form, "NeedAppearances") == Some(&Object::Boolean(true)) {
            if found.has_value || found.has_visible_field {
                let cause = "the PDF is a form that leaves its values for the reader to draw, so \
                             they or the label would be hidden";
                return Err(RejectionKind::FormNotDrawn.because(format!("{cause}: {PRINT_AGAIN}")));
            }
            changes.push(("NeedAppearances", b"false".to_vec()));
        }
        // Leave the flags of a signed file alone, because validators would report a change to the
        // signed content.
        let flags = file.get(form, "SigFlags").and_then(|flags| flags.as_i64().ok()).unwrap_or(0);
        if !found.is_signed && flags & SIGNED_FLAGS != SIGNED_FLAGS {
            changes.push(("SigFlags", (flags | SIGNED_FLAGS).to_string().into_bytes()));
        }
        let field_name = (1..)
            .map(|number: u32| format!("Meterai{number}"))
            .find(|name| !found.names.contains(name));
        Ok(Self {
            field_name: field_name.expect("a file has fewer names than there are numbers"),
            changes,
        })
    }
}

fn check_permissions(file: &File<'_>, catalog: &Dictionary) -> Result<(), Rejection> {
    let Some(permissions) = file.dictionary(catalog, "Perms") else { return Ok(()) };
    if file.get(permissions, "DocMDP").is_some() {
        return Err(certified());
    }
    if ["UR", "UR3"].iter().any(|key| file.get(permissions, key).is_some()) {
        let cause = "the PDF has signed usage rights for Adobe Reader, which a stamp would break";
        return Err(RejectionKind::Certified
            .because(format!("{cause}: save a copy without them, or {PRINT_AGAIN}")));
    }
    Ok(())
}

/// A walk through the tree of fields.
struct Fields<'a, 'b> {
    file: &'a File<'b>,
    seen: BTreeSet<ObjectId>,
    found: Found,
}

#[derive(Default)]
struct Found {
    names: BTreeSet<String>,
    is_signed: bool,
    has_locked_field: bool,
    /// Whether a field other than a signature has an appearance.
    has_drawn_field: bool,
    /// Whether a field other than a signature could look different if the reader drew it.
    has_visible_field: bool,
    /// Whether a field is a button, or has a text or a choice.
    has_value: bool,
}

impl<'a> Fields<'a, '_> {
    fn visit_all(
        &mut self,
        parent: &'a Dictionary,
        key: &str,
        kind: Option<&'a [u8]>,
        depth: usize,
    ) -> Result<(), Rejection> {
        let Some(Object::Array(fields)) = self.file.get(parent, key) else { return Ok(()) };
        if depth == PDF_NESTING_MAX {
            return Err(Rejection::too_deep());
        }
        // A field that is written inline has no object number by which to detect a second visit. So
        // remember the object number of its list, and visit each list only once.
        let list = parent.get(key.as_bytes()).ok().and_then(|list| self.file.locate(list).0);
        if list.is_some_and(|id| !self.seen.insert(id)) {
            return Ok(());
        }
        for field in fields {
            let (id, Object::Dictionary(field)) = self.file.locate(field) else { continue };
            if id.is_none_or(|id| self.seen.insert(id)) {
                let kind = self.file.name(field, "FT").or(kind);
                self.visit(field, kind)?;
                self.visit_all(field, "Kids", kind, depth + 1)?;
            }
        }
        Ok(())
    }

    fn visit(&mut self, field: &Dictionary, kind: Option<&[u8]>) -> Result<(), Rejection> {
        let file = self.file;
        self.found
            .names
            .extend(file.get(field, "T").and_then(|name| decode_text_string(name).ok()));
        match file.get(field, "V") {
            Some(Object::Dictionary(signature)) => {
                self.found.is_signed = true;
                for reference in file
                    .elements(signature, "Reference")
                    .filter_map(|reference| reference.as_dict().ok())
                {
                    match file.name(reference, "TransformMethod") {
                        Some(b"DocMDP") => return Err(certified()),
                        Some(b"FieldMDP") => {
                            self.check_lock(file.dictionary(reference, "TransformParams"))?
                        }
                        _ => {}
                    }
                }
                self.check_lock(file.dictionary(field, "Lock"))?;
            }
            None | Some(Object::Name(_)) => {}
            Some(Object::String(text, _)) if matches!(&text[..], [] | [0xFE, 0xFF]) => {}
            Some(_) => self.found.has_value = true,
        }
        self.found.has_value |= kind == Some(b"Btn");
        if file.dictionary(field, "AP").is_some() && kind != Some(b"Sig") {
            self.found.has_drawn_field = true;
            self.found.has_visible_field |= !is_blank(file, field);
        }
        Ok(())
    }

    /// Accepts a signature's lock only if it lists the fields that it covers. Any other lock covers
    /// new fields too, and one with `P` limits changes to the whole document.
    fn check_lock(&mut self, lock: Option<&Dictionary>) -> Result<(), Rejection> {
        let Some(lock) = lock else { return Ok(()) };
        if self.file.name(lock, "Action") != Some(b"Include") || self.file.get(lock, "P").is_some()
        {
            return Err(locked());
        }
        self.found.has_locked_field |= self.file.elements(lock, "Fields").next().is_some();
        self.found.names.extend(
            self.file.elements(lock, "Fields").filter_map(|name| decode_text_string(name).ok()),
        );
        Ok(())
    }
}

/// Whether a field's appearance has no area, and the field asks for no border or background.
fn is_blank(file: &File<'_>, field: &Dictionary) -> bool {
    let normal = file.dictionary(field, "AP").and_then(|appearances| file.get(appearances, "N"));
    let Some(Object::Stream(normal)) = normal else { return false };
    let edges = file.elements(&normal.dict, "BBox").map(|edge| edge.as_float_f64().ok());
    let style = file.dictionary(field, "MK");
    let has_colour = style.is_some_and(|style| style.has(b"BC") || style.has(b"BG"));
    edges.eq([Some(0.0_f64); 4]) && !has_colour
}

fn certified() -> Rejection {
    RejectionKind::Certified.because(
        "the PDF is certified, and a stamp would break the certification: ask its author for a \
         copy that is unsigned or has an ordinary (approval) signature",
    )
}

fn locked() -> Rejection {
    RejectionKind::Certified.because(
        "a signature has locked the PDF or its form, and a stamp would break it: ask for a \
         signature that neither locks nor certifies the document, and stamp it after that",
    )
}
