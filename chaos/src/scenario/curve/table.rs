//! CSV reader for curves: finds the times and the rates in a file from Grafana or a spreadsheet.
//!
//! Grafana writes a byte-order mark, quoted names and CRLF. Its separator depends on the browser's
//! language. For Excel, it adds a line `sep=,`, or writes UTF-16 with tabs.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use encoding_rs_io::DecodeReaderBytesBuilder;

use super::cells::{self, Cell};
use crate::limits::{CURVE_FILE_BYTES_MAX, CURVE_POINTS_MAX};

/// The comma is last, because it may also be a decimal mark.
const SEPARATORS: [u8; 3] = [b'\t', b';', b','];
/// What exports write for a sample that is missing.
const MISSING: [&str; 6] = ["", "-", "n/a", "nan", "null", "undefined"];

#[derive(Clone, Default)]
struct Row {
    line: u64,
    cells: csv::StringRecord,
}

impl Row {
    fn cell(&self, column: usize) -> Cell<'_> {
        Cell { line: self.line, text: self.cells.get(column).unwrap_or_default() }
    }

    /// Whether the row holds a sample, and not a title or the names of the columns.
    fn is_sample(&self) -> bool {
        let first = self.cells.iter().find(|text| !text.is_empty()).unwrap_or_default();
        self.cells.len() > 1 && first.starts_with(|c: char| c.is_ascii_digit() || c == '-')
    }
}

/// Returns pairs of seconds since the first sample, and rates a second.
pub(super) fn read(path: &Path, column: Option<&str>) -> anyhow::Result<Vec<[f64; 2]>> {
    let metadata = path.metadata().context("cannot read it")?;
    ensure!(
        metadata.is_file() && metadata.len() <= CURVE_FILE_BYTES_MAX,
        "it must be a file of at most {} MiB",
        CURVE_FILE_BYTES_MAX >> 20
    );

    let file = File::open(path).context("cannot read it")?;
    let mut bytes = Vec::new();
    DecodeReaderBytesBuilder::new().build(file).read_to_end(&mut bytes)?;
    // Excel may save in a code page, which affects only names.
    points(&String::from_utf8_lossy(&bytes), column)
}

pub(super) fn points(text: &str, column: Option<&str>) -> anyhow::Result<Vec<[f64; 2]>> {
    let (header, mut rows) = split(text)?;
    let mut columns = 0..rows[0].cells.len();
    let by_cell = columns.clone().find(|at| cells::is_time(rows[0].cell(*at).text));
    let time = by_cell.or(columns.find(|at| cells::is_name_of_time(header.cell(*at).text)));
    let rate = rate_column(&header, &rows, time, column)?;
    let time = time.unwrap_or(0);

    rows.retain(|row| !MISSING.contains(&row.cell(rate).text.to_lowercase().as_str()));
    let cells_of = |column| Vec::from_iter(rows.iter().map(|row| row.cell(column)));
    let times_s = cells::times_s(header.cell(time).text, &cells_of(time))?;
    let rates = cells::rates(header.cell(rate).text, &cells_of(rate))?;

    // A table may be sorted with the newest row first.
    let last_s = times_s.last().copied().unwrap_or_default();
    if let Some(at) = times_s.windows(2).position(|pair| (pair[1] - pair[0]) * last_s <= 0.0) {
        bail!(
            "{} repeats a time or is out of order; export one row for each time, with its date, \
             and in UTC if the clocks changed",
            rows[at + 1].cell(time)
        );
    }

    let start_s = last_s.min(0.0);
    let mut points: Vec<_> =
        times_s.into_iter().zip(rates).map(|(at_s, rate)| [at_s - start_s, rate]).collect();
    points.sort_by(|a, b| a[0].total_cmp(&b[0]));
    Ok(points)
}

/// Returns the row above the first sample, which is empty if there is none, and the rows below it.
fn split(text: &str) -> anyhow::Result<(Row, Vec<Row>)> {
    // With one kind of line end, the reader's position after a row gives that row's line.
    let text = text.replace("\r\n", "\n").replace('\r', "\n") + "\n";
    ensure!(
        text.lines().count() <= CURVE_POINTS_MAX,
        "it has over {CURVE_POINTS_MAX} lines; export it with a longer interval"
    );

    for separator in SEPARATORS {
        let mut reader = csv::ReaderBuilder::new()
            .delimiter(separator)
            .has_headers(false)
            .flexible(true)
            .trim(csv::Trim::All)
            .from_reader(text.as_bytes());
        let mut rows = Vec::new();
        let mut cells = csv::StringRecord::new();
        while reader.read_record(&mut cells)? {
            if cells.iter().any(|text| !text.is_empty()) {
                rows.push(Row { line: reader.position().line() - 1, cells: cells.clone() });
            }
        }

        if let Some(first) = rows.iter().position(Row::is_sample) {
            let samples = rows.split_off(first);
            let header = rows.pop().filter(|row| row.cells.len() > 1).unwrap_or_default();
            return Ok((header, samples));
        }
    }
    bail!("no line begins with a time and a rate; save it as CSV, like `2026-09-05 08:00:00,120`")
}

/// Without a known column of times, the first of two columns holds them.
fn rate_column(
    header: &Row,
    rows: &[Row],
    time: Option<usize>,
    wanted: Option<&str>,
) -> anyhow::Result<usize> {
    let width = if header.cells.is_empty() { rows[0].cells.len() } else { header.cells.len() };
    if let Some(row) = rows.iter().find(|row| row.cells.iter().skip(width).any(|it| !it.is_empty()))
    {
        bail!("line {} has over {width} cells; put a number with a comma in quotes", row.line);
    }

    let has_number = |row: &Row, at| row.cell(at).text.starts_with(|c: char| c.is_ascii_digit());
    let series: Vec<usize> = (0..width)
        .filter(|at| *at != time.unwrap_or(0) && rows.iter().any(|row| has_number(row, *at)))
        .collect();
    ensure!(
        time.is_some() || series.len() <= 1,
        "it is unclear which column has the times; name it \"time\", \"minute\" or \"hour\""
    );

    let names: Vec<&str> = series.iter().map(|at| header.cell(*at).text).collect();
    let is_wanted = |at: &&usize| wanted.is_none_or(|name| name == header.cell(**at).text);

    match series.iter().filter(is_wanted).collect::<Vec<_>>()[..] {
        [only] => Ok(*only),
        _ if series.is_empty() => bail!("it has times, but no column of rates"),
        _ => bail!("set traffic.column to the name of one of its series, which are {names:?}"),
    }
}
