//! Table in a CSV file, as banks, gateways and spreadsheets save it. It is read one row at a time.
//!
//! Its other columns hold names and account numbers, so no error quotes it.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufReader, Bytes, Cursor, Read};
use std::path::Path;

use csv::{ByteRecord, Reader, ReaderBuilder};
use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::domain::Rupiah;
use crate::limits::TABLE_ROW_BYTES_MAX;
use crate::operations::config::input;

/// A column's names in order of preference, in lower case and with letters only. The first is shown
/// in errors.
pub(super) type Column = &'static [&'static str];

const TOTALS: [&str; 4] = ["total", "grandtotal", "subtotal", "jumlah"];

/// Reduces a heading or a status to its letters, in lower case.
fn word(cell: &[u8]) -> String {
    cell.iter().filter(|byte| byte.is_ascii_alphabetic()).map(|byte| char::from(byte.to_ascii_lowercase())).collect()
}

/// Ends every line with LF, and keeps empty lines from being skipped, so that rows have the numbers
/// that a spreadsheet shows.
struct Lines {
    bytes: Bytes<BufReader<Box<dyn Read>>>,
    previous: u8,
    owes_newline: bool,
    row_bytes: usize,
}

impl Read for Lines {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < into.len() {
            into[filled] = if std::mem::take(&mut self.owes_newline) {
                b'\n'
            } else {
                let Some(byte) = self.bytes.next().transpose()? else { break };
                match (std::mem::replace(&mut self.previous, byte), byte) {
                    (b'\r', b'\n') => continue,
                    (b'\r' | b'\n', b'\r' | b'\n') => {
                        self.owes_newline = true;
                        b' '
                    }
                    (_, b'\r') => b'\n',
                    _ => byte,
                }
            };
            filled += 1;
        }
        self.row_bytes += filled;
        if self.row_bytes > TABLE_ROW_BYTES_MAX {
            return Err(io::Error::other(format!(
                "it has more than {TABLE_ROW_BYTES_MAX} bytes, or a quote that is not closed"
            )));
        }
        Ok(filled)
    }
}

pub(super) struct Table {
    reader: Reader<Lines>,
    separator: u8,
    header: Vec<String>,
    cells: ByteRecord,
    /// The current row, counted from 1.
    pub(super) row: u64,
}

impl Table {
    /// Finds the separator, and the first row that names all `required` columns.
    pub(super) fn open(file: &Path, required: &[Column]) -> Result<Self, String> {
        let unreadable = |error| format!("cannot read it: {error}");
        // Excel saves CSV in the system's code page, but the columns that count are ASCII.
        let mut text =
            DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(File::open(file).map_err(unreadable)?);
        let mut head = Vec::new();
        text.by_ref().take(TABLE_ROW_BYTES_MAX as u64).read_to_end(&mut head).map_err(unreadable)?;
        if head.starts_with(b"PK\x03\x04") || head.starts_with(b"\xd0\xcf\x11\xe0") {
            return Err("it is a workbook: save it as CSV".to_owned());
        }
        let fits = |separator: &u8| Self::after_header(Box::new(Cursor::new(head.clone())), *separator, required).is_some();
        let separator = b",;\t".iter().copied().find(fits);
        let table =
            separator.and_then(|separator| Self::after_header(Box::new(Cursor::new(head).chain(text)), separator, required));
        let names: Vec<_> = required.iter().map(|column| column[0]).collect();
        table.ok_or_else(|| format!("no row names the columns {}", names.join(", ")))
    }

    fn after_header(text: Box<dyn Read>, separator: u8, required: &[Column]) -> Option<Self> {
        let lines = Lines { bytes: BufReader::new(text).bytes(), previous: b'\n', owes_newline: false, row_bytes: 0 };
        let reader = ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(lines);
        let mut table = Self { reader, separator, header: Vec::new(), cells: ByteRecord::new(), row: 0 };
        while !required.iter().all(|column| table.has(column)) {
            table.read_row().ok().filter(|is_read| *is_read)?;
            table.header = table.cells.iter().map(word).collect();
        }
        Some(table)
    }

    fn read_row(&mut self) -> Result<bool, String> {
        (self.row, self.reader.get_mut().row_bytes) = (self.row + 1, 0);
        self.reader.read_byte_record(&mut self.cells).map_err(|error| format!("row {} cannot be read: {error}", self.row))
    }

    /// Moves to the next row that is not empty, a repeated header or a total. Only a row with at
    /// most a label in `key` can be a total. Returns false at the end.
    pub(super) fn next(&mut self, key: Column) -> Result<bool, String> {
        while self.read_row()? {
            let (row, separator, width) = (self.row, self.separator, self.header.len());
            let hides_a_row = |cell: &[u8]| cell.contains(&b'\n') && cell.split(|byte| *byte == separator).count() >= width - 1;
            if self.cells.iter().any(hides_a_row) {
                return Err(format!("row {row} has a quote that is not closed"));
            }
            let (id, filled) =
                (self.text(key)?.to_ascii_lowercase(), self.cells.iter().filter(|cell| !cell.trim_ascii().is_empty()).count());
            let has_label = || self.cells.iter().any(|cell| TOTALS.iter().any(|total| word(cell).starts_with(total)));
            let is_unsplit = |cell: &[u8]| {
                b",;\t".iter().any(|other| *other != separator && cell.split(|byte| byte == other).count() >= width)
            };
            if filled == 1 && self.cells.get(0).is_some_and(is_unsplit) {
                return Err(format!("row {row} has another separator than the header"));
            }
            let is_header =
                key.contains(&word(id.as_bytes()).as_str()) && !id.contains(|c: char| c.is_ascii_digit() || c == '/');
            if filled == 0 || is_header {
                continue;
            }
            if TOTALS.contains(&id.replace(' ', "").as_str()) || id.is_empty() && (filled == 1 || has_label()) {
                eprintln!("note: row {row} has no {}, and is taken for a total", key[0]);
                continue;
            }
            if self.cells.iter().skip(width).any(|cell| !cell.is_empty()) {
                return Err(format!(
                    "row {row} has more cells than the header: put quotes around values that contain the separator"
                ));
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Gives the name `part` to every column whose heading contains it.
    pub(super) fn name_by_part(&mut self, part: &str) {
        self.header.iter_mut().filter(|heading| heading.contains(part)).for_each(|heading| part.clone_into(heading));
    }

    pub(super) fn bytes_read(&self) -> u64 {
        self.reader.position().byte()
    }

    fn place(&self, column: Column) -> Option<usize> {
        column.iter().find_map(|name| self.header.iter().position(|heading| heading == name))
    }

    pub(super) fn has(&self, column: Column) -> bool {
        self.place(column).is_some()
    }

    /// Returns the cell of the current row, which is empty if there is no such column.
    pub(super) fn text(&self, column: Column) -> Result<&str, String> {
        let Some(at) = self.place(column) else { return Ok("") };
        if let Some(other) = self.header.iter().rposition(|heading| *heading == self.header[at]).filter(|other| *other != at) {
            return Err(format!("columns {} and {} are both the {}: remove one", at + 1, other + 1, column[0]));
        }
        let text = str::from_utf8(self.cells.get(at).unwrap_or_default()).map_err(|_| self.bad(column, "is not UTF-8 text"))?;
        Ok(input::trim(text).trim_start_matches('\''))
    }

    pub(super) fn word(&self, column: Column) -> Result<String, String> {
        self.text(column).map(|text| word(text.as_bytes()))
    }

    pub(super) fn rupiah(&self, column: Column) -> Result<i64, String> {
        self.amount(column, self.text(column)?)
    }

    /// Also accepts the minus or the brackets of money that went out.
    pub(super) fn unsigned_rupiah(&self, column: Column) -> Result<i64, String> {
        self.amount(column, self.text(column)?.trim_start_matches(['-', '(']).trim_end_matches(')'))
    }

    fn amount(&self, column: Column, text: &str) -> Result<i64, String> {
        let amount = whole_rupiah(text).filter(|idr| Rupiah::payment(*idr).is_ok());
        amount.ok_or_else(|| self.bad(column, "must be whole rupiah, such as 20000 or Rp20.000,00"))
    }

    /// Names the cell of the current row that has a problem.
    pub(super) fn bad(&self, column: Column, why: impl Display) -> String {
        let (number, heading) = self.place(column).map_or((0, column[0]), |at| (at + 1, &self.header[at]));
        format!("row {}, column {number} ({heading}) {why}", self.row)
    }
}

/// Parses `20000`, `Rp 20.000,00`, `IDR 20,000.00` or `Rp20.000,-`. Rupiah have no cents, so three
/// digits after a separator are thousands.
fn whole_rupiah(text: &str) -> Option<i64> {
    let text: String = text.to_ascii_lowercase().split_whitespace().collect();
    let text = ["rp.", "rp", "idr"].iter().find_map(|unit| text.strip_prefix(unit)).unwrap_or(&text);
    let whole = [",-", ",00", ".00", ",0", ".0"].iter().find_map(|cents| text.strip_suffix(cents)).unwrap_or(text);
    let groups: Vec<_> = whole.split(if whole.contains('.') { '.' } else { ',' }).collect();
    let is_grouped =
        groups.len() == 1 || (1..=3).contains(&groups[0].len()) && groups[1..].iter().all(|group| group.len() == 3);
    let digits = groups.concat();
    digits.parse().ok().filter(|_| is_grouped && digits.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_whole_rupiah() {
        for text in ["20000", "20000.00", "20000,0", "20.000", "20,000", "Rp20.000,-", "rp. 20.000,00", "20\u{a0}000"] {
            assert_eq!(whole_rupiah(text), Some(20_000), "{text}");
        }
        for text in
            ["", "-20000", "+20000", "20000.50", "2.00.000", "20000.000", "20.000,000", "2E+04", "$20000", ".000", "20rb"]
        {
            assert_eq!(whole_rupiah(text), None, "{text}");
        }
    }
}
