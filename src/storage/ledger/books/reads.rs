//! Reads of the books: the sums of a period, and pages of its movements.
//!
//! A day is counted from 1970-01-01, and ends at midnight in Jakarta.

use std::ops::Range;

use stampede_domain::books::{self, Books, CashFlow, Movement, MovementKind, Sums};
use stampede_domain::refund::policy::start_of_day;
use stampede_domain::{Gateway, Place, SeriesCode};

use crate::codec::{decode_audit_record, decode_movement, decode_running_sum};
use crate::files::rocks;
use crate::keys::{self, Table};
use crate::ledger::source::{ReadSource, Records};
use crate::ledger::view::RocksView;
use crate::{StorageError, limits};

#[derive(Debug, Clone)]
pub struct MovementQuery {
    pub days: Range<u64>,
    pub kind: MovementKind,
    pub gateway: Option<Gateway>,
    pub series: Option<SeriesCode>,
    /// The [`MovementPage::next`] of the previous page.
    pub from: Option<Place>,
    pub page_size: usize,
}

impl MovementQuery {
    fn matches(&self, movement: &Movement) -> bool {
        let gateway = movement.payment.as_ref().map(|payment| &payment.gateway);
        movement.kind == self.kind
            && self.from.is_none_or(|from| movement.place >= from)
            && self.gateway.as_ref().is_none_or(|wanted| gateway == Some(wanted))
            && self.series.is_none_or(|wanted| movement.series == Some(wanted))
    }
}

/// Movements, oldest first. A page may be short or empty although more follow.
#[derive(Debug)]
pub struct MovementPage {
    pub movements: Vec<Movement>,
    pub next: Option<Place>,
}

impl RocksView {
    /// Returns the books of the real ledger for a period.
    pub fn books(&self, days: Range<u64>) -> Result<Books, StorageError> {
        let start = sums_before(self.state(), days.start)?;
        let end = sums_before(self.state(), days.end)?;
        Ok(Books::between(&start, &end))
    }

    /// Returns whether the latest closing balances equal the totals of the real ledger.
    pub fn books_match_totals(&self) -> Result<bool, StorageError> {
        let sums = sums_before(self.state(), u64::MAX)?;
        books::match_totals(&sums, &self.of_ledger(None))
    }

    /// Returns one page of matching movements. It examines at most about
    /// [`limits::MOVEMENTS_EXAMINED_MAX`] commands or movements of the period.
    pub fn movements_page(&self, query: &MovementQuery) -> Result<MovementPage, StorageError> {
        let start = first_place(self.audit_index_at(start_of_day(query.days.start))?);
        let end = first_place(self.audit_index_at(start_of_day(query.days.end))?);
        let places = query.from.map_or(start, |from| from.max(start))..end;
        if places.is_empty() {
            return Ok(MovementPage { movements: Vec::new(), next: None });
        }
        let mut page = if query.kind.is_routine() {
            self.routine_movements(places, query)?
        } else {
            self.measured_movements(places, query)?
        };
        if let Some(surplus) = page.movements.get(query.page_size) {
            page.next = Some(surplus.place);
        }
        page.movements.truncate(query.page_size);
        Ok(page)
    }

    /// Returns the account that a movement's money entered or left, if the balance changed.
    pub fn cash_flow(&self, movement: &Movement) -> Result<Option<CashFlow>, StorageError> {
        let executed_at =
            |place| self.trail_command(place).map(|it| (it.command, it.reply.outcome));
        movement.cash_flow(&self.of_ledger(None), executed_at)
    }

    /// Reads movements from the audit trail. It reads whole log entries, so the caller must cut the
    /// result to the page size.
    fn routine_movements(
        &self,
        places: Range<Place>,
        query: &MovementQuery,
    ) -> Result<MovementPage, StorageError> {
        let mut movements = Vec::new();
        let mut examined = 0;
        let mut index = places.start.log_index;
        while index < places.end.log_index {
            for bytes in self.audit_page(index)? {
                if index == places.end.log_index {
                    break;
                }
                if movements.len() > query.page_size || examined >= limits::MOVEMENTS_EXAMINED_MAX {
                    return Ok(MovementPage { movements, next: Some(first_place(index)) });
                }
                let record = decode_audit_record(&bytes)?;
                let routine = record.executed().filter_map(|command| command.routine_movement());
                movements.extend(routine.filter(|movement| query.matches(movement)));
                examined += 1 + record.body.commands().len();
                index += 1;
            }
        }
        Ok(MovementPage { movements, next: None })
    }

    fn measured_movements(
        &self,
        places: Range<Place>,
        query: &MovementQuery,
    ) -> Result<MovementPage, StorageError> {
        let mut movements = Vec::new();
        let mut examined = 0;
        let records = Records::real(self.state());
        let mut cursor = records.scan(keys::movement(places.start), keys::movement(places.end));
        cursor.seek_to_first();
        while let Some((key, value)) = cursor.item() {
            let place = keys::decode_place(key)?;
            if movements.len() > query.page_size || examined >= limits::MOVEMENTS_EXAMINED_MAX {
                return Ok(MovementPage { movements, next: Some(place) });
            }
            let movement = decode_movement(place, value)?;
            if query.matches(&movement) {
                movements.push(movement);
            }
            examined += 1;
            cursor.next();
        }
        cursor.status().map_err(rocks("read the books"))?;
        Ok(MovementPage { movements, next: None })
    }
}

const fn first_place(log_index: u64) -> Place {
    Place { log_index, offset: 0 }
}

/// Returns the sums of all movements before `day`. It takes at most two seeks for each line, from
/// the last line to the first.
pub(super) fn sums_before(source: &impl ReadSource, day: u64) -> Result<Sums, StorageError> {
    let table = Table::RunningSums;
    let mut cursor = Records::real(source).range(table.start(), table.end());
    let mut sums = Sums::new();
    // Start after the last line: no key has 0xff after the table's tag.
    let mut bound = vec![table as u8, u8::MAX];
    loop {
        cursor.seek_before(&bound);
        cursor.status().map_err(rocks("read the books"))?;
        let Some((key, value)) = cursor.item() else { return Ok(sums) };
        let (line, moved_on) = keys::decode_running_sum(key)?;
        if moved_on < day {
            bound = keys::running_sum(&line, 0);
            sums.insert(line, decode_running_sum(value)?);
        } else {
            bound = keys::running_sum(&line, day);
        }
    }
}
