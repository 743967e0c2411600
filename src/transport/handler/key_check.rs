//! Check that this node has the ledger's serial key.
//!
//! Before a code of a series is generated, the series' key check is compared with this node's key,
//! because a wrong code is worse than none. Key checks are cached: one never changes once its
//! series is opened, and all series of a ledger share one key (`OTHER_SERIAL_KEY`).

use std::time::Instant;

use super::Handler;
use crate::consensus::Consistency;
use crate::domain::{KeyCheck, LedgerView, Series, SeriesCode};
use crate::limits;
use crate::transport::errors::{Failure, Reason};
use crate::transport::ledger_node::{ClusterNode, LedgerNode};

impl<N: LedgerNode> Handler<N> {
    /// Returns the cached key check of this series, or else of the first cached series, since all
    /// share one key. Returns `None` if the cache is empty.
    fn cached_key_check(&self, series: Option<SeriesCode>) -> Option<(SeriesCode, KeyCheck)> {
        let known = self.inner.key_checks.read();
        let met = series.and_then(|series| known.get_key_value(&series)).or_else(|| known.first_key_value());
        met.map(|(series, key_check)| (*series, *key_check))
    }

    /// Caches a series' key check, which never changes, and compares it with this node's.
    ///
    /// # Errors
    /// `SERIAL_KEY_MISMATCH`.
    pub(in crate::transport) fn cache_key_check(&self, series: &Series) -> Result<(), Failure> {
        self.inner.key_checks.write().insert(series.code, series.key_check);
        self.compare_key(series.code, series.key_check)
    }

    /// Returns the cached series that were opened with a different key from this node's.
    #[must_use]
    pub fn series_of_other_keys(&self) -> Vec<SeriesCode> {
        let key_checks = self.inner.key_checks.read();
        let mut others: Vec<_> =
            key_checks.iter().filter(|(_, key)| **key != self.inner.key_check).map(|(code, _)| *code).collect();
        others.sort_unstable();
        others
    }

    /// # Errors
    /// `SERIAL_KEY_MISMATCH` if this node would generate different codes for the series than the
    /// node that opened it.
    pub(in crate::transport) async fn check_key(&self, series: SeriesCode, deadline: Instant) -> Result<(), Failure> {
        match self.cached_key_check(Some(series)) {
            Some((series, key_check)) => self.compare_key(series, key_check),
            None => self.look_up_and_check_key(series, deadline).await,
        }
    }

    fn compare_key(&self, series: SeriesCode, key_check: KeyCheck) -> Result<(), Failure> {
        if key_check == self.inner.key_check {
            return Ok(());
        }
        let message = format!("series {series} was opened with another key, not this node's");
        Err(Failure::new(Reason::SerialKeyMismatch, message).about("series", series.to_string()))
    }

    /// Uses a linearizable read, because a forwarded command is answered before this node has
    /// applied it, and the series may be just as recent.
    async fn look_up_and_check_key(&self, series: SeriesCode, deadline: Instant) -> Result<(), Failure> {
        let within = deadline.saturating_duration_since(Instant::now());
        let looked_up = self.read(Consistency::Linearizable, within, move |view| view.series(series)).await;
        // The command was executed, so any failure here is an unknown outcome for the client.
        let (_, found) = looked_up.map_err(|failure| Failure::new(Reason::OutcomeUnknown, failure.message))?;
        let found =
            found.ok_or_else(|| Failure::new(Reason::OutcomeUnknown, format!("series {series} is not known on this node")))?;
        self.cache_key_check(&found)
    }

    /// Checks that this node has the ledger's key, before it judges a code or derives an id from
    /// the key alone. `series` is the series in question, if there is one.
    ///
    /// The ledger is read only while the cache is empty, and `meet_all_series` fills the cache from
    /// the local replica. So made-up codes cause no work: neither a quorum round nor a read.
    ///
    /// # Errors
    /// `SERIAL_KEY_MISMATCH`, or the error of the read.
    pub(in crate::transport) async fn check_own_key(
        &self,
        series: Option<SeriesCode>,
        deadline: Instant,
    ) -> Result<(), Failure> {
        if let Some((series, key_check)) = self.cached_key_check(series) {
            return self.compare_key(series, key_check);
        }
        let within = deadline.saturating_duration_since(Instant::now());
        let (_, first) = self.read(Consistency::Linearizable, within, |view| view.first_series()).await?;
        // Without a series, no code has ever been issued.
        first.map_or(Ok(()), |first| self.cache_key_check(&first))
    }
}

impl Handler<ClusterNode> {
    /// Caches the key check of every series in this replica, so that a key mismatch is known before
    /// the first code is requested.
    ///
    /// # Errors
    /// The ledger could not be read.
    pub async fn meet_all_series(&self) -> Result<(), Failure> {
        let (_, all) = self.read(Consistency::Stale, limits::SERIAL_KEY_INTERVAL, |view| view.all_series()).await?;
        for series in all {
            // A mismatch stays in the cache, and `series_of_other_keys` reports it.
            let _ = self.cache_key_check(&series);
        }
        Ok(())
    }
}
