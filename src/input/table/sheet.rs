//! Rows of an xlsx workbook, from every sheet that has the expected header.
//!
//! The cells are streamed. The workbook's shared strings are held in memory, because any cell may
//! refer to any of them.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::VecDeque;
use std::fs::File;
use std::rc::Rc;

use calamine::{
    DataRef, Reader as _, SheetType, SheetVisible, Xlsx, XlsxCellFormulaMetadataRecord,
    XlsxCellReader, XlsxError,
};
use self_cell::{MutBorrow, self_cell};

use super::Notify;
use super::archive::{self, Counted, DAMAGED};
use super::layout::{Header, Miss, Search};
use super::row::{CellProperty, Row};
use crate::limits::{TABLE_ROW_BYTES_MAX, WORKBOOK_SHEETS_MAX};

/// The smallest number with 16 digits. A spreadsheet keeps only 15 digits, and replaces the rest by
/// zeros.
const INEXACT_MIN: f64 = 1e15;
const LOST_DIGITS: &str = "is a number of more than 15 digits, so a spreadsheet has rounded it: \
                           use the original file, or import the column as text";
const FRACTION: &str = "is a number with a fraction: an amount must be whole rupiah, a time \
                        formatted as a date, and an id as text";
const NOT_CALCULATED: &str =
    "is a formula without a saved result: open the workbook in a spreadsheet, and save it";
const FORMULA_ERROR: &str = "is an error such as #N/A: correct its formula";

self_cell!(
    struct OpenSheet {
        owner: MutBorrow<Xlsx<Counted>>,
        #[not_covariant]
        dependent: Cells,
    }
);

pub(super) struct Sheets {
    /// The workbook, which is `None` only while it moves to its next sheet.
    open: Option<OpenSheet>,
    /// The positions and names of the sheets that are still to be read.
    ahead: VecDeque<(u32, String)>,
    /// The position of the current sheet, if there are several.
    pub(super) position: Option<u32>,
    file_bytes: u64,
    bytes_read: Rc<Cell<u64>>,
}

impl Sheets {
    /// Opens the first sheet that has the header, and reads up to that row.
    pub(super) fn open(
        file: File,
        search: &mut Search,
        notify: Notify,
    ) -> Result<(Self, Row, Header), String> {
        let file = archive::open(file)?;
        let file_bytes = file.bytes;
        let bytes_read = file.bytes_read.clone();
        let mut workbook = Xlsx::new(file).map_err(|_| DAMAGED)?;
        let before_search = bytes_read.get();
        let mut ahead = choose(&mut workbook, search, notify)?;
        let (position, name) = ahead.pop_front().ok_or_else(|| search.failure())?;
        bytes_read.set(before_search);
        let (open, row, header) = open_sheet(workbook, &name, search)?;
        let position = (!ahead.is_empty()).then_some(position);
        Ok((Self { open: Some(open), ahead, position, file_bytes, bytes_read }, row, header))
    }

    /// Reads the first `width` cells of the next row into `row`. Returns false at the end of a
    /// sheet.
    pub(super) fn read(&mut self, row: &mut Row, width: usize) -> Result<bool, String> {
        let is_read = self
            .open
            .as_mut()
            .map_or(Ok(false), |open| open.with_dependent_mut(|_, cells| cells.read(row, width)));
        is_read.map_err(|why| {
            self.position
                .map_or_else(|| why.clone(), |position| format!("in sheet {position}, {why}"))
        })
    }

    /// Moves to the header of the next sheet, if there is one.
    pub(super) fn next(&mut self, search: &mut Search) -> Result<Option<(Row, Header)>, String> {
        let Some(((position, name), done)) = self.ahead.pop_front().zip(self.open.take()) else {
            // Report the whole file as read, including the sheets that were skipped.
            self.bytes_read.set(self.file_bytes);
            return Ok(None);
        };
        let (open, row, header) = open_sheet(done.into_owner().into_inner(), &name, search)?;
        self.open = Some(open);
        self.position = Some(position);
        Ok(Some((row, header)))
    }

    pub(super) fn bytes_read(&self) -> u64 {
        self.bytes_read.get().min(self.file_bytes)
    }
}

fn open_sheet(
    workbook: Xlsx<Counted>,
    name: &str,
    search: &mut Search,
) -> Result<(OpenSheet, Row, Header), String> {
    let mut open = OpenSheet::try_new(MutBorrow::new(workbook), |workbook| {
        Cells::open(workbook.borrow_mut(), name)
    })
    .map_err(|_| DAMAGED)?;
    let (row, header) = open.with_dependent_mut(|_, cells| cells.header(search))?.ok_or(DAMAGED)?;
    Ok((open, row, header))
}

/// Returns the sheets that have the header. A sheet without rows below its header is chosen only if
/// there is no other. Messages identify a sheet by its position, because its name may be a
/// customer's name.
fn choose(
    workbook: &mut Xlsx<Counted>,
    search: &mut Search,
    notify: Notify,
) -> Result<VecDeque<(u32, String)>, String> {
    let sheets = workbook.sheets_metadata().to_vec();
    if sheets.len() > WORKBOOK_SHEETS_MAX {
        return Err(format!("it has more than {WORKBOOK_SHEETS_MAX} sheets: save one as CSV"));
    }
    let mut chosen = VecDeque::new();
    let mut others = Vec::new();
    let mut empty = None;
    let mut hidden = None;
    for (position, sheet) in
        (1..).zip(sheets).filter(|(_, sheet)| sheet.typ == SheetType::WorkSheet)
    {
        let mut cells = Cells::open(workbook, &sheet.name).map_err(|_| DAMAGED)?;
        let is_blank = cells.ahead.is_none();
        search.nearest = None;
        let Some((mut row, header)) = cells.header(search)? else {
            others.extend((!is_blank).then(|| (position, search.nearest.take())));
            continue;
        };
        if cells.read(&mut row, header.0.len())? {
            hidden = hidden.or((sheet.visible != SheetVisible::Visible).then_some(position));
            chosen.push_back((position, sheet.name));
        } else {
            empty = Some((position, sheet.name));
        }
    }
    if chosen.is_empty() {
        search.nearest = others.into_iter().map(|(_, miss)| miss).fold(None, Miss::nearer);
        return Ok(empty.into_iter().collect());
    }
    if let Some(position) = hidden.filter(|_| chosen.len() > 1) {
        return Err(format!(
            "sheet {position} is hidden, and has the header like another: show it, or delete it"
        ));
    }
    for (position, miss) in others {
        if let Some(Miss { row, lacks, .. }) = miss.filter(|miss| search.is_close(miss)) {
            let name = lacks[0];
            return Err(format!(
                "sheet {position}, row {row} has no column for {name}: head it like the others, \
                 or delete it"
            ));
        }
        notify(&format!("sheet {position} does not have the header, and is not read"));
    }
    Ok(chosen)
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

    /// Returns the look-ahead cell, and reads the next cell into `ahead`. Skips cells that have
    /// only formatting.
    fn advance(&mut self) -> Result<Option<XlsxCellFormulaMetadataRecord<'a>>, XlsxError> {
        loop {
            match self.reader.next_cell_with_formula_metadata()? {
                Some(cell) if cell.value == DataRef::Empty && cell.formula.is_none() => {}
                next => return Ok(std::mem::replace(&mut self.ahead, next)),
            }
        }
    }

    /// Reads up to the header. As for a CSV file, the search gives up after `TABLE_ROW_BYTES_MAX`
    /// bytes.
    fn header(&mut self, search: &mut Search) -> Result<Option<(Row, Header)>, String> {
        let mut row = Row::default();
        let mut bytes = 0;
        while bytes <= TABLE_ROW_BYTES_MAX && self.read(&mut row, usize::MAX)? {
            if let Some(header) = search.header(&row) {
                return Ok(Some((row, header)));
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
        row.properties.clear();
        while self.ahead.as_ref().is_some_and(|cell| cell.pos.0 == index) {
            let Some(cell) = self.advance().map_err(|_| damaged())? else { break };
            let at = cell.pos.1 as usize;
            if at >= width {
                continue;
            }
            let gap = at.checked_sub(row.cells.len()).ok_or_else(damaged)?;
            let (text, property) = text_of(&cell.value);
            if at + row.cells.as_slice().len() + text.len() > TABLE_ROW_BYTES_MAX {
                return Err(format!(
                    "row {number} cannot be read: it has more than {TABLE_ROW_BYTES_MAX} bytes"
                ));
            }
            row.cells.extend(std::iter::repeat_n("", gap).chain([&*text]));
            row.properties.extend(property.map(|property| (at, property)));
        }
        Ok(true)
    }
}

/// Converts a cell's value, or the saved result of its formula, to text. An unusable number becomes
/// `0`, and a formula that failed or was never calculated becomes `#`.
fn text_of<'a>(value: &'a DataRef<'_>) -> (Cow<'a, str>, Option<CellProperty>) {
    let number = match value {
        DataRef::String(text) | DataRef::DurationIso(text) => return (text.into(), None),
        DataRef::SharedString(text) => return ((*text).into(), None),
        DataRef::Int(number) => return (number.to_string().into(), None),
        DataRef::Bool(is_true) => return (is_true.to_string().into(), None),
        DataRef::DateTimeIso(text) => return (text.into(), Some(CellProperty::Date)),
        DataRef::DateTime(time) => {
            let (year, month, day, hour, minute, second, ms) = time.to_ymd_hms_milli();
            let date = format!("{year}-{month:02}-{day:02}");
            let clock = format!("{hour:02}:{minute:02}:{second:02}.{ms:03}");
            // The whole part of the number is the date, and its fraction the time of day.
            let text = match time.as_f64() {
                ..1.0 => clock,
                days if days.fract() == 0.0 => date,
                _ => format!("{date} {clock}"),
            };
            return (text.into(), Some(CellProperty::Date));
        }
        DataRef::Float(number) => whole_number(*number).map_err(|why| ("0", why)),
        DataRef::Error(_) => Err(("#", FORMULA_ERROR)),
        DataRef::Empty => Err(("#", NOT_CALCULATED)),
    };
    number.map_or_else(
        |(placeholder, why)| (placeholder.into(), Some(CellProperty::Unusable(why))),
        |digits| (digits.into(), None),
    )
}

/// Returns the digits of a whole number. A fraction is an error, because the text `20.125` would
/// later be read as 20,125 rupiah.
fn whole_number(number: f64) -> Result<String, &'static str> {
    let whole = number.round();
    if !whole.is_finite() || whole.abs() >= INEXACT_MIN {
        return Err(LOST_DIGITS);
    }
    // Tolerate a formula's rounding error beyond the 15 digits that a spreadsheet shows.
    if (number - whole).abs() > whole.abs() / INEXACT_MIN * 5.0 {
        return Err(FRACTION);
    }
    Ok(whole.to_string())
}
