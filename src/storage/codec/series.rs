//! Encoding of series, their terms and their states.

use stampede_domain::series::{SeriesRecovery, SeriesTerms, StateChange, StateSetting};
use stampede_domain::{SerialGap, Series, SeriesState};

use super::{Stored, corrupt};
use crate::{StorageError, proto};

encoding!(Series as proto::SeriesRecord, "series record");

stored! {
    Series as proto::SeriesRecord {
        origin,
        code: series_code,
        first_number,
        capacity,
        face_value: face_value_idr,
        payment_window_ms,
        key_check,
        issued,
        reserved,
        voided,
        opened,
        gaps,
        recovery: SeriesRecovery { ceiling, replacements, restored },
        setting,
    }
    check check_series
}

fn check_series(series: &Series, what: &str) -> Result<(), StorageError> {
    let Series { issued, voided, reserved, capacity, ref gaps, .. } = *series;
    let SeriesRecovery { replacements, restored, .. } = series.recovery;

    let terms = SeriesTerms::new(
        series.code,
        series.first_number,
        capacity,
        series.face_value.as_idr(),
        series.payment_window_ms,
        series.key_check,
    );
    terms.map_err(|term| corrupt(what, term))?;

    // `Series::free` subtracts the used stamps from the capacity, so reject a record that would
    // make the subtraction underflow. Do not count the serials that receipts put back. They lie
    // inside the gaps, so they use none of the remaining capacity.
    let taken = (u128::from(issued) + u128::from(voided))
        .checked_sub(restored.into())
        .map(|it| it + u128::from(replacements));
    let Some(taken) = taken.filter(|taken| taken + u128::from(reserved) <= capacity.into()) else {
        let cause = format_args!(
            "{issued} issued, {voided} voided and {reserved} reserved of {capacity} stamps"
        );
        return Err(corrupt(what, cause));
    };

    let skipped: u128 = gaps.iter().map(|gap| u128::from(gap.end - gap.first)).sum();
    let skipped_min = u128::from(restored);
    let skipped_max = u128::from(capacity) - taken;
    let gaps_fit = (skipped_min..=skipped_max).contains(&skipped);
    if !gaps_fit || !gaps.is_sorted_by(|lower, higher| lower.end <= higher.first) {
        return Err(corrupt(what, "its gaps overlap, or exceed its capacity"));
    }
    Ok(())
}

stored! {
    SerialGap as proto::SerialGap { first: first_number, end: end_number }
    check check_gap
}

fn check_gap(SerialGap { first, end }: &SerialGap, what: &str) -> Result<(), StorageError> {
    if first > end {
        return Err(corrupt(what, format_args!("has a gap from {first} to {end}")));
    }
    Ok(())
}

impl Stored<proto::OpenSeries> for SeriesTerms {
    fn store(&self) -> proto::OpenSeries {
        proto::OpenSeries {
            series_code: self.code().store(),
            first_number: self.first_number().store(),
            capacity: self.capacity(),
            face_value_idr: self.face_value().store(),
            payment_window_ms: self.payment_window_ms(),
            key_check: self.key_check().store(),
            floor: self.floor(),
            origin: self.origin().store(),
        }
    }

    fn load(stored: &proto::OpenSeries, what: &str, _: &str) -> Result<Self, StorageError> {
        let origin = load!(what, stored.origin)?;
        let terms = Self::new(
            load!(what, stored.series_code)?,
            load!(what, stored.first_number)?,
            stored.capacity,
            stored.face_value_idr,
            stored.payment_window_ms,
            load!(what, stored.key_check)?,
        );
        terms
            .and_then(|terms| terms.with_origin(origin).with_floor(stored.floor))
            .map_err(|term| corrupt(what, term))
    }
}

stored! {
    StateChange as proto::SetSeriesState { series: series_code, state, version }
}

stored! {
    StateSetting as proto::SeriesStateSetting { state, version, place named "setting.place" }
}

stored_as_number! {
    SeriesState as proto::SeriesState { OnSale, Paused, Closed }
}
