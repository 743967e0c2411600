//! Table in a CSV file or an xlsx workbook, as banks, gateways and spreadsheets save it. It is read
//! one row at a time. The file's content decides its kind, because its extension is often wrong.
//!
//! Its other columns hold names and account numbers, so no error quotes it.

mod archive;
mod delimited;
#[cfg(test)]
pub(crate) mod fixtures;
mod row;
mod sheet;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

use self::delimited::{Delimited, SEPARATORS};
pub(crate) use self::row::Column;
use self::row::{Mark, Row, word};
use self::sheet::Sheet;
use crate::domain::Rupiah;
use crate::input::{self, typed};
use crate::limits::TABLE_ROW_BYTES_MAX;

const TOTALS: [&str; 4] = ["total", "grandtotal", "subtotal", "jumlah"];
const ZIP: &[u8] = b"PK\x03\x04";
/// The first bytes of the formats that are not read.
const OTHER_FORMATS: [(&[u8], &str); 4] = [
    // Excel keeps an encrypted xlsx workbook in the container of the old format.
    (b"\xd0\xcf\x11\xe0", "it is an old .xls workbook, or has a password: save it as xlsx or CSV, without a password"),
    (b"%PDF", "it is a PDF document: export the table as xlsx or CSV"),
    (b"\x1f\x8b", "it is compressed with gzip: unpack it"),
    (b"<", "it is a web page or XML: open it in a spreadsheet, and save it as xlsx or CSV"),
];

enum Rows {
    Delimited(Box<Delimited>),
    Sheet(Sheet),
}

/// Receives remarks on how a file was read, such as a row that was skipped.
pub(crate) type Notify = fn(&str);

pub(crate) struct Table {
    notify: Notify,
    rows: Rows,
    header: Vec<String>,
    current: Row,
    /// The current row, counted from 1.
    pub(crate) row: u64,
}

impl Table {
    /// Finds the first row that names all `required` columns.
    pub(crate) fn open(file: &Path, required: &[Column], notify: Notify) -> Result<Self, String> {
        let unreadable = |error| format!("cannot read it: {error}");
        let file = File::open(file).map_err(unreadable)?;
        // Excel saves CSV in the system's code page, but the columns that count are ASCII.
        let mut text =
            DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(file.try_clone().map_err(unreadable)?);
        let mut head = Vec::new();
        text.by_ref().take(TABLE_ROW_BYTES_MAX as u64).read_to_end(&mut head).map_err(unreadable)?;
        let names = required.iter().map(|column| column[0]).collect::<Vec<_>>().join(", ");
        let (rows, current) = if head.starts_with(ZIP) {
            let missing = || format!("no sheet has a row that names the columns {names}, each in a cell of its own");
            let (sheet, header) = Sheet::open(file, required)?.ok_or_else(missing)?;
            (Rows::Sheet(sheet), header)
        } else {
            let other = OTHER_FORMATS.iter().find(|(start, _)| head.trim_ascii_start().starts_with(start));
            let missing = || other.map_or_else(|| format!("no row names the columns {names}"), |(_, why)| (*why).to_owned());
            let (file, header) = Delimited::open(head, text, required).ok_or_else(missing)?;
            (Rows::Delimited(Box::new(file)), header)
        };
        Ok(Self { notify, rows, header: current.headings(), row: current.number, current })
    }

    fn read_row(&mut self) -> Result<bool, String> {
        let is_read = match &mut self.rows {
            Rows::Delimited(file) => file.read(&mut self.current)?,
            // A cell beside the table has not shifted any other, so it is only a note.
            Rows::Sheet(sheet) => sheet.read(&mut self.current, self.header.len())?,
        };
        self.row = self.current.number;
        Ok(is_read)
    }

    /// Moves to the next row that is not empty, a repeated header or a total. Only a row with at
    /// most a label in `key` can be a total. Returns false at the end.
    pub(crate) fn next(&mut self, key: Column) -> Result<bool, String> {
        while self.read_row()? {
            self.check_split()?;
            let (row, cells, filled) = (self.row, &self.current.cells, self.current.filled());
            let id = self.unchecked_text(key)?.to_ascii_lowercase();
            let has_label = || cells.iter().any(|cell| TOTALS.iter().any(|total| word(cell).starts_with(total)));
            let is_header =
                key.contains(&word(id.as_bytes()).as_str()) && !id.contains(|c: char| c.is_ascii_digit() || c == '/');
            if filled == 0 || is_header {
                continue;
            }
            if TOTALS.contains(&id.replace(' ', "").as_str()) || id.is_empty() && (filled == 1 || has_label()) {
                (self.notify)(&format!("row {row} has no {}, and is taken for a total", key[0]));
                continue;
            }
            if cells.iter().skip(self.header.len()).any(|cell| !cell.is_empty()) {
                return Err(format!(
                    "row {row} has more cells than the header: put quotes around values that contain the separator"
                ));
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Refuses a cell that holds a whole row.
    fn check_split(&self) -> Result<(), String> {
        let (row, cells, width) = (self.row, &self.current.cells, self.header.len());
        let parts = |cell: &[u8], separator: u8| cell.split(|byte| *byte == separator).count();
        let own = match &self.rows {
            Rows::Delimited(file) => Some(file.separator),
            Rows::Sheet(_) => None,
        };
        if own.is_some_and(|own| cells.iter().any(|cell| cell.contains(&b'\n') && parts(cell, own) >= width - 1)) {
            return Err(format!("row {row} has a quote that is not closed"));
        }
        let is_unsplit = |cell| SEPARATORS.into_iter().any(|other| Some(other) != own && parts(cell, other) >= width);
        if self.current.filled() == 1 && cells.get(0).is_some_and(is_unsplit) {
            let why = if own.is_some() { "has another separator than the header" } else { "is in one cell: split it" };
            return Err(format!("row {row} {why}"));
        }
        Ok(())
    }

    /// Gives the name `part` to every column whose heading contains it.
    pub(crate) fn name_by_part(&mut self, part: &str) {
        self.header.iter_mut().filter(|heading| heading.contains(part)).for_each(|heading| part.clone_into(heading));
    }

    /// Returns the progress through the file. It never decreases.
    pub(crate) fn bytes_read(&self) -> u64 {
        match &self.rows {
            Rows::Delimited(file) => file.bytes_read(),
            Rows::Sheet(sheet) => sheet.bytes_read(),
        }
    }

    fn place(&self, column: Column) -> Option<usize> {
        column.iter().find_map(|name| self.header.iter().position(|heading| heading == name))
    }

    pub(crate) fn has(&self, column: Column) -> bool {
        self.place(column).is_some()
    }

    fn mark(&self, column: Column) -> Option<Mark> {
        self.current.mark(self.place(column)?)
    }

    /// Returns the cell of the current row, which is empty if there is no such column. A workbook's
    /// number is its digits, and its date has the form `2026-10-05 10:14:51.000`.
    pub(crate) fn text(&self, column: Column) -> Result<&str, String> {
        match self.mark(column) {
            Some(Mark::Unusable(why)) => Err(self.bad(column, why)),
            _ => self.unchecked_text(column),
        }
    }

    /// Like [`Self::text`], but refuses an id such as 10-2026 that a spreadsheet took for a date.
    pub(crate) fn id(&self, column: Column) -> Result<&str, String> {
        match self.mark(column) {
            Some(Mark::Date) => Err(self.bad(column, "is a date: format the column as text, and enter the value again")),
            _ => self.text(column),
        }
    }

    fn unchecked_text(&self, column: Column) -> Result<&str, String> {
        let Some(at) = self.place(column) else { return Ok("") };
        if let Some(other) = self.header.iter().rposition(|heading| *heading == self.header[at]).filter(|other| *other != at) {
            return Err(format!("columns {} and {} are both the {}: remove one", at + 1, other + 1, column[0]));
        }
        let cell = self.current.cells.get(at).unwrap_or_default();
        let text = str::from_utf8(cell).map_err(|_| self.bad(column, "is not UTF-8 text"))?;
        Ok(input::trim(text).trim_start_matches('\''))
    }

    pub(crate) fn word(&self, column: Column) -> Result<String, String> {
        self.text(column).map(|text| word(text.as_bytes()))
    }

    pub(crate) fn rupiah(&self, column: Column) -> Result<i64, String> {
        self.amount(column, self.text(column)?)
    }

    /// Also accepts the minus or the brackets of money that went out.
    pub(crate) fn unsigned_rupiah(&self, column: Column) -> Result<i64, String> {
        self.amount(column, self.text(column)?.trim_start_matches(['-', '(']).trim_end_matches(')'))
    }

    fn amount(&self, column: Column, text: &str) -> Result<i64, String> {
        let amount = typed::whole_rupiah(text).filter(|idr| Rupiah::payment(*idr).is_ok());
        amount.ok_or_else(|| self.bad(column, "must be whole rupiah, such as 20000 or Rp20.000,00"))
    }

    /// Names the cell of the current row that has a problem.
    pub(crate) fn bad(&self, column: Column, why: impl Display) -> String {
        let (number, heading) = self.place(column).map_or((0, column[0]), |at| (at + 1, &self.header[at]));
        format!("row {}, column {number} ({heading}) {why}", self.row)
    }
}
