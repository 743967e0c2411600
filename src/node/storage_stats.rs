//! Cache of storage statistics that are too expensive, or too likely to block, to read on every
//! scrape: RocksDB's statistics, free disk space, the consistency of the ledger's totals, and the
//! survey of the refunds due.
//!
//! A blocking thread reads them periodically, and `/metrics` shows the last sample with its age. A
//! hung disk therefore makes the sample stale instead of making the scrape slow.

use std::sync::Arc;

use arc_swap::ArcSwap;
use stampede_base::clock;
use stampede_base::metrics::Counter;
use stampede_domain::invariants::Contradiction;
pub(crate) use stampede_refunds::survey::RefundSurvey;
use stampede_storage::{DiskStats, StorageError, StoreStats};
use strum::{EnumCount, IntoEnumIterator};

/// One sample of the storage statistics.
#[derive(Debug, Clone, Default)]
pub struct StorageSample {
    pub disk: DiskStats,
    pub log: StoreStats,
    pub ledger: StoreStats,
    pub contradictions: Vec<Contradiction>,
    /// Time of the sample in Unix milliseconds; 0 before the first sample.
    pub at_ms: u64,
    /// The time since which every sample has shown paid orders without stamps, in Unix
    /// milliseconds.
    pub paid_not_issued_since_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub struct StorageStatsCache {
    last: ArcSwap<StorageSample>,
    violations: [Counter; Contradiction::COUNT],
    pub refunds: ArcSwap<RefundSurvey>,
}

impl StorageStatsCache {
    #[must_use]
    pub fn last(&self) -> Arc<StorageSample> {
        self.last.load_full()
    }

    /// Returns, for each kind of contradiction, the number of samples that showed it.
    pub fn violations(&self) -> impl Iterator<Item = (Contradiction, u64)> + '_ {
        Contradiction::iter().zip(self.violations.iter().map(Counter::get))
    }

    /// Stores a new sample. On an error, the last sample stays and grows stale.
    pub fn take(&self, asked: Result<StorageSample, StorageError>) {
        let before = self.last.load();
        let at_ms = clock::unix_ms();
        let answer = match asked {
            Ok(answer) => {
                let has_paid_not_issued =
                    answer.contradictions.contains(&Contradiction::IssuedWithoutPayment);
                let since =
                    has_paid_not_issued.then(|| before.paid_not_issued_since_ms.unwrap_or(at_ms));
                StorageSample { at_ms, paid_not_issued_since_ms: since, ..answer }
            }
            Err(error) => {
                tracing::warn!(event = "figures_missing", %error, "failed to read storage statistics");
                return;
            }
        };
        for found in &answer.contradictions {
            self.violations[*found as usize].add(1);
            if !before.contradictions.contains(found) {
                tracing::error!(
                    event = "invariant_violated",
                    invariant = found.name(),
                    "the ledger's totals are inconsistent: run `stampede check invariants`"
                );
            }
        }
        drop(before);
        self.last.store(Arc::new(answer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(cache: &StorageStatsCache) -> Vec<(Contradiction, u64)> {
        cache.violations().filter(|(_, count)| *count > 0).collect()
    }

    #[test]
    fn contradiction_is_counted_by_kind_in_every_sample() {
        let cache = StorageStatsCache::default();
        cache.take(Ok(StorageSample::default()));
        assert_eq!(counted(&cache), []);
        for found in Contradiction::iter() {
            cache.take(Ok(StorageSample {
                contradictions: vec![found],
                ..StorageSample::default()
            }));
        }
        cache.take(Ok(StorageSample {
            contradictions: vec![Contradiction::Stock],
            ..StorageSample::default()
        }));
        assert_eq!(cache.last().paid_not_issued_since_ms, None);
        let expected = [
            (Contradiction::Money, 1),
            (Contradiction::IssuedWithoutPayment, 1),
            (Contradiction::Stock, 2),
        ];
        assert_eq!(counted(&cache), expected);
    }

    #[test]
    fn paid_not_issued_age_starts_at_first_sample() {
        let cache = StorageStatsCache::default();
        let sample = || StorageSample {
            contradictions: vec![Contradiction::IssuedWithoutPayment],
            ..StorageSample::default()
        };
        cache.take(Ok(sample()));
        let first = cache.last().paid_not_issued_since_ms;
        assert_eq!(first, Some(cache.last().at_ms));
        cache.take(Ok(sample()));
        assert_eq!(cache.last().paid_not_issued_since_ms, first);
        cache.take(Ok(StorageSample::default()));
        assert_eq!(cache.last().paid_not_issued_since_ms, None);
    }

    #[test]
    fn read_error_keeps_last_sample_and_its_time() {
        let cache = StorageStatsCache::default();
        assert_eq!(cache.last().at_ms, 0);
        let disk = DiskStats { size_bytes: 10, free_bytes: 4 };
        cache.take(Ok(StorageSample { disk, ..StorageSample::default() }));
        let before = cache.last();
        cache.take(Err(StorageError::Io { operation: "ask", cause: "gone".to_owned() }));
        assert_eq!((cache.last().disk, cache.last().at_ms), (disk, before.at_ms));
        assert!(before.at_ms > 0);
    }
}
