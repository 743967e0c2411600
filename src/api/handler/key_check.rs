//! Selection of the right serial key for each use. The ledger identifies each key by its key check.
//!
//! A node that lacks the key fails with `SERIAL_KEY_MISMATCH`, because a wrong code, verification
//! result or id is worse than an error. Key checks are safe to cache: a series' key never changes,
//! and the ledger's list of keys only grows.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use stampede_consensus::Consistency;
use stampede_domain::serial_code::{self, SerialKey};
use stampede_domain::serial_keys::{self, KeyRing};
use stampede_domain::series::Origin;
use stampede_domain::{KeyCheck, LedgerView, Series, SeriesCode, StampNumber, drill};
use stampede_net::errors::{Failure, Reason};
use stampede_peers::{ClusterIdentity, ClusterNode};

use super::Handler;
use crate::ledger_node::LedgerNode;
use crate::limits;

/// The serial keys of the real ledger, or of all drills.
pub(super) struct Keys {
    pub(super) held: KeyRing,
    known: RwLock<KnownKeys>,
    /// Supplies the origin until the ledger has one.
    identity: OnceLock<ClusterIdentity>,
}

impl Keys {
    pub(super) fn new(held: KeyRing) -> Self {
        Self { held, known: RwLock::default(), identity: OnceLock::new() }
    }

    /// Every series of every drill has the same key, so one cache serves them all.
    pub(super) fn for_drills() -> Self {
        let known = KnownKeys {
            ledger: vec![drill::SERIAL_KEY.key_check()],
            is_confirmed: true,
            ..KnownKeys::default()
        };
        Self { known: known.into(), ..Self::new(KeyRing::new(drill::SERIAL_KEY)) }
    }
}

/// The key checks that this process has read from the ledger.
#[derive(Default)]
struct KnownKeys {
    /// Holds only opened series, so its size is bounded by what operators open.
    series: BTreeMap<SeriesCode, (KeyCheck, Option<Origin>)>,
    origin: Option<Origin>,
    /// The ledger's keys, starting with the original key.
    ledger: Vec<KeyCheck>,
    /// Whether `ledger` was confirmed by a linearizable read. One such read is enough: a rotation
    /// requires every member to hold the new key, so this process holds every key added later.
    is_confirmed: bool,
}

impl<N: LedgerNode> Handler<N> {
    /// Names the cluster, whose id is the origin of its first series.
    pub fn set_identity(&self, identity: ClusterIdentity) {
        self.inner.real_keys.identity.get_or_init(|| identity);
    }

    /// Returns the origin of a new series. `in_ledger` is the origin in the ledger's totals.
    #[must_use]
    pub fn origin(&self, in_ledger: Option<Origin>) -> Option<Origin> {
        in_ledger.or_else(|| {
            let cluster_id = self.key_state().identity.get()?.data().identity().cluster_id;
            uuid::Uuid::parse_str(&cluster_id).ok().map(uuid::Uuid::into_bytes)
        })
    }

    /// Returns the stamp of a code that this ledger, or a history that it has lost, may have
    /// printed. It reads nothing, so the code may still have another key than its series.
    pub(crate) fn stamp_of(
        &self,
        series: SeriesCode,
        code: &str,
    ) -> Option<(SeriesCode, StampNumber)> {
        let with_origin = |origin| {
            self.keys()
                .keys()
                .find_map(|key| serial_code::verify(&key.for_codes(origin), code).ok())
        };
        let in_ledger = self.key_state().known.read().origin;
        with_origin(self.cached_origin(series))
            .or_else(|| with_origin(self.origin(in_ledger)))
            .or_else(|| with_origin(None))
    }

    /// Returns the key of a series' codes. `key` must come from this handler, which has then cached
    /// the series.
    pub(crate) fn code_key(&self, series: SeriesCode, key: &SerialKey) -> SerialKey {
        debug_assert!(self.cached_key_check(series).is_some(), "the series is cached");
        key.for_codes(self.cached_origin(series))
    }

    fn cached_origin(&self, series: SeriesCode) -> Option<Origin> {
        self.key_state().known.read().series.get(&series).and_then(|(_, origin)| *origin)
    }

    /// Caches the ledger's key checks and its origin. `consistency` is the consistency of the read
    /// that returned them.
    pub(crate) fn cache_ledger_keys(
        &self,
        keys: &[KeyCheck],
        origin: Option<Origin>,
        consistency: Consistency,
    ) {
        let mut known = self.key_state().known.write();
        known.origin = known.origin.or(origin);
        known.is_confirmed |= consistency == Consistency::Linearizable && !keys.is_empty();
        if keys.len() > known.ledger.len() {
            known.ledger = keys.to_vec();
        }
    }

    /// Caches a series' key check, and returns that key.
    ///
    /// # Errors
    /// `SERIAL_KEY_MISMATCH`.
    pub(crate) fn cache_key_check(&self, series: &Series) -> Result<&SerialKey, Failure> {
        self.key_state()
            .known
            .write()
            .series
            .insert(series.code, (series.key_check, series.origin));
        self.held_key(series.code, series.key_check)
    }

    /// Returns the cached series for which this node lacks the serial key.
    #[must_use]
    pub fn series_of_other_keys(&self) -> Vec<SeriesCode> {
        let known = self.key_state().known.read();
        known
            .series
            .iter()
            .filter(|(_, (check, _))| !self.keys().holds(*check))
            .map(|(code, _)| *code)
            .collect()
    }

    /// Returns the cached keys of the ledger that this node lacks.
    #[must_use]
    pub fn missing_keys(&self) -> Vec<KeyCheck> {
        self.keys().missing(&self.key_state().known.read().ledger)
    }

    fn cached_key_check(&self, series: SeriesCode) -> Option<KeyCheck> {
        self.key_state().known.read().series.get(&series).map(|(check, _)| *check)
    }

    fn held_key(&self, series: SeriesCode, check: KeyCheck) -> Result<&SerialKey, Failure> {
        self.keys().get(check).ok_or_else(|| {
            let message = format!(
                "series {series} was opened with another key, {}, which this node lacks",
                hex::encode(check)
            );
            Failure::new(Reason::SerialKeyMismatch, message).about("series", series.to_string())
        })
    }

    /// Returns the key of a series that exists.
    ///
    /// # Errors
    /// `SERIAL_KEY_MISMATCH`, or `OUTCOME_UNKNOWN` if the series cannot be read.
    pub(crate) async fn key_of_series(
        &self,
        series: SeriesCode,
        deadline: Instant,
    ) -> Result<&SerialKey, Failure> {
        if let Some(check) = self.cached_key_check(series) {
            return self.held_key(series, check);
        }
        // Try the local state first. It may lack a very recent series, because a forwarded command
        // is answered before this node has applied it. Only that case needs a linearizable read.
        for consistency in [Consistency::Stale, Consistency::Linearizable] {
            let within = deadline.saturating_duration_since(Instant::now());
            let looked_up =
                self.read(consistency, within, move |view| view.get::<Series>(&series)).await;
            // The command was executed, so any failure here is an unknown outcome for the client.
            if let (_, Some(found)) = looked_up
                .map_err(|failure| Failure::new(Reason::OutcomeUnknown, failure.message))?
            {
                return self.cache_key_check(&found);
            }
        }
        Err(Failure::new(
            Reason::OutcomeUnknown,
            format!("series {series} is not known on this node"),
        ))
    }

    /// Returns the key of a series that a request names, or `None` if there is no such series.
    ///
    /// # Errors
    /// `SERIAL_KEY_MISMATCH`, or the error of the read.
    pub(crate) async fn key_if_opened(
        &self,
        series: SeriesCode,
        within: Duration,
    ) -> Result<Option<&SerialKey>, Failure> {
        if let Some(check) = self.cached_key_check(series) {
            return self.held_key(series, check).map(Some);
        }
        let (_, found) = self
            .read(Consistency::Linearizable, within, move |view| view.get::<Series>(&series))
            .await?;
        found.map(|found| self.cache_key_check(&found)).transpose()
    }

    async fn confirm_ledger_keys(&self, deadline: Instant) -> Result<(), Failure> {
        let within = deadline.saturating_duration_since(Instant::now());
        let look_up = |view: &N::View| Ok((serial_keys::of_ledger(view)?, view.totals()?.origin));
        let (_, (keys, origin)) = self.read(Consistency::Linearizable, within, look_up).await?;
        self.cache_ledger_keys(&keys, origin, Consistency::Linearizable);
        Ok(())
    }

    /// Checks that this node holds every key of the ledger. A node that lacks a key must not report
    /// a code of `series` as forged.
    ///
    /// A series that is not cached may use a key that this replica does not know of yet. So the
    /// first code of such a series causes a linearizable read, and later codes cause no read.
    ///
    /// # Errors
    /// `SERIAL_KEY_MISMATCH`, or the error of the read.
    pub(crate) async fn check_all_keys(
        &self,
        series: SeriesCode,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let is_confirmed = self.key_state().known.read().is_confirmed;
        match self.cached_key_check(series) {
            Some(check) => _ = self.held_key(series, check)?,
            None if is_confirmed => {}
            None => self.confirm_ledger_keys(deadline).await?,
        }
        self.missing_keys().first().map_or(Ok(()), |missing| Err(lacks(*missing)))
    }

    /// Returns the ledger's original key if this node knows and holds it, and otherwise the node's
    /// first key as a guess. Call [`Self::check_original_key`] before using anything derived from
    /// the result.
    pub fn presumed_original_key(&self) -> &SerialKey {
        let original = self.key_state().known.read().ledger.first().copied();
        original.and_then(|check| self.keys().get(check)).unwrap_or(self.keys().first())
    }

    /// # Errors
    /// `SERIAL_KEY_MISMATCH` unless `key` is the ledger's original key, or the error of the read.
    pub async fn check_original_key(
        &self,
        key: &SerialKey,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let original = || self.key_state().known.read().ledger.first().copied();
        if original().is_none() {
            self.confirm_ledger_keys(deadline).await?;
        }
        let message = match original() {
            Some(original) if original == key.key_check() => return Ok(()),
            Some(original) if !self.keys().holds(original) => return Err(lacks(original)),
            Some(_) => "this node has only now learnt the ledger's original serial key",
            // The ledger has no series yet. This node has only one key, so that key will become the
            // original.
            None if self.keys().keys().count() == 1 => return Ok(()),
            None => {
                "this node holds several serial keys, and no series shows yet which is the \
                 original one"
            }
        };
        Err(Failure::new(Reason::SerialKeyMismatch, message))
    }
}

fn lacks(check: KeyCheck) -> Failure {
    Failure::new(
        Reason::SerialKeyMismatch,
        format!("this node lacks the ledger's serial key {}", hex::encode(check)),
    )
}

impl Handler<ClusterNode> {
    /// Caches every key check in this replica, so that a missing key is known before the first code
    /// is requested.
    ///
    /// # Errors
    /// The ledger could not be read.
    pub async fn meet_all_series(&self) -> Result<(), Failure> {
        let (_, (all, keys, origin)) = self
            .read(Consistency::Stale, limits::SERIAL_KEY_INTERVAL, |view| {
                Ok((view.all_series()?, serial_keys::of_ledger(view)?, view.totals()?.origin))
            })
            .await?;
        self.key_state()
            .known
            .write()
            .series
            .extend(all.iter().map(|series| (series.code, (series.key_check, series.origin))));
        self.cache_ledger_keys(&keys, origin, Consistency::Stale);
        Ok(())
    }
}
