//! Schedule of the refunds that the leader examines at one gateway, and the pace at which it does.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use stampede_domain::PaymentName;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_input::gateway::Source;
use tokio::time::Instant;

use crate::limits;
use crate::progress::Progress;
use crate::records::Records;

/// The parts of a refund's records that the schedule watches. If one changes, for example after a
/// clerk's retry, the refund is examined at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RefundFingerprint {
    attempts: u32,
    is_open: bool,
    is_disputed: bool,
    obstacle: Option<Obstacle>,
}

impl RefundFingerprint {
    pub(super) fn from_records(records: &Records) -> Self {
        let payout = &records.refund.payout;
        let is_disputed = records.payment.is_disputed();
        Self {
            attempts: payout.attempts(),
            is_open: records.open_attempt().is_some(),
            is_disputed,
            obstacle: payout.obstacle,
        }
    }
}

#[derive(Debug, Default)]
struct Entry {
    /// The refund's key in the queue, or `None` while the refund is being examined.
    queued: Option<(Instant, u64)>,
    /// The first fingerprint that was read after the refund's last examination.
    fingerprint: Option<RefundFingerprint>,
    progress: Progress,
}

#[derive(Debug)]
pub(super) struct Schedule {
    capacity: usize,
    entries: HashMap<PaymentName, Entry>,
    /// Sorted by the time of the next examination, and then in order of arrival.
    queue: BTreeSet<((Instant, u64), PaymentName)>,
    arrivals: u64,
}

impl Schedule {
    pub(super) fn new(capacity: usize) -> Self {
        Self { capacity, entries: HashMap::new(), queue: BTreeSet::new(), arrivals: 0 }
    }

    /// Schedules a refund that needs the leader.
    ///
    /// A full schedule drops the refund whose examination is furthest away, and a later pass finds
    /// that refund again. Returns false if the schedule is full and no examination lies in the
    /// future.
    pub(super) fn offer(
        &mut self,
        name: &PaymentName,
        fingerprint: RefundFingerprint,
        now: Instant,
    ) -> bool {
        if let Some(entry) = self.entries.get_mut(name) {
            let waiting = entry.queued.filter(|(at, _)| *at > now);
            let Some(key) = waiting else { return true };
            let first_seen = *entry.fingerprint.get_or_insert(fingerprint);
            if first_seen != fingerprint {
                let progress = entry.progress;
                self.queue.remove(&(key, name.clone()));
                self.put(name.clone(), progress, now);
            }
            return true;
        }
        if self.entries.len() >= self.capacity {
            let Some(latest) = self.queue.last().filter(|((at, _), _)| *at > now).cloned() else {
                return false;
            };
            self.queue.remove(&latest);
            let (_, dropped) = latest;
            self.entries.remove(&dropped);
        }
        self.put(name.clone(), Progress::default(), now);
        true
    }

    /// Takes the next refund that is ready to be examined. The caller must then pass it to
    /// [`Self::put`] or [`Self::forget`].
    pub(super) fn next(&mut self, now: Instant) -> Option<(PaymentName, Progress)> {
        self.queue.first().filter(|((at, _), _)| *at <= now)?;
        let (_, name) = self.queue.pop_first()?;
        let entry = self.entries.get_mut(&name)?;
        entry.queued = None;
        Some((name, entry.progress))
    }

    pub(super) fn put(&mut self, name: PaymentName, progress: Progress, at: Instant) {
        self.arrivals += 1;
        self.entries.insert(
            name.clone(),
            Entry { queued: Some((at, self.arrivals)), fingerprint: None, progress },
        );
        self.queue.insert(((at, self.arrivals), name));
    }

    /// Makes every waiting refund ready to be examined now.
    pub(super) fn hasten(&mut self, now: Instant) {
        while let Some(latest) = self.queue.last().filter(|((at, _), _)| *at > now).cloned() {
            self.queue.remove(&latest);
            let (_, name) = latest;
            let progress = self.entries.get(&name).map(|entry| entry.progress).unwrap_or_default();
            self.put(name, progress, now);
        }
    }

    pub(super) fn forget(&mut self, name: &PaymentName) {
        self.entries.remove(name);
    }
}

/// Token bucket for the examinations at one gateway, which pauses while the gateway keeps failing.
#[derive(Debug)]
pub(super) struct Pace {
    interval: Duration,
    pause: Duration,
    /// When the next examination may begin.
    next: Instant,
    failures: u32,
}

impl Pace {
    pub(super) fn new(
        source: Source,
        per_second: u64,
        retry_interval: Duration,
        now: Instant,
    ) -> Self {
        let mut interval = Duration::from_nanos(1_000_000_000 / per_second);
        if source == Source::Xendit {
            interval *= limits::XENDIT_PACE_DIVISOR;
        }
        let pause = retry_interval.min(limits::GATEWAY_PAUSE_MAX);
        Self { interval, pause, next: now, failures: 0 }
    }

    const fn is_paused(&self) -> bool {
        self.failures >= limits::GATEWAY_FAILURES_BEFORE_PAUSE
    }

    pub(super) fn allows(&self, now: Instant) -> bool {
        self.next <= now
    }

    /// Takes the token for one examination. Unused tokens accumulate for at most one scan interval,
    /// which limits bursts.
    pub(super) fn spend(&mut self, now: Instant) {
        let earliest = now.checked_sub(limits::REFUND_SCAN_INTERVAL).unwrap_or(now);
        self.next = if self.is_paused() {
            now + self.pause
        } else {
            self.next.max(earliest) + self.interval
        };
    }

    /// Returns the token of an examination that did not call the gateway.
    pub(super) fn give_back(&mut self) {
        self.next = self.next.checked_sub(self.interval).unwrap_or(self.next);
    }

    /// Lets another refund test a paused gateway, because the last examination did not show whether
    /// the gateway works.
    pub(super) fn discount(&mut self, now: Instant) {
        self.next = self.next.min(now + self.interval);
    }

    /// Notes how an examination went. Returns true if that begins a pause.
    pub(super) fn note(&mut self, has_failed: bool, now: Instant) -> bool {
        let was_paused = self.is_paused();
        self.failures = if has_failed { self.failures.saturating_add(1) } else { 0 };
        if was_paused != self.is_paused() {
            self.next = if has_failed { now + self.pause } else { now };
        }
        has_failed && !was_paused && self.is_paused()
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::{Gateway, PaymentId};

    use super::*;

    const FINGERPRINT: RefundFingerprint =
        RefundFingerprint { attempts: 0, is_open: false, is_disputed: false, obstacle: None };
    const MINUTE: Duration = Duration::from_secs(60);

    fn name(id: &str) -> PaymentName {
        PaymentName {
            gateway: Gateway::new("xendit").unwrap(),
            payment_id: PaymentId::new(id).unwrap(),
        }
    }

    fn next(schedule: &mut Schedule, now: Instant) -> Option<String> {
        schedule.next(now).map(|(name, _)| name.payment_id.to_string())
    }

    #[test]
    fn refund_is_examined_once_at_a_time_and_waits_unless_it_changes() {
        let mut schedule = Schedule::new(10);
        let now = Instant::now();
        for id in ["b", "a", "b"] {
            assert!(schedule.offer(&name(id), FINGERPRINT, now));
        }
        assert_eq!([(); 2].map(|()| next(&mut schedule, now).unwrap()), ["b", "a"]);
        schedule.offer(&name("a"), RefundFingerprint { attempts: 1, ..FINGERPRINT }, now);
        assert_eq!(next(&mut schedule, now), None);

        schedule.put(name("a"), Progress::default(), now + MINUTE);
        for _ in 0..2 {
            schedule.offer(
                &name("a"),
                RefundFingerprint { obstacle: Some(Obstacle::LowBalance), ..FINGERPRINT },
                now,
            );
            assert_eq!(next(&mut schedule, now), None);
        }
        schedule.offer(&name("a"), FINGERPRINT, now);
        assert_eq!(
            (next(&mut schedule, now).unwrap().as_str(), next(&mut schedule, now + MINUTE)),
            ("a", None)
        );
    }

    #[test]
    fn waiting_refunds_do_not_keep_a_new_one_out() {
        let mut schedule = Schedule::new(2);
        let now = Instant::now();
        assert_eq!(
            ["a", "b", "c"].map(|id| schedule.offer(&name(id), FINGERPRINT, now)),
            [true, true, false]
        );
        let (first, progress) = schedule.next(now).unwrap();
        schedule.put(first, progress, now + MINUTE);
        assert!(schedule.offer(&name("c"), FINGERPRINT, now));
        assert_eq!(
            [(); 3].map(|()| next(&mut schedule, now + MINUTE)),
            [Some("b".into()), Some("c".into()), None]
        );
    }

    #[test]
    fn default_pace_leaves_the_portal_half_of_xendits_600_requests_a_minute() {
        let start = Instant::now();
        let mut pace = Pace::new(Source::Xendit, limits::REFUNDS_PER_SECOND_DEFAULT, MINUTE, start);
        let mut examinations = 0;
        for now in (0..60_000).map(|ms| start + Duration::from_millis(ms)) {
            if pace.allows(now) {
                pace.spend(now);
                examinations += 1;
            }
        }
        assert_eq!(examinations, 300);
    }

    #[test]
    fn pace_bounds_bursts_and_tests_a_failing_gateway_with_one_refund() {
        let burst = |pace: &mut Pace, now| {
            std::iter::from_fn(|| pace.allows(now).then(|| pace.spend(now))).count()
        };
        let mut pace = Pace::new(Source::Midtrans, 100, MINUTE, Instant::now());
        let now = Instant::now() + MINUTE;
        assert_eq!(burst(&mut pace, now), 21);
        let pauses =
            (0..2 * limits::GATEWAY_FAILURES_BEFORE_PAUSE).filter(|_| pace.note(true, now)).count();
        assert_eq!((pauses, burst(&mut pace, now + Duration::from_secs(1))), (1, 0));
        assert_eq!(burst(&mut pace, now + MINUTE), 1);
        pace.discount(now + MINUTE);
        assert_eq!(burst(&mut pace, now + MINUTE + Duration::from_secs(1)), 1);
        pace.note(false, now + MINUTE + Duration::from_secs(1));
        assert_eq!(burst(&mut pace, now + MINUTE + Duration::from_secs(2)), 21);
    }
}
