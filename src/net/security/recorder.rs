//! Raft log entries that a node writes about its callers: the last use of each API key and client
//! certificate, and who took an export. Frequent repeats are merged, so that a caller cannot flood
//! the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_consensus::{MemberError, Node, NodeTypes};
use stampede_domain::access::AccessState;
use stampede_domain::access::certificates::SeenCertificate;
use stampede_domain::access::life_cycle::LifeCycleChange;
use stampede_domain::caller::{CredentialId, ShortText};
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::{Caller, LedgerTime};

use super::revocable::{Basis, Grant};
use crate::errors::repeats::Repeats;
use crate::limits::{KEY_USE_PRECISION_MS, KEY_USE_RETRY_DELAY, RECORD_TIMEOUT};

/// A read of the whole ledger or of its history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Export {
    Audit,
    Log,
    Scan,
    Backup,
}

impl Export {
    /// Its text in the audit trail.
    pub(super) const fn request(self) -> &'static str {
        match self {
            Self::Audit => "export the audit trail",
            Self::Log => "export the log",
            Self::Scan => "scan the ledger",
            Self::Backup => "take a backup",
        }
    }
}

type Propose = dyn Fn(ClusterCommand) -> BoxFuture<'static, Result<(), MemberError>> + Send + Sync;

pub struct Recorder {
    propose: Box<Propose>,
    /// The newest use of each credential that this port has recently recorded, or is recording.
    uses: Mutex<BTreeMap<CredentialId, Use>>,
    exports: Mutex<Repeats>,
}

#[derive(Clone, Copy)]
struct Use {
    at: LedgerTime,
    change: LifeCycleChange,
    is_pending: bool,
}

impl Recorder {
    pub fn for_node(node: &Node<impl NodeTypes>) -> Self {
        let node = node.clone();
        Self::new(Box::new(move |command| {
            let node = node.clone();
            async move { node.record(command, RECORD_TIMEOUT).await }.boxed()
        }))
    }

    fn new(propose: Box<Propose>) -> Self {
        Self { propose, uses: Mutex::default(), exports: Mutex::default() }
    }

    /// Records the use of credentials in the background, unless a recent use is already recorded.
    pub(super) fn note_use(self: &Arc<Self>, grant: &Grant, state: &AccessState, now: LedgerTime) {
        let (recorded_at, change) = match grant.basis {
            Basis::LocalSocket => return,
            Basis::Key(id) => {
                (state.last_use_of(&id), LifeCycleChange::RecordKeyUse { id, at: now })
            }
            Basis::Certificate { public_key, valid_from, expires_at } => {
                let holder = grant.caller;
                let seen = SeenCertificate { holder, valid_from, expires_at, last_used_at: now };
                let recorded_at = state.certificates.get(&public_key).map(|it| it.last_used_at);
                (recorded_at, LifeCycleChange::RecordCertificateUse { public_key, seen })
            }
        };
        let is_recent = |at: LedgerTime| now.0.saturating_sub(at.0) < KEY_USE_PRECISION_MS;
        if recorded_at.is_some_and(is_recent) {
            return;
        }

        let Some(id) = grant.credential_id() else { return };
        let newest = Use { at: now, change, is_pending: true };
        let mut uses = self.uses.lock();
        match uses.get_mut(&id) {
            Some(known) if is_recent(known.at) => {}
            Some(known) if known.is_pending => *known = newest,
            _ => {
                uses.retain(|_, known| known.is_pending || is_recent(known.at));
                uses.insert(id, newest);
                tokio::spawn(self.clone().record_use(id));
            }
        }
    }

    /// Records a use, and retries until that succeeds, which may take a new leader or a higher
    /// feature level. Without the record, an admin might revoke the credentials as unused.
    async fn record_use(self: Arc<Self>, id: CredentialId) {
        loop {
            let Some(Use { at, change, .. }) = self.uses.lock().get(&id).copied() else { return };
            let change = change.into();
            match (self.propose)(ClusterCommand::ChangeAccess { change, caller: None }).await {
                Ok(()) => {
                    if let Some(known) =
                        self.uses.lock().get_mut(&id).filter(|known| known.at == at)
                    {
                        known.is_pending = false;
                        return;
                    }
                }
                Err(MemberError::Stopped(_)) => return,
                Err(_) => tokio::time::sleep(KEY_USE_RETRY_DELAY).await,
            }
        }
    }

    /// Commits the audit record of an export. Except for backups, a caller's repeats within a
    /// minute share one record. Otherwise each export would add a new record to export, and a
    /// program that reads until nothing is new would never end.
    pub(super) async fn record_export(
        &self,
        export: Export,
        caller: Caller,
    ) -> Result<(), MemberError> {
        let repeat = format!("{export:?} {caller:?}");
        if export != Export::Backup && self.exports.lock().has(&repeat) {
            return Ok(());
        }
        let request = ShortText::new(export.request()).expect("a request is a few words");
        (self.propose)(ClusterCommand::RecordRequest { request, caller }).await?;
        self.exports.lock().is_new(&repeat);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;
    use std::sync::atomic::Ordering::Relaxed;

    use stampede_domain::access::AccessChange;
    use stampede_domain::{Credential, Role};

    use super::*;

    #[tokio::test]
    async fn use_is_recorded_once_in_a_period_and_outlasts_the_loss_of_the_leader() {
        let has_leader = Arc::new(AtomicBool::new(true));
        let (sender, mut recorded) = tokio::sync::mpsc::unbounded_channel();
        let is_led = has_leader.clone();
        let recorder = Arc::new(Recorder::new(Box::new(move |command| {
            let sent = is_led.load(Relaxed).then(|| sender.send(command).unwrap());
            std::future::ready(sent.ok_or(MemberError::NotLeader { leader: None })).boxed()
        })));
        let mut state = AccessState::default();
        let id = [1; 8];
        let holder = Caller::new(Role::Clerk, "a", Credential::ApiKey).unwrap();
        state
            .apply(AccessChange::CreateKey { id, secret: [2; 32], holder }, LedgerTime(0))
            .unwrap();
        let grant = Grant { caller: holder, basis: Basis::Key(id) };
        let note = async |times: &[u64]| {
            times.iter().for_each(|at| recorder.note_use(&grant, &state, LedgerTime(*at)));
            tokio::task::yield_now().await;
        };
        let record = |at| {
            let change = LifeCycleChange::RecordKeyUse { id, at: LedgerTime(at) }.into();
            Some(ClusterCommand::ChangeAccess { change, caller: None })
        };
        note(&[0, 1, 2]).await;
        assert_eq!(recorded.recv().await, record(0));
        note(&[KEY_USE_PRECISION_MS - 1]).await;
        has_leader.store(false, Relaxed);
        note(&[KEY_USE_PRECISION_MS]).await;
        note(&[3 * KEY_USE_PRECISION_MS]).await;
        has_leader.store(true, Relaxed);
        assert_eq!(recorded.recv().await, record(3 * KEY_USE_PRECISION_MS));
    }
}
