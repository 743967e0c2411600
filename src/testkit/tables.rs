//! Builders of CSV and xlsx files, for the tests of the code that reads tables.

use std::io::{Cursor, Read as _, Write as _};

use rust_xlsxwriter::{ExcelDateTime, Format, Formula, Workbook, Worksheet};
use tempfile::NamedTempFile;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

pub const SHEET: &str = "xl/worksheets/sheet1.xml";

/// Saves `bytes` in a temporary file. The file has no extension, so a reader must detect the format
/// from the contents.
pub fn saved(bytes: &[u8]) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    file.write_all(bytes).unwrap();
    file
}

/// Builds a worksheet as if the CSV's cells were typed into a spreadsheet. Numbers, dates such as
/// `2026-10-05 10:14:51`, and `=formula=result` become typed cells. A cell that begins with an
/// apostrophe stays text.
pub fn sheet(csv: &str) -> Worksheet {
    let date = Format::new().set_num_format("dd/mm/yyyy hh:mm");
    let rupiah = Format::new().set_num_format("[$Rp-421]#,##0.00");
    let mut sheet = Worksheet::new();
    for (row, line) in (0..).zip(csv.lines()) {
        let mut reader = csv::ReaderBuilder::new().has_headers(false).from_reader(line.as_bytes());
        let cells = reader.records().next().transpose().unwrap().unwrap_or_default();
        for (column, text) in (0..).zip(&cells) {
            let time = ExcelDateTime::parse_from_str(text)
                .ok()
                .filter(|_| text.find('-') == Some(4) && text.len() <= 19);
            match (text.parse::<f64>(), time, text.rsplit_once('=')) {
                (Ok(number), ..) => sheet.write_with_format(row, column, number, &rupiah),
                (_, Some(time), _) => sheet.write_with_format(row, column, &time, &date),
                (.., Some((formula, result))) => {
                    sheet.write(row, column, Formula::new(formula).set_result(result))
                }
                _ if text.is_empty() => sheet.write_blank(row, column, &date),
                _ => sheet.write(row, column, text.strip_prefix('\'').unwrap_or(text)),
            }
            .unwrap();
        }
    }
    sheet
}

pub fn workbook(sheets: impl IntoIterator<Item = Worksheet>) -> Vec<u8> {
    let mut workbook = Workbook::new();
    for sheet in sheets {
        workbook.push_worksheet(sheet);
    }
    workbook.save_to_buffer().unwrap()
}

pub fn xlsx(csv: &str) -> Vec<u8> {
    workbook([sheet(csv)])
}

pub type Parts = Vec<(String, Vec<u8>)>;

pub fn unpack(archive: &[u8]) -> Parts {
    let mut archive = ZipArchive::new(Cursor::new(archive)).unwrap();
    let names: Vec<String> = archive.file_names().map(|name| name.unwrap().into_owned()).collect();
    let read = |name: String| {
        let mut content = Vec::new();
        archive.by_name(&name).unwrap().read_to_end(&mut content).unwrap();
        (name, content)
    };
    names.into_iter().map(read).collect()
}

pub fn pack(parts: &[(impl AsRef<str>, impl AsRef<[u8]>)], method: CompressionMethod) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in parts {
        archive
            .start_file(name.as_ref(), SimpleFileOptions::default().compression_method(method))
            .unwrap();
        archive.write_all(content.as_ref()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

/// Replaces text in one XML part of a workbook, to make forms that the xlsx writer cannot produce.
pub fn edited(workbook: &[u8], part: &str, from: &str, to: &str) -> Vec<u8> {
    let mut parts = unpack(workbook);
    let (_, content) = parts.iter_mut().find(|(name, _)| name == part).unwrap();
    let text = str::from_utf8(content).unwrap();
    assert!(text.contains(from), "{text}");
    *content = text.replace(from, to).into_bytes();
    pack(&parts, CompressionMethod::Deflated)
}

/// Returns fuzz inputs for a table: its CSV, its workbook, and the workbook's unpacked parts. A
/// mutated zip archive fails its checksums, so the parts are needed to fuzz the parsing of a
/// workbook's cells.
pub fn fuzz_seeds(csv: &str) -> [Vec<u8>; 3] {
    let workbook = xlsx(csv);
    let mut joined = Vec::new();
    let parts = unpack(&workbook);
    for name in FUZZED_PARTS {
        joined.push(0);
        joined.extend(&parts.iter().find(|(part, _)| part == name).unwrap().1);
    }
    [csv.into(), workbook, joined]
}

const FUZZED_PARTS: [&str; 6] = [
    SHEET,
    "xl/sharedStrings.xml",
    "xl/styles.xml",
    "xl/workbook.xml",
    "xl/_rels/workbook.xml.rels",
    "_rels/.rels",
];

/// Turns a fuzz input into a file's bytes. If the input starts with a zero byte, the rest is split
/// at zero bytes, and the pieces are zipped as the parts of a workbook. Any other input is returned
/// unchanged.
pub fn fuzzed_file(input: &[u8]) -> Vec<u8> {
    let Some(joined) = input.strip_prefix(&[0]) else { return input.to_vec() };
    pack(
        &FUZZED_PARTS.into_iter().zip(joined.split(|byte| *byte == 0)).collect::<Vec<_>>(),
        CompressionMethod::Stored,
    )
}

/// Returns the CSV file as Windows programs save it: in UTF-16 and in UTF-8, each with a byte order
/// mark and CRLF line endings. Both must parse to the same rows as the original. Returns nothing if
/// the input is not plain text.
pub fn resaved(csv: &[u8]) -> Vec<Vec<u8>> {
    let is_plain =
        |text: &&str| !text.contains(['\r', '\0', '\u{feff}']) && !text.starts_with("PK");
    let Some(text) = str::from_utf8(csv).ok().filter(is_plain) else { return Vec::new() };
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![windows.encode_utf16().flat_map(u16::to_le_bytes).collect(), windows.into_bytes()]
}
