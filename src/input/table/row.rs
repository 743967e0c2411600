//! Row of a table, in the same form for every kind of file.

use csv::ByteRecord;

/// A column's names in order of preference, in lower case and with letters only. The first is shown
/// in errors.
pub(crate) type Column = &'static [&'static str];

/// Reduces a heading or a status to its letters, in lower case.
pub(super) fn word(cell: &[u8]) -> String {
    cell.iter().filter(|byte| byte.is_ascii_alphabetic()).map(|byte| char::from(byte.to_ascii_lowercase())).collect()
}

/// Property of a workbook's cell that its text does not show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark {
    Date,
    /// The cause, which is an error only if the cell is used.
    Unusable(&'static str),
}

#[derive(Default)]
pub(super) struct Row {
    /// Counted from 1, as in a spreadsheet.
    pub(super) number: u64,
    pub(super) cells: ByteRecord,
    /// By the index of their cell.
    pub(super) marks: Vec<(usize, Mark)>,
}

impl Row {
    pub(super) fn headings(&self) -> Vec<String> {
        self.cells.iter().map(word).collect()
    }

    /// Whether this is a header with all `required` columns.
    pub(super) fn names(&self, required: &[Column]) -> bool {
        let headings = self.headings();
        required.iter().all(|column| headings.iter().any(|heading| column.contains(&heading.as_str())))
    }

    pub(super) fn filled(&self) -> usize {
        self.cells.iter().filter(|cell| !cell.trim_ascii().is_empty()).count()
    }

    pub(super) fn mark(&self, at: usize) -> Option<Mark> {
        self.marks.iter().find(|(marked, _)| *marked == at).map(|(_, mark)| *mark)
    }
}
