//! Rows of a CSV file, with commas, semicolons or tabs.

use std::io::{self, BufReader, Bytes, Cursor, Read};

use csv::{Reader, ReaderBuilder};

use super::layout::{Header, Search};
use super::row::Row;
use crate::limits::TABLE_ROW_BYTES_MAX;

pub(super) const SEPARATORS: [u8; 3] = *b",;\t";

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

pub(super) struct Delimited {
    reader: Reader<Lines>,
    pub(super) separator: u8,
}

impl Delimited {
    /// Finds the separator with which a row in `head` is the header, and reads up to that row.
    pub(super) fn open(
        head: Vec<u8>,
        rest: impl Read + 'static,
        search: &mut Search,
    ) -> Option<(Self, Row, Header)> {
        let fits = |separator: &u8| {
            Self::after_header(Box::new(Cursor::new(head.clone())), *separator, search).is_some()
        };
        let separator = SEPARATORS.into_iter().find(fits)?;
        Self::after_header(Box::new(Cursor::new(head).chain(rest)), separator, search)
    }

    fn after_header(
        text: Box<dyn Read>,
        separator: u8,
        search: &mut Search,
    ) -> Option<(Self, Row, Header)> {
        let lines = Lines {
            bytes: BufReader::new(text).bytes(),
            previous: b'\n',
            owes_newline: false,
            row_bytes: 0,
        };
        let reader = ReaderBuilder::new()
            .delimiter(separator)
            .has_headers(false)
            .flexible(true)
            .from_reader(lines);
        let mut file = Self { reader, separator };
        let mut row = Row::default();
        loop {
            file.read(&mut row).ok().filter(|is_read| *is_read)?;
            if let Some(header) = search.header(&row) {
                return Some((file, row, header));
            }
        }
    }

    /// Reads the next row into `row`. Returns false at the end of the file.
    pub(super) fn read(&mut self, row: &mut Row) -> Result<bool, String> {
        row.number += 1;
        self.reader.get_mut().row_bytes = 0;
        self.reader
            .read_byte_record(&mut row.cells)
            .map_err(|error| format!("row {} cannot be read: {error}", row.number))
    }

    pub(super) fn bytes_read(&self) -> u64 {
        self.reader.position().byte()
    }
}
