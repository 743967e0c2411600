//! Table in a CSV file or an xlsx workbook, as banks, gateways and spreadsheets save it. It is read
//! one row at a time. The file's content decides its kind, because its extension is often wrong.
//!
//! Such a file also holds people's names and account numbers, so no error quotes its content.

mod archive;
mod delimited;
mod layout;
mod row;
mod sheet;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;
use stampede_domain::Rupiah;

use self::delimited::{Delimited, SEPARATORS};
pub use self::layout::{Column, Layout, Mapping};
use self::layout::{Header, Search};
use self::row::{CellProperty, Row};
pub use self::row::{Location, word};
use self::sheet::Sheets;
use crate::limits::{SKIPPED_ROWS_NAMED_MAX, TABLE_ROW_BYTES_MAX};
use crate::typed::time::Zone;
use crate::typed::{self, Sign};

const TOTALS: [&str; 4] = ["total", "grandtotal", "subtotal", "jumlah"];
const ZIP: &[u8] = b"PK\x03\x04";
/// The first bytes of the formats that are not read.
const OTHER_FORMATS: [(&[u8], &str); 4] = [
    // Excel keeps an encrypted xlsx workbook in the container of the old format.
    (
        b"\xd0\xcf\x11\xe0",
        "it is an old .xls workbook, or has a password: save it as xlsx or CSV, without a password",
    ),
    (b"%PDF", "it is a PDF document: export the table as xlsx or CSV"),
    (b"\x1f\x8b", "it is compressed with gzip: unpack it"),
    (b"<", "it is a web page or XML: open it in a spreadsheet, and save it as xlsx or CSV"),
];

enum Rows {
    Delimited(Box<Delimited>),
    Sheets(Sheets),
}

/// Receives remarks on how a file was read, such as a row that was skipped.
pub type Notify = fn(&str);

pub struct Table {
    notify: Notify,
    rows: Rows,
    search: Search,
    header: Header,
    current: Row,
    skipped: u64,
}

/// A cell of the current row, with its heading.
pub struct Cell<'a> {
    /// Counted from 0.
    pub index: usize,
    /// The heading, normalised by [`word`]. It comes from the file, so no error may quote it.
    pub heading: &'a str,
    pub text: Cow<'a, str>,
}

/// Whether the text labels a sum, as "Total pembayaran" does.
pub fn is_total(text: &str) -> bool {
    let label = word(text.as_bytes());
    TOTALS.iter().any(|total| label.starts_with(total))
}

impl Table {
    /// Finds the first row that has the required columns of `layout`.
    pub fn open(
        file: &Path,
        layout: Layout,
        mappings: &[Mapping],
        notify: Notify,
    ) -> Result<Self, String> {
        let mut search = Search::new(layout, mappings)?;
        let unreadable = |error| format!("cannot read it: {error}");
        let file = File::open(file).map_err(unreadable)?;
        // Let invalid UTF-8 through. Excel saves CSV in the system's code page, which is harmless
        // because the columns that are read hold only ASCII.
        let mut text = DecodeReaderBytesBuilder::new()
            .utf8_passthru(true)
            .strip_bom(true)
            .build(file.try_clone().map_err(unreadable)?);
        let mut head = Vec::new();
        text.by_ref()
            .take(TABLE_ROW_BYTES_MAX as u64)
            .read_to_end(&mut head)
            .map_err(unreadable)?;
        let (rows, current, header) = if head.starts_with(ZIP) {
            let (sheets, row, header) = Sheets::open(file, &mut search, notify)?;
            (Rows::Sheets(sheets), row, header)
        } else {
            let other =
                OTHER_FORMATS.iter().find(|(start, _)| head.trim_ascii_start().starts_with(start));
            let found = Delimited::open(head, text, &mut search);
            let (file, row, header) = found.ok_or_else(|| {
                other.map_or_else(|| search.failure(), |(_, why)| (*why).to_owned())
            })?;
            (Rows::Delimited(Box::new(file)), row, header)
        };
        Ok(Self { notify, rows, search, header, current, skipped: 0 })
    }

    /// Returns the position of the current row.
    pub const fn location(&self) -> Location {
        let sheet = if let Rows::Sheets(sheets) = &self.rows { sheets.position } else { None };
        Location { sheet, row: self.current.number }
    }

    fn read_row(&mut self) -> Result<bool, String> {
        let sheets = match &mut self.rows {
            Rows::Delimited(file) => return file.read(&mut self.current),
            Rows::Sheets(sheets) => sheets,
        };
        // Ignore cells to the right of the header. In a workbook they are only notes, whereas in
        // CSV they could mean that the cells have shifted.
        while !sheets.read(&mut self.current, self.header.0.len())? {
            let Some(next) = sheets.next(&mut self.search)? else { return Ok(false) };
            (self.current, self.header) = next;
        }
        Ok(true)
    }

    /// Moves to the next row that is neither empty nor a header. Returns false at the end.
    /// Concatenated exports have several headers, and each header applies to the rows below it.
    #[expect(clippy::should_implement_trait, reason = "the table is a cursor, and keeps the row")]
    pub fn next(&mut self) -> Result<bool, String> {
        while self.read_row()? {
            self.check_split()?;
            if self.current.filled() == 0 {
                continue;
            }
            // To save time, skip the test for a header if the key cell has a digit. Ids have
            // digits, and headings hardly ever do.
            let has_id = self
                .search
                .keys()
                .iter()
                .any(|key| self.raw(*key).contains(|c: char| c.is_ascii_digit()));
            match (!has_id).then(|| self.search.header(&self.current)).flatten() {
                Some(header) => self.header = header,
                None => return Ok(true),
            }
        }
        if let Some(more @ 1..) =
            std::mem::take(&mut self.skipped).checked_sub(SKIPPED_ROWS_NAMED_MAX)
        {
            (self.notify)(&format!("further rows that were skipped: {more}"));
        }
        Ok(false)
    }

    /// Remarks that the current row is left out.
    pub fn skip(&mut self, why: impl Display) {
        self.skipped += 1;
        if self.skipped <= SKIPPED_ROWS_NAMED_MAX {
            (self.notify)(&format!("{} is skipped: {why}", self.location()));
        }
    }

    /// Refuses a row whose cells may have shifted.
    pub fn check_width(&self) -> Result<(), String> {
        if self
            .current
            .cells
            .iter()
            .skip(self.header.0.len())
            .all(|cell| cell.trim_ascii().is_empty())
        {
            return Ok(());
        }
        Err(format!(
            "{} has more cells than the header: put quotes around values that contain the \
             separator",
            self.location()
        ))
    }

    /// Refuses a cell that holds a whole row.
    fn check_split(&self) -> Result<(), String> {
        let row = self.location();
        let cells = &self.current.cells;
        let width = self.header.0.len();
        let parts = |cell: &[u8], separator: u8| cell.split(|byte| *byte == separator).count();
        let own = match &self.rows {
            Rows::Delimited(file) => Some(file.separator),
            Rows::Sheets(_) => None,
        };
        // Every row has an amount. So a cell without a digit is only a remark, and cannot hold a
        // whole row.
        let has_digit = |cell: &[u8]| cell.iter().any(u8::is_ascii_digit);
        let has_rows = |cell: &[u8], own| {
            cell.contains(&b'\n') && parts(cell, own) >= width - 1 && has_digit(cell)
        };
        if own.is_some_and(|own| cells.iter().any(|cell| has_rows(cell, own))) {
            return Err(format!("{row} has a quote that is not closed"));
        }
        let is_unsplit = |cell| {
            has_digit(cell)
                && SEPARATORS
                    .into_iter()
                    .any(|other| Some(other) != own && parts(cell, other) >= width)
        };
        if self.current.filled() == 1 && cells.get(0).is_some_and(is_unsplit) {
            let why = if own.is_some() {
                "has another separator than the header"
            } else {
                "is in one cell: split it"
            };
            return Err(format!("{row} {why}"));
        }
        Ok(())
    }

    /// If the header lacks `column`, uses the column whose heading satisfies `is_match` in its
    /// place. Fails if several headings do.
    pub fn adopt(&mut self, column: Column, is_match: impl Fn(&str) -> bool) -> Result<(), String> {
        if self.has(column) {
            return Ok(());
        }
        let mut found = (1..)
            .zip(&mut self.header.0)
            .filter(|(_, heading)| heading.mapped.is_none() && is_match(&heading.word));
        match (found.next(), found.next()) {
            (Some((first, _)), Some((second, _))) => {
                return Err(two_columns(first, second, column));
            }
            (Some((_, heading)), None) => column.headings[0].clone_into(&mut heading.word),
            (None, _) => {}
        }
        Ok(())
    }

    /// Returns the progress through the file. It never decreases.
    pub fn bytes_read(&self) -> u64 {
        match &self.rows {
            Rows::Delimited(file) => file.bytes_read(),
            Rows::Sheets(sheets) => sheets.bytes_read(),
        }
    }

    /// Returns the column's index, counted from 0.
    pub fn place(&self, column: Column) -> Option<usize> {
        self.header.places(column).map(|(at, _)| at)
    }

    pub fn has(&self, column: Column) -> bool {
        self.place(column).is_some()
    }

    /// Whether the user chose this column with `--column`.
    pub fn is_mapped(&self, column: Column) -> bool {
        self.place(column).is_some_and(|at| self.header.0[at].mapped.is_some())
    }

    /// Returns the zone that the column's heading names.
    pub fn zone(&self, column: Column) -> Option<Zone> {
        self.header.0[self.place(column)?].zone
    }

    /// Returns the filled cells of the current row that are in none of the columns `used`.
    pub fn other_cells(&self, used: &[Column]) -> impl Iterator<Item = Cell<'_>> {
        let used: Vec<_> = used.iter().filter_map(|column| self.place(*column)).collect();
        let filled =
            self.current.cells.iter().enumerate().filter(|(_, cell)| !cell.trim_ascii().is_empty());
        filled.filter(move |(index, _)| !used.contains(index)).map(|(index, cell)| {
            let heading = self.header.0.get(index).map_or("", |heading| heading.word.as_str());
            Cell { index, heading, text: String::from_utf8_lossy(cell.trim_ascii()) }
        })
    }

    /// Returns the cell of the current row, or an empty string if there is no such column. A
    /// workbook's number is returned as digits. Its date is returned as `2026-10-05 10:14:51.000`,
    /// or as only the date or the time of day.
    pub fn text(&self, column: Column) -> Result<&str, String> {
        let Some((at, other)) = self.header.places(column) else { return Ok("") };
        if let Some(other) = other {
            return Err(two_columns(at + 1, other + 1, column));
        }
        if let Some(CellProperty::Unusable(why)) = self.current.property(at) {
            return Err(self.bad(column, why));
        }
        let cell = self.current.cells.get(at).unwrap_or_default();
        str::from_utf8(cell).map(clean).map_err(|_| self.bad(column, "is not UTF-8 text"))
    }

    /// Like [`Self::text`], but refuses an id such as 10-2026 that a spreadsheet took for a date.
    pub fn id(&self, column: Column) -> Result<&str, String> {
        match self.place(column).and_then(|at| self.current.property(at)) {
            Some(CellProperty::Date) => {
                Err(self
                    .bad(column, "is a date: format the column as text, and enter the value again"))
            }
            _ => self.text(column),
        }
    }

    /// Like [`Self::text`], but never fails. Use it only to find out what kind of row this is. An
    /// unusable number is returned as `0`, and any other unusable cell as `#`.
    pub fn raw(&self, column: Column) -> &str {
        let cell = self.place(column).and_then(|at| self.current.cells.get(at)).unwrap_or_default();
        str::from_utf8(cell).map_or("#", clean)
    }

    pub fn word(&self, column: Column) -> Result<String, String> {
        self.text(column).map(|text| word(text.as_bytes()))
    }

    pub fn rupiah(&self, column: Column) -> Result<(Sign, i64), String> {
        let amount = typed::signed_rupiah(self.text(column)?)
            .filter(|(_, idr)| Rupiah::payment(*idr).is_ok());
        amount.ok_or_else(|| self.bad(column, "must be whole rupiah, such as 20000 or Rp20.000,00"))
    }

    /// Names the cell of the current row that has a problem.
    pub fn bad(&self, column: Column, why: impl Display) -> String {
        let (number, heading) =
            self.place(column).map_or((0, column.name), |at| (at + 1, &self.header.0[at].word));
        format!("{}, column {number} ({heading}) {why}", self.location())
    }
}

/// Removes the apostrophe that keeps a spreadsheet from converting a value.
fn clean(text: &str) -> &str {
    crate::trim(text).trim_start_matches('\'')
}

fn two_columns(first: usize, second: usize, Column { name, .. }: Column) -> String {
    format!(
        "columns {first} and {second} are both the {name}: remove one, or choose with --column \
         {name}=HEADING"
    )
}
