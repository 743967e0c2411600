//! Row of a table, in the same form for every kind of file.

use std::fmt;

use csv::ByteRecord;
use serde::{Deserialize, Serialize};

/// The position of a row in its file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Location {
    /// Counted from 1. It is set only in a workbook of which several sheets are read.
    pub sheet: Option<u32>,
    /// Counted from 1, as in a spreadsheet.
    pub row: u64,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sheet.map_or(Ok(()), |sheet| write!(f, "sheet {sheet}, "))?;
        write!(f, "row {}", self.row)
    }
}

/// Reduces a heading or a status to its letters, in lower case.
pub fn word(cell: &[u8]) -> String {
    cell.iter()
        .filter(|byte| byte.is_ascii_alphabetic())
        .map(|byte| char::from(byte.to_ascii_lowercase()))
        .collect()
}

/// Property of a workbook's cell that its text does not show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CellProperty {
    Date,
    /// The cell has no usable value, for this reason. That is an error only if the cell is read.
    Unusable(&'static str),
}

#[derive(Default)]
pub(super) struct Row {
    /// Counted from 1, as in a spreadsheet.
    pub(super) number: u64,
    pub(super) cells: ByteRecord,
    /// The properties of the cells that have one, each with the cell's index.
    pub(super) properties: Vec<(usize, CellProperty)>,
}

impl Row {
    pub(super) fn filled(&self) -> usize {
        self.cells.iter().filter(|cell| !cell.trim_ascii().is_empty()).count()
    }

    pub(super) fn property(&self, at: usize) -> Option<CellProperty> {
        self.properties.iter().find(|(index, _)| *index == at).map(|(_, property)| *property)
    }
}
