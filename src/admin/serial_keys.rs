//! Admin calls that depend on which serial keys the members hold: opening a series, and showing and
//! rotating the keys.
//!
//! The ledger does not know which keys a member holds, so each call asks the members first. An
//! answer stays true until the member restarts. A member that restarts without a key refuses the
//! calls that need that key, and reports that it is not ready.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use stampede_api::wire::{self, validate};
use stampede_consensus::{Consistency, MemberStatus, Peers as _};
use stampede_domain::series::Origin;
use stampede_domain::{
    Action, Command, FeatureLevel, KeyCheck, LedgerView as _, Outcome, Series, SeriesCode,
    serial_keys,
};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::{admin, v1};
use stampede_storage::RocksView;

use super::Admin;
use crate::{limits, new_cluster};

/// The keys of one member, or why they are not known.
struct MemberKeys {
    node_id: u64,
    held: Result<Vec<KeyCheck>, String>,
}

impl MemberKeys {
    /// Describes the first of `needed` that the member is known to lack.
    fn describe_missing(&self, needed: &[KeyCheck]) -> Option<String> {
        let held = self.held.as_ref().ok()?;
        let missing = needed.iter().find(|check| !held.contains(check))?;
        Some(format!("node {} lacks serial key {}", self.node_id, hex::encode(missing)))
    }

    fn describe_unknown(&self) -> Option<String> {
        self.held
            .as_ref()
            .err()
            .map(|why| format!("the serial keys of node {} are not known ({why})", self.node_id))
    }
}

fn time_left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

impl Admin {
    /// Asks all voters and learners. Takes at most a quarter of the time that is left.
    async fn survey_keys(&self, deadline: Instant) -> Vec<MemberKeys> {
        let status = self.node().status();
        let me = status.node_id;
        let within = limits::SERIAL_KEY_SURVEY_TIMEOUT.min(time_left(deadline) / 4);
        let ask = |MemberStatus { node_id, peer_address, .. }| async move {
            if node_id == me {
                return MemberKeys { node_id, held: Ok(self.handler.keys().checks()) };
            }
            let address = self.peers.moved_to(node_id).unwrap_or(peer_address);
            MemberKeys {
                node_id,
                held: self.peers.probe(node_id, &address).serial_keys(within).await,
            }
        };
        join_all(status.members.into_iter().map(ask)).await
    }

    pub(super) async fn open_with_current_key(
        &self,
        request: &admin::OpenSeriesRequest,
        call: &Call,
    ) -> Result<v1::Receipt, Failure> {
        let command = |key_check, origin| -> Result<Command, Failure> {
            let terms = validate::series_terms(request, key_check)?;
            Ok(Action::OpenSeries(terms.with_origin(origin)).into())
        };
        // Validate the request with a placeholder key, to report bad input before any read.
        command(KeyCheck::default(), None)?;
        let code = SeriesCode::new(&request.series_code).expect("the request is valid");
        let look_up = move |view: &RocksView| {
            let keys = serial_keys::of_ledger(view)?;
            Ok((
                view.get::<Series>(&code)?,
                keys,
                view.totals()?.origin,
                new_cluster::is_new(view)?,
            ))
        };
        let (_, (series, keys, origin, is_new)) =
            self.handler.read(Consistency::Linearizable, call.budget, look_up).await?;
        let command = match series {
            // Use the key of the existing series, so that a retry gives the same command even if
            // the key was rotated in between.
            Some(opened) => command(opened.key_check, opened.origin)?,
            None if self.handler.drill().is_some() => command(self.handler.key_check(), None)?,
            None => {
                let key_check = self
                    .key_of_new_series(&keys, call.deadline)
                    .await
                    .map_err(|it| it.about("series", code.to_string()))?;
                if is_new {
                    self.check_target_is_usable(call.time_left()).await?;
                }
                // A new cluster of mixed releases could print a lost one's codes. With an origin,
                // its first series is refused until the upgrade is finalized.
                let may_finalize = self.node().status().supported_level >= FeatureLevel::SIX
                    && self.node().level().sells();
                let origin = if is_new && may_finalize {
                    self.handler.origin(origin)
                } else {
                    self.origin_of_new_series(origin)
                };
                command(key_check, origin)?
            }
        };
        let command = call.rights.attribute(command)?;
        let about = ("series", code.to_string());
        let receipt =
            self.execute(command, &Outcome::SeriesOpened, about, call.time_left()).await?;
        if self.handler.drill().is_none() {
            self.wait_for_first_lease(code, call.time_left()).await;
        }
        Ok(receipt)
    }

    /// `in_ledger` is the origin in the ledger's totals.
    fn origin_of_new_series(&self, in_ledger: Option<Origin>) -> Option<Origin> {
        self.handler.origin(in_ledger).filter(|_| self.node().level() >= FeatureLevel::SIX)
    }

    /// Returns the serial key for a new series, and fails if a member is known to lack it. Members
    /// that do not respond are ignored, because a majority must be able to open a series.
    async fn key_of_new_series(
        &self,
        ledger_keys: &[KeyCheck],
        deadline: Instant,
    ) -> Result<KeyCheck, Failure> {
        let key_check = match (ledger_keys.last(), &self.handler.keys().checks()[..]) {
            (Some(current), _) | (None, [current]) => *current,
            // The first series fixes the ledger's original key. Refuse to guess among several keys,
            // because the order ids of foreign payments may already be derived from one of them.
            (None, _) => {
                let message = "the first series fixes the ledger's original serial key, but this \
                               node holds several: restart it without serials.more_key_files";
                return Err(Failure::new(Reason::OtherSerialKey, message));
            }
        };
        let lacking: Vec<_> = self
            .survey_keys(deadline)
            .await
            .iter()
            .filter_map(|member| member.describe_missing(&[key_check]))
            .collect();
        if lacking.is_empty() {
            Ok(key_check)
        } else {
            Err(Failure::new(Reason::OtherSerialKey, lacking.join("; ")))
        }
    }

    pub(super) async fn serial_keys(
        &self,
        call: &Call,
    ) -> Result<admin::GetSerialKeysResponse, Failure> {
        let look_up = |view: &RocksView| {
            Ok((view.all_series()?, serial_keys::of_ledger(view)?, view.totals()?.origin))
        };
        let (mark, (series, keys, origin)) =
            self.handler.read(Consistency::Linearizable, call.budget, look_up).await?;
        let key = |check: KeyCheck| admin::LedgerSerialKey {
            key_check: hex::encode(check),
            series_codes: series
                .iter()
                .filter(|it| it.key_check == check)
                .map(|it| it.code.to_string())
                .collect(),
        };
        let member = |MemberKeys { node_id, held }| admin::MemberSerialKeys {
            node_id,
            key_checks: held.iter().flatten().map(hex::encode).collect(),
            problem: held.err().unwrap_or_default(),
        };
        let members = self.survey_keys(call.deadline).await.into_iter().map(member).collect();
        let origin = self.origin_of_new_series(origin).map(uuid::Uuid::from_bytes);
        Ok(admin::GetSerialKeysResponse {
            origin: origin.map(|origin| origin.to_string()).unwrap_or_default(),
            mark: Some(mark),
            keys: keys.into_iter().map(key).collect(),
            members,
        })
    }

    pub(super) async fn rotate(
        &self,
        request: &admin::RotateSerialKeyRequest,
        call: &Call,
    ) -> Result<admin::RotateSerialKeyResponse, Failure> {
        let to = validate::key_check(&request.key_check)?;
        let (_, keys) = self
            .handler
            .read(Consistency::Linearizable, call.time_left(), serial_keys::of_ledger)
            .await?;
        let from = match keys[..] {
            [] => {
                return Err(Failure::new(
                    Reason::OtherSerialKey,
                    "the ledger has no series yet, and so no key to replace",
                ));
            }
            // This is a retry. Build the same command as before, so that the ledger replays its
            // result.
            [.., previous, current] if current == to => previous,
            [.., current] => current,
        };
        if !keys.contains(&to) {
            let needed = [&[to], &keys[..]].concat();
            let members = self.survey_keys(call.deadline).await;
            let obstacles: Vec<_> = members
                .iter()
                .filter_map(|member| member.describe_unknown().or(member.describe_missing(&needed)))
                .collect();
            if !obstacles.is_empty() {
                return Err(Failure::new(Reason::SerialKeyMissing, obstacles.join("; ")));
            }
        }
        let command = call.rights.attribute(Command::new(Action::RotateSerialKey { from, to }))?;
        let about = ("key_check", hex::encode(to));
        let receipt =
            self.execute(command, &Outcome::SerialKeyRotated, about, call.time_left()).await?;
        Ok(admin::RotateSerialKeyResponse {
            receipt: Some(receipt),
            rotation: Some(wire::key_rotation(from, to)),
        })
    }
}
