//! The label that is printed on a stamped document, as an official or a scanner reads it.
//!
//! A label is a drawing: its QR code consists of rectangles, and its text of outlines. The checker
//! has no font. It instead requires that each character has one outline on all labels of a run, and
//! that no two characters share one.

use std::collections::BTreeSet;
use std::io::Read;

use flate2::read::ZlibDecoder;
use rqrr::{Grid, SimpleGrid};
use stampede_chaos_history::Digest;
use stampede_chaos_history::wire::uploads::sha256;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::stats::grouped;

use super::signature::find;

/// The most bytes that are read of a drawing.
const DRAWING_BYTES_MAX: u64 = 1 << 20;
/// The side of the largest QR code, in modules.
const QR_MODULES_MAX: usize = 177;

/// The digests of the outlines in one line of text.
type Line = Vec<Digest>;

pub(super) struct Label {
    face_value: Line,
    code: Line,
}

impl Label {
    /// Reads the label in a PDF update, and checks that its QR code leads to the stamp `code`.
    pub(super) fn read(update: &[u8], code: &str) -> Result<Self, &'static str> {
        let drawing = drawing(update).ok_or("has no label")?;

        let address = scan(&drawing).ok_or("has a label without a readable QR code")?;
        if !address.ends_with(&format!("/verify/{code}")) {
            return Err("has a label whose QR code does not lead to its stamp");
        }

        let lines: Vec<Line> = drawing.lines().filter_map(outlines).collect();
        let Ok([_title, face_value, code, _time]) = <[Line; 4]>::try_from(lines) else {
            return Err("has a label without its four lines of text");
        };
        Ok(Self { face_value, code })
    }
}

/// The outlines of the characters that a run's labels have shown so far.
#[derive(Default)]
pub(super) struct Alphabet(Map<char, Digest>);

impl Alphabet {
    /// Returns what is wrong with the text of a label, if anything.
    pub(super) fn misprint(
        &mut self,
        label: &Label,
        code: &str,
        face_value_idr: u64,
    ) -> Option<String> {
        let face_value = format!("Rp{}", grouped(face_value_idr).replace(',', "."));
        let lines = [(code, &label.code), (&face_value, &label.face_value)];

        let (text, _) = lines.into_iter().find(|(text, line)| !self.spells(text, line))?;
        Some(format!("got a file whose label does not show {text}"))
    }

    fn spells(&mut self, text: &str, line: &Line) -> bool {
        text.chars().count() == line.len()
            && text.chars().zip(line).all(|(character, outline)| self.agrees(character, outline))
    }

    /// Learns a new character, unless another one has its outline.
    fn agrees(&mut self, character: char, outline: &Digest) -> bool {
        if let Some(known) = self.0.get(&character) {
            return known == outline;
        }
        if self.0.values().any(|known| known == outline) {
            return false;
        }

        self.0.insert(character, *outline);
        true
    }
}

/// Returns the content of the update's form XObject.
fn drawing(update: &[u8]) -> Option<String> {
    const STREAM: &str = "stream\n";
    let form = &update[find(update, "/Subtype/Form")?..];
    let compressed = &form[find(form, STREAM)? + STREAM.len()..];

    let mut drawing = String::new();
    ZlibDecoder::new(compressed).take(DRAWING_BYTES_MAX).read_to_string(&mut drawing).ok()?;
    Some(drawing)
}

/// Returns `None` unless the operators draw a line of text. Each outline ends with a move to the
/// next one.
fn outlines(operators: &str) -> Option<Line> {
    let glyphs = operators.strip_suffix(" cm Q")?.split(" cm ");
    Some(glyphs.map(|glyph| sha256(glyph.as_bytes())).collect())
}

/// Decodes the QR code, whose dark modules are the rectangles on the drawing's last line.
fn scan(drawing: &str) -> Option<String> {
    let rectangles = drawing.lines().last()?.strip_suffix(" re f")?.split(" re ");
    let mut dark = BTreeSet::new();
    for rectangle in rectangles {
        let numbers = rectangle.split(' ').map(|number| number.parse().ok());
        let [left, row, width, 1] = numbers.collect::<Option<Vec<usize>>>()?[..] else {
            return None;
        };
        if left.max(row).max(width) > QR_MODULES_MAX {
            return None;
        }
        dark.extend((left..left + width).map(|column| (row, column)));
    }

    let (last_row, _) = dark.last()?;
    let modules = SimpleGrid::from_func(last_row + 1, |column, row| dark.contains(&(row, column)));
    Grid::new(modules).decode().ok().map(|(_, text)| text)
}
