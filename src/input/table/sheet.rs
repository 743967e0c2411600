//! Rows of the one sheet of an xlsx workbook that has the header.
//!
//! The cells are streamed. The workbook's shared strings are held in memory, because any cell may
//! refer to any of them.

use std::borrow::Cow;
use std::cell::Cell;
use std::fs::File;
use std::rc::Rc;

use calamine::{DataRef, Reader as _, SheetType, SheetVisible, Xlsx, XlsxCellFormulaMetadataRecord, XlsxCellReader, XlsxError};
use self_cell::{MutBorrow, self_cell};

use super::archive::{self, Counted, DAMAGED};
use super::row::{Column, Mark, Row};
use crate::limits::{TABLE_ROW_BYTES_MAX, WORKBOOK_SHEETS_MAX};

/// The least number of 16 digits. A spreadsheet keeps 15, and replaces the others by zeros.
const INEXACT_MIN: f64 = 1e15;
const LOST_DIGITS: &str = "is a number of more than 15 digits, so a spreadsheet has rounded it: use the original file, or import \
                           the column as text";
const FRACTION: &str =
    "is a number with a fraction: an amount must be whole rupiah, a time formatted as a date, and an id as text";
const NOT_CALCULATED: &str = "is a formula without a saved result: open the workbook in a spreadsheet, and save it";
const FORMULA_ERROR: &str = "is an error such as #N/A: correct its formula";

self_cell!(
    struct OpenSheet {
        owner: MutBorrow<Xlsx<Counted>>,
        #[not_covariant]
        dependent: Cells,
    }
);

pub(super) struct Sheet {
    open: OpenSheet,
    file_bytes: u64,
    bytes_read: Rc<Cell<u64>>,
}

impl Sheet {
    /// Returns the sheet in which a row names all `required` columns, and that row.
    pub(super) fn open(file: File, required: &[Column]) -> Result<Option<(Self, Row)>, String> {
        let file = archive::open(file)?;
        let (file_bytes, bytes_read) = (file.bytes, file.bytes_read.clone());
        let mut workbook = Xlsx::new(file).map_err(|_| DAMAGED)?;
        let before_search = bytes_read.get();
        let Some(name) = choose(&mut workbook, required)? else { return Ok(None) };
        bytes_read.set(before_search);
        let mut open = OpenSheet::try_new(MutBorrow::new(workbook), |workbook| Cells::open(workbook.borrow_mut(), &name))
            .map_err(|_| DAMAGED)?;
        let header = open.with_dependent_mut(|_, cells| cells.header(required))?;
        Ok(header.map(|header| (Self { open, file_bytes, bytes_read }, header)))
    }

    /// Replaces `row` by the first `width` cells of the next one. Returns false at the end.
    pub(super) fn read(&mut self, row: &mut Row, width: usize) -> Result<bool, String> {
        let is_read = self.open.with_dependent_mut(|_, cells| cells.read(row, width))?;
        if !is_read {
            // The other sheets are skipped.
            self.bytes_read.set(self.file_bytes);
        }
        Ok(is_read)
    }

    pub(super) fn bytes_read(&self) -> u64 {
        self.bytes_read.get().min(self.file_bytes)
    }
}

/// Returns the name of the sheet that has the header. One with nothing below it gives way to
/// others. An error has the sheets' positions, because their names may be customers' names.
fn choose(workbook: &mut Xlsx<Counted>, required: &[Column]) -> Result<Option<String>, String> {
    let sheets = workbook.sheets_metadata().to_vec();
    if sheets.len() > WORKBOOK_SHEETS_MAX {
        return Err(format!("it has more than {WORKBOOK_SHEETS_MAX} sheets: save one as CSV"));
    }
    let (mut chosen, mut empty) = (None, None);
    for (position, sheet) in (1..).zip(sheets).filter(|(_, sheet)| sheet.typ == SheetType::WorkSheet) {
        let mut cells = Cells::open(workbook, &sheet.name).map_err(|_| DAMAGED)?;
        let Some(mut row) = cells.header(required)? else { continue };
        let label = format!("{position}{}", if sheet.visible == SheetVisible::Visible { "" } else { " (hidden)" });
        let width = row.cells.len();
        if !cells.read(&mut row, width)? {
            empty = Some(sheet.name);
        } else if let Some((first, _)) = chosen.replace((label.clone(), sheet.name)) {
            return Err(format!("sheets {first} and {label} both have the header: delete one, or save each as a file"));
        }
    }
    Ok(chosen.map(|(_, name)| name).or(empty))
}

struct Cells<'a> {
    reader: XlsxCellReader<'a, Counted>,
    /// The first cell of the next row, or `None` at the end.
    ahead: Option<XlsxCellFormulaMetadataRecord<'a>>,
}

impl<'a> Cells<'a> {
    fn open(workbook: &'a mut Xlsx<Counted>, sheet: &str) -> Result<Self, XlsxError> {
        let mut cells = Self { reader: workbook.worksheet_cells_reader(sheet)?, ahead: None };
        cells.advance()?;
        Ok(cells)
    }

    /// Returns the cell that was ahead. Skips cells that have only a format.
    fn advance(&mut self) -> Result<Option<XlsxCellFormulaMetadataRecord<'a>>, XlsxError> {
        loop {
            match self.reader.next_cell_with_formula_metadata()? {
                Some(cell) if cell.value == DataRef::Empty && cell.formula.is_none() => {}
                next => return Ok(std::mem::replace(&mut self.ahead, next)),
            }
        }
    }

    /// Reads up to the header. It gives up after as many bytes as in a CSV file.
    fn header(&mut self, required: &[Column]) -> Result<Option<Row>, String> {
        let (mut row, mut bytes) = (Row::default(), 0);
        while bytes <= TABLE_ROW_BYTES_MAX && self.read(&mut row, usize::MAX)? {
            if row.names(required) {
                return Ok(Some(row));
            }
            bytes += row.cells.as_slice().len() + row.cells.len();
        }
        Ok(None)
    }

    fn read(&mut self, row: &mut Row, width: usize) -> Result<bool, String> {
        let Some((index, _)) = self.ahead.as_ref().map(|cell| cell.pos) else { return Ok(false) };
        let number = u64::from(index) + 1;
        let damaged = || format!("at row {number}, {DAMAGED}");
        if number <= std::mem::replace(&mut row.number, number) {
            return Err(damaged());
        }
        row.cells.clear();
        row.marks.clear();
        while self.ahead.as_ref().is_some_and(|cell| cell.pos.0 == index) {
            let Some(cell) = self.advance().map_err(|_| damaged())? else { break };
            let at = cell.pos.1 as usize;
            if at >= width {
                continue;
            }
            let gap = at.checked_sub(row.cells.len()).ok_or_else(damaged)?;
            let (text, mark) = text_of(&cell.value);
            if at + row.cells.as_slice().len() + text.len() > TABLE_ROW_BYTES_MAX {
                return Err(format!("row {number} cannot be read: it has more than {TABLE_ROW_BYTES_MAX} bytes"));
            }
            row.cells.extend(std::iter::repeat_n("", gap).chain([&*text]));
            row.marks.extend(mark.map(|mark| (at, mark)));
        }
        Ok(true)
    }
}

/// Converts the value of a cell, or the saved result of its formula. An unusable one has a
/// placeholder, so that its row does not count as empty.
fn text_of<'a>(value: &'a DataRef<'_>) -> (Cow<'a, str>, Option<Mark>) {
    let number = match value {
        DataRef::String(text) | DataRef::DurationIso(text) => return (text.into(), None),
        DataRef::SharedString(text) => return ((*text).into(), None),
        DataRef::Int(number) => return (number.to_string().into(), None),
        DataRef::Bool(is_true) => return (is_true.to_string().into(), None),
        DataRef::DateTimeIso(text) => return (text.into(), Some(Mark::Date)),
        DataRef::DateTime(time) => {
            let (year, month, day, hour, minute, second, ms) = time.to_ymd_hms_milli();
            return (format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{ms:03}").into(), Some(Mark::Date));
        }
        DataRef::Float(number) => whole_number(*number),
        DataRef::Error(_) => Err(FORMULA_ERROR),
        DataRef::Empty => Err(NOT_CALCULATED),
    };
    number.map_or_else(|why| ("#".into(), Some(Mark::Unusable(why))), |digits| (digits.into(), None))
}

/// A fraction never becomes text, in which 20.125 would be thousands of rupiah.
fn whole_number(number: f64) -> Result<String, &'static str> {
    let whole = number.round();
    if !whole.is_finite() || whole.abs() >= INEXACT_MIN {
        return Err(LOST_DIGITS);
    }
    // A formula's result may be off beyond the 15 digits that a spreadsheet shows.
    if (number - whole).abs() > whole.abs() / INEXACT_MIN * 5.0 {
        return Err(FRACTION);
    }
    Ok(whole.to_string())
}
