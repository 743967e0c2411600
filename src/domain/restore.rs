//! The serial rule of a restore: no number that the lost history may have issued is issued again.
//!
//! Nothing that survives a disaster shows how far the lost history went. So each series is retired,
//! unless the operator knows a *floor*: a number above all that were issued. Surviving records from
//! after the recovery point can prove that a floor is too low, but never that it is high enough.

use std::collections::BTreeMap;

use super::command::{Action, Command};
use super::decision::Outcome;
use super::event::Event;
use super::names::{SeriesCode, StampNumber};
use super::series::{KeyCheck, SerialGap, Series, SeriesState, SeriesTerms, StateChange};
use super::totals::Totals;

/// What the surviving records after the recovery point show of the lost history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Discarded {
    /// The number of payments in the discarded records.
    pub payments: u64,
    opened: BTreeMap<SeriesCode, SeriesTerms>,
    /// For each series, the number after the highest that the discarded records issued or skipped.
    next_numbers: BTreeMap<SeriesCode, u64>,
    /// The serial keys that the discarded records used, oldest first. A key may repeat.
    keys: Vec<KeyCheck>,
    /// The state in which the discarded records left each series whose state they set.
    states: BTreeMap<SeriesCode, SeriesState>,
}

impl Discarded {
    /// Takes note of a command that was executed with `outcome`. A drill's commands are ignored,
    /// because test stamps need no gap.
    pub fn note(&mut self, command: &Command, outcome: &Outcome) {
        let Some(event) = command.real_action().and_then(|action| Event::new(action, outcome))
        else {
            return;
        };
        self.payments += u64::from(matches!(event, Event::PaymentRecorded { .. }));
        let (series, next) = match event {
            Event::SeriesOpened(terms) => {
                self.opened.insert(terms.code(), terms.clone());
                self.keys.push(terms.key_check());
                (terms.code(), terms.floor().unwrap_or(terms.first_number().get()))
            }
            Event::SerialsSkipped { series, gap } => (series, gap.end),
            Event::StampingRestored { stamp, .. } => (stamp.series, stamp.number.get() + 1),
            Event::SeriesStateSet(change) => {
                // The records may come from several histories. A close in any of them is final.
                let state = self.states.entry(change.series).or_insert(change.state);
                if *state != SeriesState::Closed {
                    *state = change.state;
                }
                return;
            }
            Event::SerialKeyRotated { to, .. } => return self.keys.push(to),
            _ => {
                let Some(end) = outcome.issued_end() else { return };
                end
            }
        };
        let highest = self.next_numbers.entry(series).or_default();
        *highest = next.max(*highest);
    }

    /// Returns the lowest floor that these records allow for a series whose next number is `next`.
    pub fn lowest_floor(&self, series: SeriesCode, next: u64) -> u64 {
        self.next_numbers.get(&series).map_or(next, |later| next.max(*later))
    }

    /// Returns the serial keys of the restored ledger: those that are `kept`, and then the later
    /// ones. A restore undoes no rotation, because the replaced key may have leaked.
    #[must_use]
    pub fn keys_after(&self, kept: &[KeyCheck]) -> Vec<KeyCheck> {
        let mut keys = kept.to_vec();
        for key in &self.keys {
            if !keys.contains(key) {
                keys.push(*key);
            }
        }
        keys
    }
}

/// The gap that a restore makes in one series.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeriesGap {
    pub series: SeriesCode,
    pub gap: SerialGap,
    /// The gap reaches the end of the series, so the series is retired.
    pub is_retired: bool,
    /// The action that makes the gap.
    pub action: Action,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FloorError {
    #[error("there is a floor for series {0}, but no surviving record knows that series")]
    SeriesUnknown(SeriesCode),
    #[error(
        "the floor {floor} of series {series} is too low: the surviving records show that numbers \
         below {lowest} are used"
    )]
    TooLow { series: SeriesCode, floor: u64, lowest: u64 },
    #[error("the floor {floor} of series {series} is beyond its end, {end}")]
    BeyondEnd { series: SeriesCode, floor: u64, end: u64 },
}

/// Returns the gap of every series that the kept ledger or the discarded records know, by code.
///
/// # Errors
/// One of `floors` cannot be right.
pub fn gaps(
    kept: &[Series],
    discarded: &Discarded,
    floors: &BTreeMap<SeriesCode, u64>,
) -> Result<Vec<SeriesGap>, FloorError> {
    let choose_floor = |series: SeriesCode, next: u64, end: u64| {
        let lowest = discarded.lowest_floor(series, next);
        match floors.get(&series).copied() {
            None => Ok(end),
            Some(floor) if floor < lowest => Err(FloorError::TooLow { series, floor, lowest }),
            Some(floor) if floor > end => Err(FloorError::BeyondEnd { series, floor, end }),
            Some(floor) => Ok(floor),
        }
    };
    let mut gaps = BTreeMap::new();
    let mut add = |series, first, end, action: &dyn Fn(u64) -> Action| {
        let floor = choose_floor(series, first, end)?;
        let gap = SerialGap { first, end: floor };
        gaps.insert(
            series,
            SeriesGap { series, gap, is_retired: floor == end, action: action(floor) },
        );
        Ok(())
    };
    for series in kept {
        add(series.code, series.next_number(), series.end_number(), &|floor| {
            Action::SkipSerials { series: series.code, floor }
        })?;
    }
    for terms in discarded
        .opened
        .values()
        .filter(|terms| kept.iter().all(|series| series.code != terms.code()))
    {
        let open = |floor| {
            Action::OpenSeries(
                terms.clone().with_floor(Some(floor)).expect("the floor is within the series"),
            )
        };
        add(terms.code(), terms.first_number().get(), terms.end_number(), &open)?;
    }
    match floors.keys().find(|series| !gaps.contains_key(series)) {
        Some(unknown) => Err(FloorError::SeriesUnknown(*unknown)),
        None => Ok(gaps.into_values().collect()),
    }
}

/// Returns the commands that make `gaps`, and that repeat the discarded rotations. Each discarded
/// series is opened while its key is the current one.
#[must_use]
pub fn commands(kept_keys: &[KeyCheck], discarded: &Discarded, gaps: &[SeriesGap]) -> Vec<Command> {
    let keys = discarded.keys_after(kept_keys);
    // Start at the kept ledger's current key. If that ledger has no key, start at the key of the
    // first discarded series.
    let keys = &keys[kept_keys.len().saturating_sub(1)..];
    let rotations =
        keys.windows(2).map(|pair| Action::RotateSerialKey { from: pair[0], to: pair[1] });
    let mut actions: Vec<_> = rotations.chain(gaps.iter().map(|gap| gap.action.clone())).collect();
    let position = |key| keys.iter().position(|known| *known == key).unwrap_or_default();
    // The sort is stable, so a rotation stays ahead of the series of its key.
    actions.sort_by_key(|action| match action {
        Action::RotateSerialKey { to, .. } => position(*to),
        Action::OpenSeries(terms) => position(terms.key_check()),
        _ => 0,
    });
    actions.into_iter().map(Command::new).collect()
}

/// Returns the commands that stop the series of `gaps` again, if the discarded records left them
/// paused or closed. A restore resumes no series: that is left to an operator.
#[must_use]
pub fn stops(kept: &[Series], discarded: &Discarded, gaps: &[SeriesGap]) -> Vec<Command> {
    let stop = |gap: &SeriesGap| {
        let state = *discarded.states.get(&gap.series)?;
        let kept = kept.iter().find(|series| series.code == gap.series);
        let is_closed = kept.is_some_and(|series| series.state() == SeriesState::Closed);
        if is_closed || state == SeriesState::OnSale {
            return None;
        }

        let version = kept.map_or(0, Series::state_version) + 1;
        Some(Action::SetSeriesState(StateChange { series: gap.series, state, version }).into())
    };
    gaps.iter().filter_map(stop).collect()
}

/// Returns whether a lost history may have issued a code that is genuine but belongs to no order.
/// `series` is the code's series, if the ledger has it.
#[must_use]
pub fn is_in_gap(totals: &Totals, series: Option<&Series>, number: StampNumber) -> bool {
    let number = number.get();
    let is_known = series
        .is_some_and(|series| (series.first_number.get()..series.end_number()).contains(&number));
    let is_skipped = series.is_some_and(|series| series.is_skipped(number));
    is_skipped || (totals.is_restored() && !is_known)
}
