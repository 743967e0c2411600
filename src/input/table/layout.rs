//! Layout of a table: the columns that a kind of file has, and the search for its header.

use super::row::{Row, word};
use crate::typed::time::Zone;

#[derive(Debug, Clone, Copy)]
pub struct Column {
    /// Its name in errors and in `--column`.
    pub name: &'static str,
    /// The headings that identify the column, in order of preference. They have only lower-case
    /// letters.
    pub(super) headings: &'static [&'static str],
}

impl Column {
    pub const fn new(name: &'static str, headings: &'static [&'static str]) -> Self {
        Self { name, headings }
    }

    /// Splits this column into one `Column` for each heading, so that the headings can be tried
    /// separately. All of them keep this column's name.
    pub fn alternatives(self) -> impl Iterator<Item = Self> {
        self.headings.chunks(1).map(move |headings| Self { headings, ..self })
    }
}

/// The value of `--column NAME=HEADING`.
#[derive(Debug, Clone)]
pub struct Mapping {
    name: String,
    heading: Vec<u8>,
}

impl Mapping {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let (name, heading) = text.split_once('=').unwrap_or_default();
        let mapping = Self { name: word(name.as_bytes()), heading: spelling(heading.as_bytes()) };
        let is_whole = !mapping.name.is_empty() && !mapping.heading.is_empty();
        is_whole.then_some(mapping).ok_or("must be NAME=HEADING, such as amount=\"Nilai Transfer\"")
    }
}

/// Reduces a heading to its letters and digits, in lower case. Unlike [`word`], this distinguishes
/// `Ref 1` from `Ref 2`.
fn spelling(heading: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(heading).to_lowercase();
    text.chars().filter(|c| c.is_alphanumeric()).collect::<String>().into_bytes()
}

#[derive(Clone, Copy)]
pub struct Layout {
    /// Groups of alternative columns. The header must have a column from each group. The columns of
    /// the first group identify a row.
    pub required: &'static [&'static [Column]],
    pub optional: &'static [Column],
}

pub(super) struct Heading {
    pub(super) word: String,
    /// The name of the column to which `--column` maps this heading.
    pub(super) mapped: Option<&'static str>,
    /// The zone of its times, as in `Time (UTC)`.
    pub(super) zone: Option<Zone>,
}

/// The headings of a row.
#[derive(Default)]
pub(super) struct Header(pub(super) Vec<Heading>);

impl Header {
    /// Returns the column's index. If its heading appears twice, also returns the index of the
    /// duplicate.
    pub(super) fn places(&self, column: Column) -> Option<(usize, Option<usize>)> {
        let find = |is_match: &dyn Fn(&Heading) -> bool| {
            let mut places = self
                .0
                .iter()
                .enumerate()
                .filter(|(_, heading)| is_match(heading))
                .map(|(at, _)| at);
            Some((places.next()?, places.next()))
        };
        let known =
            |name: &&str| find(&|heading| heading.mapped.is_none() && heading.word == *name);
        find(&|heading| heading.mapped == Some(column.name))
            .or_else(|| column.headings.iter().find_map(known))
    }
}

/// A row that is not the header, and the names of the columns that it lacks.
#[derive(Clone)]
pub(super) struct Miss {
    pub(super) row: u64,
    pub(super) lacks: Vec<&'static str>,
    /// The number of required columns that it has.
    found: usize,
}

pub(super) struct Search {
    layout: Layout,
    mappings: Vec<(&'static str, Vec<u8>)>,
    /// The row with the most required columns so far.
    pub(super) nearest: Option<Miss>,
}

impl Search {
    pub(super) fn new(layout: Layout, mappings: &[Mapping]) -> Result<Self, String> {
        let columns = || layout.required.iter().copied().flatten().chain(layout.optional);
        let mut search = Self { layout, mappings: Vec::new(), nearest: None };
        for Mapping { name, heading } in mappings {
            let names = || columns().map(|column| column.name).collect::<Vec<_>>().join(", ");
            let column = columns().find(|column| word(column.name.as_bytes()) == *name);
            let name =
                column.ok_or_else(|| format!("--column {name} is not one of {}", names()))?.name;
            if search
                .mappings
                .iter()
                .any(|(other, its_heading)| *other == name || its_heading == heading)
            {
                return Err(format!("--column {name} repeats a name or a heading: give each once"));
            }
            search.mappings.push((name, heading.clone()));
        }
        Ok(search)
    }

    /// Returns the columns that can identify a row. A header has at least one of them.
    pub(super) const fn keys(&self) -> &'static [Column] {
        self.layout.required[0]
    }

    fn heading(&self, cell: &[u8]) -> Heading {
        let mapped = self
            .mappings
            .iter()
            .find(|(_, heading)| *heading == spelling(cell))
            .map(|(name, _)| *name);
        let text = String::from_utf8_lossy(cell);
        let (bare, remark) = text
            .trim()
            .strip_suffix(')')
            .and_then(|text| text.rsplit_once('('))
            .unwrap_or_default();
        let zone = (!remark.is_empty()).then(|| Zone::parse_label(remark).ok()).flatten();
        // Drop a remark in brackets only if it is a time zone or the currency. Any other remark
        // changes the meaning, as in `Amount (net)`.
        let is_unit = zone.is_some() || ["idr", "rp"].contains(&word(remark.as_bytes()).as_str());
        Heading { word: word(if is_unit { bare.as_bytes() } else { cell }), mapped, zone }
    }

    /// Returns the row's headings if it has every required and every mapped column.
    pub(super) fn header(&mut self, row: &Row) -> Option<Header> {
        let header = Header(row.cells.iter().map(|cell| self.heading(cell)).collect());
        let is_absent =
            |group: &&&[Column]| group.iter().all(|column| header.places(*column).is_none());
        let mut lacks: Vec<_> =
            self.layout.required.iter().filter(is_absent).map(|group| group[0].name).collect();
        let found = self.layout.required.len() - lacks.len();
        for (name, _) in &self.mappings {
            if !lacks.contains(name) && header.0.iter().all(|heading| heading.mapped != Some(*name))
            {
                lacks.push(name);
            }
        }
        if lacks.is_empty() {
            return Some(header);
        }
        if found > self.nearest.as_ref().map_or(0, |miss| miss.found) {
            self.nearest = Some(Miss { row: row.number, lacks, found });
        }
        None
    }

    /// Whether the row was probably meant as a header: it has the column that identifies rows, and
    /// lacks only one other column.
    pub(super) fn is_close(&self, miss: &Miss) -> bool {
        miss.lacks.len() == 1 && miss.lacks[0] != self.keys()[0].name
    }

    /// Says why no header was found.
    pub(super) fn failure(&self) -> String {
        let Some(Miss { row, lacks, .. }) = &self.nearest else {
            let names = self
                .layout
                .required
                .iter()
                .map(|group| group[0].name)
                .collect::<Vec<_>>()
                .join(", ");
            return format!(
                "no row names the columns {names}, each in a cell of its own: map them with \
                 --column NAME=HEADING"
            );
        };
        if let Some((name, _)) = self.mappings.iter().find(|(name, _)| lacks.contains(name)) {
            return format!(
                "row {row} lacks the heading that --column {name} gives: check its spelling"
            );
        }
        let flags = lacks
            .iter()
            .map(|name| format!("--column {name}=HEADING"))
            .collect::<Vec<_>>()
            .join(" ");
        format!(
            "the header in row {row} has no column for {}: name it with {flags}",
            lacks.join(" or ")
        )
    }
}

impl Miss {
    /// Returns whichever row has more of the required columns.
    pub(super) fn nearer(first: Option<Self>, second: Option<Self>) -> Option<Self> {
        second.into_iter().chain(first).max_by_key(|miss| miss.found)
    }
}
