//! Withdrawal of abandoned leases, whose target still says that the cluster obeys its ceilings.
//!
//! The ledger forgets an abandoned target, so each node lists the targets of its leases in its data
//! directory. The first node that can reach an abandoned target again appends an unbounded record
//! there. A restore from that target then follows the record to the current lease. If there is no
//! current lease, the restore proves no ceiling.

use std::path::Path;
use std::{fs, io};

use stampede_base::exit::Failure;
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::LedgerView as _;
use stampede_storage::{LedgerStore as _, RocksView};
use tokio::time::sleep;

use super::address::Address;
use super::log::Log;
use super::record::Record;
use super::task::Task;
use crate::history::node_failure;
use crate::volume::replace_file;

/// The file in a data directory that lists the targets which may have a bounded record.
const LEASE_TARGETS: &str = "LEASE_TARGETS";

impl Task {
    pub(super) async fn withdraw_abandoned_leases(&self) {
        let file = self.settings.data_dir.join(LEASE_TARGETS);
        // A file that cannot be read may name a former target, so it is never overwritten.
        let mut saved: Option<Vec<Address>> = None;
        let mut targets = Vec::new();
        let mut has_warned = false;
        while !self.node.repair().is_halted() {
            if saved.is_none() {
                match read_targets(&file) {
                    Ok(stored) => {
                        targets.extend(stored.iter().cloned());
                        saved = Some(stored);
                    }
                    Err(_) if has_warned => {}
                    Err(error) => {
                        has_warned = true;
                        tracing::warn!(
                            event = "lease_targets_unreadable",
                            reason = error.to_string(),
                            "this node cannot correct the targets that LEASE_TARGETS lists"
                        );
                    }
                }
            }
            let present = leased_target(&self.node.ledger().view());
            if let Some(present) = &present {
                targets.retain(|target| !target.is_same(present));
                targets.push(present.clone());
            }
            // A write or a withdrawal that fails is repeated in the next round.
            if let Some(saved) = saved.as_mut().filter(|saved| **saved != targets) {
                let encoded = serde_json::to_vec(&targets).expect("a list of strings");
                if replace_file(&self.settings.data_dir, LEASE_TARGETS, &encoded).is_ok() {
                    saved.clone_from(&targets);
                }
            }
            for target in std::mem::take(&mut targets) {
                let is_former = present.as_ref() != Some(&target) && !self.stats.is_held();
                let is_withdrawn = is_former && self.withdraw(&target).await == Ok(true);
                if !is_withdrawn {
                    targets.push(target);
                }
            }
            sleep(self.settings.poll_interval).await;
        }
    }

    /// Withdraws the lease in `former`. Returns true once that target no longer promises that this
    /// cluster obeys its ceilings.
    async fn withdraw(&self, former: &Address) -> Result<bool, Failure> {
        // This call has no timeout on purpose. On a hung mount, each attempt that timed out would
        // leave one more thread blocked.
        if !Address::resolve(&former.location).await.is_same(former) {
            return Ok(false);
        }
        let log = Log::at(&former.location).await?;
        if !log.address.is_same(former) || log.damage.is_some() {
            return Ok(false);
        }
        self.halt_if_restored(&log)?;
        let Some(newest) = log.newest.clone() else { return Ok(true) };
        if !newest.is_bounded || newest.holder != self.cluster_id() || log.is_copy() {
            return Ok(true);
        }
        // Catch up first, because the lease may have returned to this target in an entry that this
        // node has not applied yet.
        let caught_up = self.source.catch_up(Consistency::Linearizable, CALL_DEADLINE_DEFAULT);
        caught_up.await.map_err(node_failure)?;
        let present = leased_target(&self.node.ledger().view());
        if present.as_ref().is_some_and(|present| present.is_same(former)) {
            return Ok(false);
        }
        let record = Record {
            continued_in: present,
            knows_all_series: newest.knows_all_series,
            revision: newest.revision,
            history: newest.history,
            series: newest.series,
            restores: newest.restores,
            ..Record::new(&newest.holder, &log.address)
        };
        let writes = log.probe().await?;
        let is_withdrawn = log.append(record, 0, writes).await?.is_some();
        if is_withdrawn {
            tracing::info!(
                event = "lease_withdrawn",
                location = former.to_string(),
                "the abandoned target now says that its ceilings do not hold"
            );
        }
        Ok(is_withdrawn)
    }
}

fn read_targets(file: &Path) -> io::Result<Vec<Address>> {
    match fs::read(file) {
        Ok(stored) => Ok(serde_json::from_slice(&stored)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Returns the target of the ledger's lease. A read error gives `None`, because other code stops
/// the node on such errors.
fn leased_target(view: &RocksView) -> Option<Address> {
    let leases = view.totals().ok()?.recovery.leases;
    leases.target?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_list_of_targets_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(LEASE_TARGETS);
        assert!(read_targets(&file).unwrap().is_empty());
        fs::create_dir(&file).unwrap();
        assert!(read_targets(&file).is_err(), "it is unreadable");
        fs::remove_dir(&file).unwrap();
        fs::write(&file, "[").unwrap();
        assert!(read_targets(&file).is_err(), "it is damaged");
    }
}
