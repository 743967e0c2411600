//! Upper bound of cluster time, which a jump of all clocks cannot raise. Pure logic, without I/O.
//!
//! The nodes usually share a time source, so their clocks go wrong together, and ledger time can
//! never be taken back. Each node therefore carries the last time that it trusted forward with its
//! monotonic clock. The leader follows the voters' clocks only while they stay close to that time,
//! and the followers take it over from the leader. A restart loses the monotonic clock, so the node
//! stores the time, and accepts any ordinary outage since then.

use std::time::Duration;

use crate::limits::{CLOCK_BOOT_GRACE, CLOCK_GAP_MAX_MS, CLOCK_STEP_MAX_MS};

/// Times are Unix milliseconds, and `uptime` is the monotonic clock.
#[derive(Debug)]
pub(super) struct TrustedTime {
    anchor_ms: u64,
    anchored_at: Duration,
    /// False from the start until the length of the outage is known.
    is_settled: bool,
    /// No run has stored a time, so the anchor is only this node's clock.
    is_guess: bool,
    /// Until then, a jump still counts as part of the outage.
    boots_until: Duration,
}

impl TrustedTime {
    /// `stored_ms` is the trusted time of the last run, or 0 if there is none.
    pub(super) const fn at_start(stored_ms: u64, clock_ms: u64) -> Self {
        let anchor_ms = if stored_ms == 0 { clock_ms } else { stored_ms };
        Self {
            anchor_ms,
            anchored_at: Duration::ZERO,
            is_settled: false,
            is_guess: stored_ms == 0,
            boots_until: Duration::ZERO,
        }
    }

    pub(super) const fn after_reboot(self) -> Self {
        Self { boots_until: CLOCK_BOOT_GRACE, ..self }
    }

    fn at(&self, uptime: Duration) -> u64 {
        let since = uptime.saturating_sub(self.anchored_at);
        self.anchor_ms.saturating_add(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
    }

    pub(super) fn settled(&self, uptime: Duration) -> Option<u64> {
        self.is_settled.then(|| self.at(uptime))
    }

    /// Whether this node has started after a gap that only an operator can confirm.
    pub(super) fn awaits_confirmation(&self, clock_ms: u64, uptime: Duration) -> bool {
        !self.is_settled && clock_ms > self.at(uptime).saturating_add(CLOCK_GAP_MAX_MS)
    }

    /// Takes over the time that a peer or an operator trusts.
    pub(super) const fn set(&mut self, time_ms: u64, uptime: Duration) {
        self.anchor(time_ms, uptime);
        self.boots_until = Duration::ZERO;
    }

    const fn anchor(&mut self, time_ms: u64, uptime: Duration) {
        self.anchor_ms = time_ms;
        self.anchored_at = uptime;
        self.is_settled = true;
    }

    /// On the leader: returns `quorum_ms`, the time that a quorum of `clocks` has reached, unless
    /// it is too far ahead. The result is then the trusted time.
    pub(super) fn follow(&mut self, quorum_ms: u64, clocks: &[u64], uptime: Duration) -> u64 {
        if !self.is_settled {
            self.settle(quorum_ms, clocks, uptime);
        }

        let trusted_ms = self.at(uptime);
        let step_max_ms =
            if uptime < self.boots_until { CLOCK_GAP_MAX_MS } else { CLOCK_STEP_MAX_MS };
        if !self.is_settled || quorum_ms > trusted_ms.saturating_add(step_max_ms) {
            return trusted_ms;
        }
        // Clocks that are set back do not lower the bound, so they may return.
        if quorum_ms > trusted_ms {
            self.anchor(quorum_ms, uptime);
        }
        quorum_ms
    }

    /// Takes the latest plausible clock as the end of the outage. The quorum's time would not do,
    /// because one slow clock holds it back until all voters have responded.
    fn settle(&mut self, quorum_ms: u64, clocks: &[u64], uptime: Duration) {
        let mut stopped_ms = self.at(uptime);
        if self.is_guess && stopped_ms.abs_diff(quorum_ms) > CLOCK_GAP_MAX_MS {
            stopped_ms = quorum_ms;
        }
        let plausible = stopped_ms.saturating_sub(CLOCK_STEP_MAX_MS)
            ..=stopped_ms.saturating_add(CLOCK_GAP_MAX_MS);

        let latest = clocks.iter().filter(|clock| plausible.contains(clock)).max();
        if latest.is_some() || quorum_ms < stopped_ms {
            self.anchor(latest.map_or(stopped_ms, |latest| stopped_ms.max(*latest)), uptime);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;
    const STOPPED: u64 = 20_000 * DAY;

    /// All clocks show `clock_ms`, `uptime_ms` after the start.
    fn follow(time: &mut TrustedTime, clock_ms: u64, uptime_ms: u64) -> u64 {
        time.follow(clock_ms, &[clock_ms; 3], Duration::from_millis(uptime_ms))
    }

    fn running() -> TrustedTime {
        let mut time = TrustedTime::at_start(STOPPED, STOPPED);
        assert_eq!(follow(&mut time, STOPPED, 0), STOPPED);
        time
    }

    #[test]
    fn leader_follows_a_correction_but_keeps_its_own_pace_after_a_step() {
        let mut time = running();
        assert_eq!(follow(&mut time, STOPPED + 5 * MINUTE, 0), STOPPED + 5 * MINUTE);
        assert_eq!(follow(&mut time, STOPPED + 3 * HOUR, MINUTE), STOPPED + 6 * MINUTE);
        assert_eq!(follow(&mut time, STOPPED + 2 * MINUTE, 2 * MINUTE), STOPPED + 2 * MINUTE);
    }

    #[test]
    fn clocks_that_were_set_back_may_return() {
        let mut time = running();
        assert_eq!(follow(&mut time, STOPPED - DAY, MINUTE), STOPPED - DAY);
        assert_eq!(follow(&mut time, STOPPED + 2 * MINUTE, 2 * MINUTE), STOPPED + 2 * MINUTE);
    }

    #[test]
    fn outage_of_days_needs_no_confirmation() {
        let now = STOPPED + 3 * DAY;
        let mut time = TrustedTime::at_start(STOPPED, now);
        assert!(!time.awaits_confirmation(now, Duration::ZERO));
        assert_eq!(follow(&mut time, now, 0), now);
    }

    #[test]
    fn gap_of_weeks_waits_until_the_clocks_are_corrected() {
        let wrong = STOPPED + 400 * DAY;
        let mut time = TrustedTime::at_start(STOPPED, wrong);
        assert_eq!(follow(&mut time, wrong, 0), STOPPED);
        assert!(time.awaits_confirmation(wrong, Duration::ZERO));
        assert_eq!(time.settled(Duration::ZERO), None, "the wrong date is not stored");

        assert_eq!(follow(&mut time, STOPPED + HOUR, MINUTE), STOPPED + HOUR);
    }

    #[test]
    fn clocks_that_stood_still_may_be_corrected_soon_after_a_reboot() {
        for (uptime_ms, is_followed) in [(MINUTE, true), (10 * MINUTE, false)] {
            let mut time = TrustedTime::at_start(STOPPED, STOPPED).after_reboot();
            follow(&mut time, STOPPED, 0);
            let now = STOPPED + 3 * HOUR;
            assert_eq!(follow(&mut time, now, uptime_ms) == now, is_followed);
        }
    }

    #[test]
    fn wrong_clock_of_the_first_leader_does_not_become_the_trusted_time() {
        let wrong = STOPPED + 400 * DAY;
        let mut time = TrustedTime::at_start(0, wrong);
        time.follow(STOPPED, &[wrong, STOPPED, STOPPED], Duration::ZERO);
        assert_eq!(time.settled(Duration::ZERO), Some(STOPPED));
    }

    #[test]
    fn slow_clock_in_the_first_quorum_does_not_shorten_the_outage() {
        let now = STOPPED + DAY;
        let mut time = TrustedTime::at_start(STOPPED, now);
        assert_eq!(time.follow(STOPPED, &[STOPPED, now], Duration::ZERO), STOPPED);
        assert_eq!(follow(&mut time, now, 0), now);
    }
}
