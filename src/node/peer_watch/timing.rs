//! Comparison of measured round trips and sync times with the node's Raft timing.
//!
//! A heartbeat should be answered within `raft.heartbeat`, or the next one is late. A vote, which
//! includes a disk sync, should be answered within `raft.election_timeout_min`. If the median delay
//! exceeds half of either setting, slower calls are likely to miss these limits.
//!
//! The fitness measure cannot supply these delays. It follows the last few calls and syncs, to
//! notice a fault at once, whereas advice on settings needs the median of a longer time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use stampede_base::metrics::Histogram;
use stampede_config::{Profile, Timing};
use strum::IntoEnumIterator;

use crate::limits::{TIMING_SAMPLES_MIN, TIMING_WINDOW};

/// Recent samples of one duration.
#[derive(Debug, Default)]
pub(super) struct Window(VecDeque<(Instant, Duration)>);

impl Window {
    /// Adds `sample`, if there is one, and forgets old samples.
    pub(super) fn advance(&mut self, now: Instant, sample: Option<Duration>) {
        self.0.extend(sample.map(|sample| (now, sample)));
        self.0.retain(|(at, _)| now.duration_since(*at) < TIMING_WINDOW);
    }

    /// Returns the median, so that one slow sample, as from a new connection, has no effect.
    pub(super) fn median(&self) -> Option<Duration> {
        let mut samples: Vec<Duration> = self.0.iter().map(|(_, sample)| *sample).collect();
        samples.sort_unstable();
        (samples.len() >= TIMING_SAMPLES_MIN).then(|| samples[(samples.len() - 1) / 2])
    }
}

/// Reader of the log's sync times.
#[derive(Debug, Default)]
pub(super) struct SyncTimes {
    count: u64,
    sum_us: u64,
}

impl SyncTimes {
    /// Returns the mean of the syncs since the last call, if there were any.
    pub(super) fn mean_since_last(&mut self, sync_us: &Histogram) -> Option<Duration> {
        let now =
            Self { count: sync_us.buckets().map(|(_, count)| count).sum(), sum_us: sync_us.sum() };
        let mean = now.sum_us.saturating_sub(self.sum_us).checked_div(now.count - self.count);
        *self = now;
        mean.map(Duration::from_micros)
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Delays {
    /// The farthest peer.
    pub(super) peer: u64,
    pub(super) round_trip: Duration,
    /// The time to sync this node's log, or zero if there was no recent sync.
    pub(super) sync: Duration,
}

impl Delays {
    /// Returns the shortest `raft.heartbeat` and `raft.election_timeout_min` that are long enough
    /// for these delays.
    fn needs(&self) -> (Duration, Duration) {
        (2 * self.round_trip, 2 * (self.round_trip + self.sync))
    }

    /// Returns the ratio of the timing that these delays need to `timing`. Above 1, `timing` is too
    /// short.
    pub(super) fn usage(&self, timing: &Timing) -> f64 {
        let (heartbeat, election) = self.needs();
        heartbeat
            .div_duration_f64(timing.heartbeat)
            .max(election.div_duration_f64(timing.election_timeout_min))
    }

    /// Returns the problem's description and the next step, if `timing` is too short for these
    /// delays.
    pub(super) fn misfit(&self, node_id: u64, timing: &Timing) -> Option<(String, String)> {
        if self.usage(timing) <= 1.0 {
            return None;
        }
        let ms = |duration: Duration| format!("{}ms", duration.as_micros().div_ceil(1_000));
        let (heartbeat, election) = self.needs();
        let trip = format!(
            "the round trip from node {node_id} to node {} takes {}",
            self.peer,
            ms(self.round_trip)
        );
        let description = if heartbeat > timing.heartbeat {
            format!("{trip}, more than half of raft.heartbeat ({})", ms(timing.heartbeat))
        } else {
            let limit = ms(timing.election_timeout_min);
            format!(
                "{trip} and a disk sync {}, together more than half of raft.election_timeout_min \
                 ({limit})",
                ms(self.sync)
            )
        };
        let next = match Profile::iter().find(|profile| self.usage(&profile.timing()) <= 1.0) {
            Some(profile) => format!(
                "set raft.profile = \"{}\" on all nodes, remove shorter timing keys from \
                 [raft], and restart the nodes",
                profile.name()
            ),
            None => format!(
                "no raft.profile allows for this: repair the network or the disk, or on all \
                 nodes raise raft.heartbeat above {} and the election timeouts above {}",
                ms(heartbeat),
                ms(election.max(2 * heartbeat))
            ),
        };
        Some((description, next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn misfit_names_the_exceeded_setting_and_the_shortest_profile_that_fits() {
        let misfit = |profile: Profile, trip: u32, sync: u32| {
            Delays { peer: 2, round_trip: trip * MS, sync: sync * MS }.misfit(1, &profile.timing())
        };
        for (profile, trip, sync) in
            [(Profile::Local, 15, 34), (Profile::Zone, 50, 199), (Profile::Region, 200, 399)]
        {
            assert_eq!(misfit(profile, trip, sync), None, "{profile:?}");
        }
        for (trip, sync, setting, advice) in [
            (25, 0, "raft.heartbeat (30ms)", "raft.profile = \"zone\""),
            (1, 75, "raft.election_timeout_min (100ms)", "raft.profile = \"zone\""),
            (100, 1, "raft.heartbeat (30ms)", "raft.profile = \"region\""),
            (
                300,
                0,
                "raft.heartbeat (30ms)",
                "raft.heartbeat above 600ms and the election timeouts above 1200ms",
            ),
        ] {
            let (description, next) = misfit(Profile::Local, trip, sync).unwrap();
            assert!(
                description.contains(setting) && next.contains(advice),
                "{description}; {next}"
            );
        }
    }

    #[test]
    fn window_ignores_an_outlier_and_forgets_old_samples() {
        let mut window = Window::default();
        let start = Instant::now();
        let medians = [900, 2, 1].map(|sample| {
            window.advance(start, Some(sample * MS));
            window.median()
        });
        assert_eq!(medians, [None, None, Some(2 * MS)]);
        window.advance(start + TIMING_WINDOW, None);
        assert_eq!(window.median(), None);
    }

    #[test]
    fn sync_time_is_the_mean_of_the_new_syncs() {
        let mut times = SyncTimes::default();
        let histogram = Histogram::default();
        histogram.record_us(MS);
        assert_eq!(
            [times.mean_since_last(&histogram), times.mean_since_last(&histogram)],
            [Some(MS), None]
        );
        histogram.record_us(70 * MS);
        histogram.record_us(90 * MS);
        assert_eq!(times.mean_since_last(&histogram), Some(80 * MS));
    }
}
