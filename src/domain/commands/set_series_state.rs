//! `SetSeriesState`: pauses, resumes or closes a series. Its orders and stamps do not change.
//!
//! Each change has the next version, so a delayed copy of a pause cannot undo a later resumption,
//! or the reverse. Closing needs no version, because nothing can follow it.

use super::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::series::{Series, SeriesState, StateChange, StateSetting};

pub(super) fn decide<V: LedgerView>(
    view: &V,
    step: Step,
    change: StateChange,
) -> Result<Decision, V::Error> {
    let Some(series) = view.get::<Series>(&change.series)? else {
        return Ok(Decision::refused(step.place, Refusal::SeriesUnknown));
    };
    let has_version = |version| change.state == SeriesState::Closed || change.version == version;

    if let Some(setting) = series.setting
        && setting.state == change.state
        && has_version(setting.version)
    {
        return Ok(Decision::replayed(setting.place, Outcome::SeriesStateSet));
    }
    if series.state() == SeriesState::Closed {
        return Ok(Decision::refused(step.place, Refusal::SeriesClosed));
    }
    let version = series.state_version().saturating_add(1);
    if !has_version(version) {
        return Ok(Decision::refused(step.place, Refusal::SeriesStale));
    }

    let setting = StateSetting { state: change.state, version, place: step.place };
    let series = Series { setting: Some(setting), ..series };
    Ok(Decision::done(step.place, Outcome::SeriesStateSet, vec![Change::Series(series)]))
}
