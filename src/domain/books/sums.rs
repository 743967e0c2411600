//! Running sums of the movements, and the books of a period as the difference of two of them.

use std::collections::BTreeMap;

use super::amounts::Amounts;
use super::movement::{Movement, MovementKind};
use crate::ledger::LedgerView;
use crate::names::{Gateway, SeriesCode};

/// A gateway has a book of money, and a series has a book of stamps.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    Gateway(Gateway),
    Series(SeriesCode),
}

/// The movements of one kind in one book.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    pub holder: Holder,
    pub kind: MovementKind,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sum {
    pub movements: u64,
    pub amounts: Amounts,
}

impl Sum {
    pub fn include(&mut self, other: Self) {
        self.movements += other.movements;
        self.amounts = self.amounts.plus(other.amounts);
    }
}

pub type Sums = BTreeMap<Line, Sum>;

impl Movement {
    /// Adds its money to the line of its gateway, and its stamps to the line of its series.
    pub fn add_to(&self, sums: &mut Sums) {
        let mut add = |holder: Holder, amounts: Amounts| {
            let line = Line { holder, kind: self.kind };
            sums.entry(line).or_default().include(Sum { movements: 1, amounts });
        };
        if let Some(payment) = &self.payment {
            add(Holder::Gateway(payment.gateway.clone()), self.amounts.money());
        }
        if let Some(series) = self.series {
            add(Holder::Series(series), self.amounts.stamps());
        }
    }
}

/// One book in one period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Book {
    pub opening: Amounts,
    /// Only the kinds that occurred in the period.
    pub lines: BTreeMap<MovementKind, Sum>,
    pub closing: Amounts,
}

impl Book {
    fn include(&mut self, kind: MovementKind, at_start: Sum, at_end: Sum) {
        self.opening = self.opening.plus(at_start.amounts);
        self.closing = self.closing.plus(at_end.amounts);
        if at_end.movements > at_start.movements {
            let movements = at_end.movements - at_start.movements;
            let amounts = at_end.amounts.minus(at_start.amounts);
            self.lines.entry(kind).or_default().include(Sum { movements, amounts });
        }
    }
}

/// All books in one period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Books {
    pub gateways: BTreeMap<Gateway, Book>,
    pub all_gateways: Book,
    pub series: BTreeMap<SeriesCode, Book>,
    pub all_series: Book,
}

impl Books {
    /// Returns the books of a period. `start` sums all movements before the period, and `end` sums
    /// all movements up to the period's end.
    pub fn between(start: &Sums, end: &Sums) -> Self {
        let mut books = Self::default();
        for (line, at_end) in end {
            let at_start = start.get(line).copied().unwrap_or_default();
            let (own, all) = match &line.holder {
                Holder::Gateway(gateway) => {
                    (books.gateways.entry(gateway.clone()).or_default(), &mut books.all_gateways)
                }
                Holder::Series(code) => {
                    (books.series.entry(*code).or_default(), &mut books.all_series)
                }
            };
            own.include(line.kind, at_start, *at_end);
            all.include(line.kind, at_start, *at_end);
        }
        books
    }
}

/// Returns whether the sums of all movements equal the ledger's totals and the counts of its
/// series.
///
/// # Errors
/// The view could not be read.
pub fn match_totals<V: LedgerView>(sums: &Sums, view: &V) -> Result<bool, V::Error> {
    let mut expected = Amounts::from_totals(&view.totals()?);
    for series in view.series_list()? {
        expected = expected.plus(Amounts::from_series(&series));
    }
    let booked = sums.values().map(|sum| sum.amounts).fold(Amounts::default(), Amounts::plus);
    Ok(booked == expected)
}
