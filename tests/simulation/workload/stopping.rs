//! The part of the workload that pauses, resumes and closes the scarce series.

use rand::RngExt;
use stampede_domain::series::StateChange;
use stampede_domain::{Action, Command, SeriesState};

use super::Workload;
use crate::world::{RngStream, sleep};

/// Length of a pause, in microseconds.
const PAUSE: (u64, u64) = (1_000, 300_000);

impl Workload {
    /// Pauses and resumes the series, and then sends the pause again. Operators draw their
    /// versions, so they race, and some are stale. Sometimes the series is then closed.
    pub(super) async fn stop_series(self) {
        let round: u64 = self.world.draw(RngStream::Workload, |rng| rng.random_range(0..3));
        let series = self.series[1].code();
        let set = |state, version| {
            Command::new(Action::SetSeriesState(StateChange { series, state, version }))
        };
        let pause = set(SeriesState::Paused, 2 * round + 1);

        self.call_with_retries(pause.clone()).await;
        sleep(self.world.micros(RngStream::Workload, PAUSE)).await;
        self.call_with_retries(set(SeriesState::OnSale, 2 * round + 2)).await;
        self.call_with_retries(pause).await;

        if self.one_in(10) {
            self.call_with_retries(set(SeriesState::Closed, 0)).await;
        }
    }
}
