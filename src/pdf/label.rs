//! The visible label: a QR code, the face value, the code and the time, in a perforated frame.
//!
//! The label is opaque, consists only of paths, and uses calibrated colours. So a PDF/A file
//! remains valid PDF/A, whatever its output intent. The label shows no state emblem.

use std::fmt::Write as _;
use std::io::Write as _;

use chrono::{DateTime, Datelike, Timelike};
use flate2::Compression;
use flate2::write::ZlibEncoder;
use qrcode::bits::Bits;
use qrcode::canvas::{Canvas, MaskPattern};
use qrcode::{Color, EcLevel, Version};

use super::Layout;
use super::lettering::Line;
use crate::limits::QR_MODULES_USUAL;
use crate::planted;

/// The label's height divided by its width. The drawing is 100 units wide and 130 high.
pub(super) const ASPECT: f64 = 1.3;

const WHITE: &str = "1 1 1";
const BLACK: &str = "0 0 0";
const CRIMSON: &str = ".6 .07 .2";
const GREY: &str = ".42 .42 .45";

const TITLE: Line = Line { centre: 50.0, baseline: 117.0, size: 7.8, width_max: 88.0 };
const VALUE: Line = Line { centre: 50.0, baseline: 24.3, size: 12.5, width_max: 84.0 };
const CODE: Line = Line { centre: 50.0, baseline: 14.5, size: 6.4, width_max: 86.0 };
const TIME: Line = Line { centre: 50.0, baseline: 7.5, size: 5.4, width_max: 86.0 };

/// The left edge, top edge and side of the QR code with its quiet zone.
const QR_SQUARE: (f32, f32, f32) = (10.5, 112.5, 79.0);
/// The blank border that ISO/IEC 18004 requires, in modules.
const QUIET_ZONE: f32 = 4.0;
/// Western Indonesian Time, in which the label is dated.
const WIB_OFFSET_SECONDS: u64 = 7 * 60 * 60;
/// The end of the year 9999, which is the latest date that a PDF can express.
const UNIX_SECONDS_MAX: u64 = 253_402_300_799;

/// A stamp as its label shows it.
#[derive(Debug, Clone, Copy)]
pub struct Label<'a> {
    /// The code in its clean spelling.
    pub code: &'a str,
    pub face_value_idr: u64,
    /// The public URL, to which the QR code adds `/verify/CODE`.
    pub url: &'a str,
    pub stamped_at_ms: u64,
}

impl Label<'_> {
    /// The face value as Indonesians write it: `Rp10.000`.
    pub(super) fn face_value(&self) -> String {
        let digits = self.face_value_idr.to_string();
        let groups: Vec<_> =
            digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
        format!("Rp{}", groups.join("."))
    }

    /// The address at which anyone can verify a file.
    pub(super) fn verification_page(&self) -> String {
        format!("{}/verify", self.url.trim_end_matches('/'))
    }

    /// The compressed content of the label's form XObject.
    pub(super) fn drawing(&self, layout: Layout) -> Vec<u8> {
        let [year, month, day, hour, minute, _] = time(self.stamped_at_ms, WIB_OFFSET_SECONDS);
        compress(&[
            frame(CRIMSON, "METERAI ELEKTRONIK"),
            VALUE.draw(&self.face_value()),
            format!("{BLACK} sc\n"),
            CODE.draw(&planted::misprint(self.code)),
            TIME.draw(&format!("{day:02}-{month:02}-{year} {hour:02}.{minute:02} WIB")),
            qr_code(&format!("{}/{}", self.verification_page(), self.code), layout),
        ])
    }
}

/// The drawing of a preview: the label's frame in grey, with nothing to scan.
pub(super) fn specimen() -> Vec<u8> {
    let line = |baseline, size| Line { baseline, size, ..VALUE };
    compress(&[
        frame(GREY, "BUKAN METERAI"),
        format!("{GREY} SC .6 w [2 2] 0 d 18 41 64 64 re S\n"),
        line(75.0, 12.5).draw("CONTOH"),
        line(62.0, 10.0).draw("SPECIMEN"),
        line(24.0, 10.5).draw("TIDAK BERLAKU"),
        line(12.0, 8.0).draw("NOT VALID"),
    ])
}

/// Returns the dictionary entries of the label's form XObject. Its matrix cancels the page's
/// rotation, so that the label appears upright.
pub(super) fn form_entries(turns: u8) -> String {
    let matrix = ["1 0 0 1", "0 1 -1 0", "-1 0 0 -1", "0 -1 1 0"][usize::from(turns % 4)];
    format!(
        "/Type/XObject/Subtype/Form/BBox[0 0 100 130]/Matrix[{matrix} 0 \
         0]/Resources<</ColorSpace<</C[/CalRGB<</WhitePoint[.9505 1 1.089]/Gamma[2.2 2.2 \
         2.2]/Matrix[.4124 .2126 .0193 .3576 .7152 .1192 .1805 .0722 \
         .9505]>>]>>>>/Filter/FlateDecode"
    )
}

/// The year, month, day, hour, minute and second in a zone east of Greenwich.
pub(super) fn time(unix_ms: u64, offset_seconds: u64) -> [u32; 6] {
    let seconds = (unix_ms / 1_000 + offset_seconds).min(UNIX_SECONDS_MAX).cast_signed();
    let time = DateTime::from_timestamp(seconds, 0).expect("the year is at most 9999");
    [
        time.year().cast_unsigned(),
        time.month(),
        time.day(),
        time.hour(),
        time.minute(),
        time.second(),
    ]
}

/// Draws the frame and the title, and leaves `colour` as the current fill colour. The perforation
/// is a dashed line whose dashes have zero length and round caps, so they appear as dots.
fn frame(colour: &str, title: &str) -> String {
    format!(
        "/C cs /C CS {WHITE} sc 0 0 100 130 re f {colour} sc .5 .5 99 129 re f {WHITE} sc 4.5 4.5 \
         91 108.5 re f\nq {WHITE} SC 3.2 w 1 J [0 5] 0 d 0 0 100 130 re S Q\n{}{colour} sc\n",
        TITLE.draw(title)
    )
}

/// Draws each horizontal run of dark modules as a rectangle. They are filled together, so that no
/// seams show between them.
fn qr_code(text: &str, layout: Layout) -> String {
    let (side, modules) = qr_modules(text, layout);
    let (left, top, size) = QR_SQUARE;
    let module = size / (side as f32 + 2.0 * QUIET_ZONE);
    let left = left + QUIET_ZONE * module;
    let top = top - QUIET_ZONE * module;
    let mut operators = format!("{module:.3} 0 0 -{module:.3} {left:.2} {top:.2} cm\n");
    for (y, row) in modules.chunks(side).enumerate() {
        let mut x = 0;
        for run in row.chunk_by(PartialEq::eq) {
            if run[0] == Color::Dark {
                write!(operators, "{x} {y} {} 1 re ", run.len())
                    .expect("a string takes every write");
            }
            x += run.len();
        }
    }
    operators + "f"
}

/// Returns the QR code's width in modules, and the modules. A long text gets less error correction
/// if that makes the code smaller.
fn qr_modules(text: &str, layout: Layout) -> (usize, Vec<Color>) {
    let medium = encode_qr(text, EcLevel::M);
    if layout == Layout::First || medium.0 <= QR_MODULES_USUAL {
        return medium;
    }
    let low = encode_qr(text, EcLevel::L);
    if low.0 < medium.0 { low } else { medium }
}

/// Encodes `text` in the smallest QR code that holds it. Any mask is valid, and a fixed one saves
/// scoring all eight, which takes longer than the rest of a seal.
fn encode_qr(text: &str, level: EcLevel) -> (usize, Vec<Color>) {
    let encode = |version| {
        let mut bits = Bits::new(version);
        bits.push_byte_data(text.as_bytes()).and_then(|()| bits.push_terminator(level)).ok()?;
        let (data, correction) =
            qrcode::ec::construct_codewords(&bits.into_bytes(), version, level).ok()?;
        let mut canvas = Canvas::new(version, level);
        canvas.draw_all_functional_patterns();
        canvas.draw_data(&data, &correction);
        canvas.apply_mask(MaskPattern::Checkerboard);
        Some((usize::from(version.width().unsigned_abs()), canvas.into_colors()))
    };
    (1..=40).map(Version::Normal).find_map(encode).expect("the public URL is short")
}

fn compress(parts: &[String]) -> Vec<u8> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    encoder
        .write_all(parts.concat().as_bytes())
        .and_then(|()| encoder.finish())
        .expect("a vector takes every write")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::PUBLIC_URL_CHARS_MAX;
    use crate::stamps::CODE_CHARS;

    #[test]
    fn long_url_gets_fewer_modules() {
        for (url_chars, sides) in [(26, [33, 33]), (45, [37, 33]), (PUBLIC_URL_CHARS_MAX, [41, 37])]
        {
            let text = "a".repeat(url_chars + "/verify/".len() + CODE_CHARS);
            let found = [Layout::First, Layout::Second].map(|layout| qr_modules(&text, layout).0);
            assert_eq!(found, sides, "{url_chars}");
        }
    }
}
