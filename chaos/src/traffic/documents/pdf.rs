//! A generator of small PDFs, each with a text of its own, and of files that must be refused.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The bodies that a web page's script sends by mistake if it has no file, or does not read the
/// file.
pub(super) const PLACEHOLDERS: [&str; 5] = ["", "\n", "undefined", "null", "[object File]"];

/// One to three A4 pages, some of them rotated. No two calls give the same bytes.
pub(super) fn render(rng: &mut ChaCha8Rng) -> Vec<u8> {
    with_trailer(rng, "")
}

/// As [`render`], but half of the files have a fault that readers tolerate.
pub(super) fn ordinary(rng: &mut ChaCha8Rng) -> Vec<u8> {
    let sound = String::from_utf8(render(rng)).expect("the file is ASCII");
    let file = match rng.random_range(0..6) {
        0 => format!("\r\n{sound}"),
        1 => sound.replace("startxref\n", "startxref\n9"),
        2 => sound.replace("\nxref\n0 ", "\nxref\n1 "),
        _ => sound,
    };
    file.into_bytes()
}

/// A file, the options to send it with, and the reason with which it must be refused.
pub(super) fn refusable(rng: &mut ChaCha8Rng) -> (Vec<u8>, String, &'static str) {
    let sound = render(rng);
    match rng.random_range(0..5) {
        0 => (
            format!("<html>{:x}</html>", rng.random::<u128>()).into_bytes(),
            String::new(),
            "NOT_A_PDF",
        ),
        1 => (sound[..sound.len() / 2].to_vec(), String::new(), "PDF_DAMAGED"),
        2 => (encrypted(rng), String::new(), "PDF_ENCRYPTED"),
        3 => (sound, "page=4".to_owned(), "PLACEMENT_INVALID"),
        _ => {
            let options = format!("max_bytes={}", sound.len() + 1_000);
            (sound, options, "RESULT_TOO_LARGE")
        }
    }
}

/// A PDF that asks for a password. No password opens it.
fn encrypted(rng: &mut ChaCha8Rng) -> Vec<u8> {
    let hash = "07".repeat(32);
    with_trailer(rng, &format!("/Encrypt<</Filter/Standard/V 1/R 2/P -44/O<{hash}>/U<{hash}>>>"))
}

/// Generates a PDF with `more` added to its trailer's dictionary.
fn with_trailer(rng: &mut ChaCha8Rng, more: &str) -> Vec<u8> {
    let id = rng.random::<u128>();
    let pages = rng.random_range(1..=3);
    let text = format!("BT /F1 14 Tf 72 760 Td (Agreement {id:032x}) Tj ET");
    let kids: Vec<String> = (5..).take(pages).map(|number| format!("{number} 0 R")).collect();
    let mut objects = vec![
        "<</Type/Catalog/Pages 2 0 R>>".to_owned(),
        format!("<</Type/Pages/Count {pages}/Kids[{}]/MediaBox[0 0 595 842]>>", kids.join(" ")),
        "<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>".to_owned(),
        format!("<</Length {}>>\nstream\n{text}\nendstream", text.len()),
    ];
    for _ in 0..pages {
        let rotation = [0, 0, 90, 180][rng.random_range(0..4)];
        objects.push(format!(
            "<</Type/Page/Parent 2 0 R/Rotate {rotation}/Resources<</Font<</F1 3 0 R>>>>/Contents \
             4 0 R>>"
        ));
    }
    let size = objects.len() + 1;
    let mut file = "%PDF-1.6\n".to_owned();
    let mut table = format!("xref\n0 {size}\n0000000000 65535 f \n");
    for (object, number) in objects.iter().zip(1..) {
        table += &format!("{:010} 00000 n \n", file.len());
        file += &format!("{number} 0 obj\n{object}\nendobj\n");
    }
    let trailer = format!("trailer\n<</Size {size}/Root 1 0 R/ID[<{id:032x}><{id:032x}>]{more}>>");
    format!("{file}{table}{trailer}\nstartxref\n{}\n%%EOF\n", file.len()).into_bytes()
}
