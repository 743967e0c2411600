//! Text as outlines, which looks the same in every reader. PDF/A forbids fonts that are not
//! embedded, and an embedded font would be larger.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::LazyLock;

use ttf_parser::{Face, OutlineBuilder};

/// The grid to which outlines are rounded. With it, most coordinates have two digits.
const UNITS_PER_EM: f32 = 100.0;

static GLYPHS: LazyLock<BTreeMap<char, Glyph>> = LazyLock::new(|| {
    let face = Face::parse(dejavu::sans_condensed::bold(), 0).expect("the built-in font is valid");
    let scale = UNITS_PER_EM / f32::from(face.units_per_em());
    let glyph = |character| {
        let id = face.glyph_index(character)?;
        let mut outline = Outline { scale, path: String::new(), at: (0.0, 0.0), pending: None };
        face.outline_glyph(id, &mut outline);
        Some((
            character,
            Glyph {
                path: outline.path,
                advance: (f32::from(face.glyph_hor_advance(id)?) * scale).round(),
            },
        ))
    };
    (' '..='~').filter_map(glyph).collect()
});

struct Glyph {
    path: String,
    advance: f32,
}

/// A centred line of text, in the units of the label.
pub(super) struct Line {
    pub(super) centre: f32,
    pub(super) baseline: f32,
    pub(super) size: f32,
    /// Longer text is narrowed to this width.
    pub(super) width_max: f32,
}

impl Line {
    /// The operators that fill the printable ASCII characters of `text`.
    pub(super) fn draw(&self, text: &str) -> String {
        let glyphs = || text.chars().filter_map(|character| GLYPHS.get(&character));
        let advance: f32 = glyphs().map(|glyph| glyph.advance).sum();
        let y_scale = self.size / UNITS_PER_EM;
        let x_scale = y_scale.min(self.width_max / advance);
        let left = self.centre - advance * x_scale / 2.0;
        let mut operators =
            format!("q {x_scale:.4} 0 0 {y_scale:.3} {left:.1} {} cm\n", self.baseline);
        for Glyph { path, advance } in glyphs() {
            let fill = if path.is_empty() { "" } else { "f " };
            write!(operators, "{path}{fill}1 0 0 1 {advance} 0 cm ")
                .expect("a string takes every write");
        }
        operators + "Q\n"
    }
}

type Point = (f32, f32);

/// A TrueType outline as PDF path operators.
struct Outline {
    scale: f32,
    path: String,
    at: Point,
    /// The control point and the end of a quadratic curve that may join the next one.
    pending: Option<(Point, Point)>,
}

impl Outline {
    fn push(&mut self, points: &[Point], operator: char) {
        for &(x, y) in points {
            // Adding zero turns -0 into 0.
            let [x_units, y_units] = [x, y].map(|value| (value * self.scale).round() + 0.0);
            write!(self.path, "{x_units} {y_units} ").expect("a string takes every write");
            self.at = (x, y);
        }
        self.path.extend([operator, ' ']);
    }

    /// Writes a cubic curve whose control points are `reach` of the way to `first` and `second`.
    fn curve(&mut self, first: Point, second: Point, end: Point, reach: f32) {
        let towards = |from: Point, to: Point| {
            (from.0 + reach * (to.0 - from.0), from.1 + reach * (to.1 - from.1))
        };
        self.push(&[towards(self.at, first), towards(end, second), end], 'c');
    }

    fn flush(&mut self) {
        if let Some((control, end)) = self.pending.take() {
            self.curve(control, control, end, 2.0 / 3.0);
        }
    }
}

impl OutlineBuilder for Outline {
    fn move_to(&mut self, x: f32, y: f32) {
        self.push(&[(x, y)], 'm');
    }

    fn line_to(&mut self, x: f32, y: f32) {
        self.flush();
        self.push(&[(x, y)], 'l');
    }

    /// Adds a quadratic curve. If it meets the previous curve halfway between their control points,
    /// the two are merged into one cubic curve. This halves the bytes that round letters need.
    fn quad_to(&mut self, x1: f32, y1: f32, x: f32, y: f32) {
        match self.pending {
            Some((first, joint)) if joint == (first.0.midpoint(x1), first.1.midpoint(y1)) => {
                self.pending = None;
                self.curve(first, (x1, y1), (x, y), 4.0 / 3.0);
            }
            _ => {
                self.flush();
                self.pending = Some(((x1, y1), (x, y)));
            }
        }
    }

    fn curve_to(&mut self, x1: f32, y1: f32, x2: f32, y2: f32, x: f32, y: f32) {
        self.flush();
        self.push(&[(x1, y1), (x2, y2), (x, y)], 'c');
    }

    fn close(&mut self) {
        self.flush();
    }
}
