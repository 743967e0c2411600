//! Rights of one call's caller within a method: which commands it gives, and which records it sees.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use stampede_base::clock;
use stampede_consensus::MemberError;
use stampede_domain::caller::CredentialId;
use stampede_domain::{AccountId, Action, Caller, Command, DrillId, Role};

use super::access::Policy;
use super::certificate::{Certificate, Holder};
use super::denials::Denial;
use super::recorder::Export;
use super::revocable::Grant;
use crate::errors::{Failure, Reason};

/// The default is an anonymous caller on a cluster without roles, who may do everything.
#[derive(Clone, Default)]
pub struct Rights(Option<Identified>);

#[derive(Clone)]
struct Identified {
    caller: Caller,
    credential_id: Option<CredentialId>,
    drill: Option<DrillId>,
    from: Option<IpAddr>,
    policy: Arc<Policy>,
}

impl Identified {
    fn audited(&self) -> Caller {
        self.caller.with_credential_id(self.credential_id)
    }

    fn deny(&self, what: &str) -> Failure {
        self.policy.denials.deny(
            Denial::NotPermitted,
            self.from,
            format!("{} may {what}", self.caller),
        )
    }

    fn deny_account(&self, verb: &str) -> Failure {
        let prefix = self.caller.account_prefix();
        self.deny(&format!("{verb} accounts that start with {prefix}"))
            .with("account_prefix", prefix)
    }
}

impl Rights {
    pub(super) fn new(
        grant: &Grant,
        drill: Option<DrillId>,
        from: Option<IpAddr>,
        policy: Arc<Policy>,
    ) -> Self {
        Self(Some(Identified {
            caller: grant.caller,
            credential_id: grant.credential_id(),
            drill,
            from,
            policy,
        }))
    }

    pub fn caller(&self) -> Option<Caller> {
        self.0.as_ref().map(|identified| identified.caller)
    }

    /// The caller as the audit trail records it, with the id of its credential.
    pub fn audited_caller(&self) -> Option<Caller> {
        self.0.as_ref().map(Identified::audited)
    }

    pub fn sees_account(&self, account: &AccountId) -> bool {
        self.0.as_ref().is_none_or(|identified| identified.caller.sees_account(account))
    }

    /// Checks that the caller may read an account. The result depends only on the id's prefix, so
    /// it does not reveal whether the account exists.
    ///
    /// # Errors
    /// `NOT_PERMITTED`.
    pub fn check_account(&self, account: &AccountId) -> Result<(), Failure> {
        match &self.0 {
            Some(identified) if !identified.caller.sees_account(account) => {
                Err(identified.deny_account("read only"))
            }
            _ => Ok(()),
        }
    }

    pub fn sees_codes(&self) -> bool {
        self.0.as_ref().is_none_or(|identified| identified.caller.sees_codes())
    }

    /// Checks that the caller's role may give a command, and attaches the caller to the command.
    ///
    /// # Errors
    /// `NOT_PERMITTED`.
    pub fn attribute(&self, command: Command) -> Result<Command, Failure> {
        let Some(identified @ Identified { caller, drill, .. }) = &self.0 else {
            return Ok(command);
        };
        // A drill's commands skip this check: the handler sends them to the drill's ledger, and the
        // state machine checks the caller.
        if drill.is_none() && !caller.may_give(&command) {
            let is_portal = caller.role == Role::Portal;
            let is_gateway = caller.role == Role::Gateway;
            let name = caller.name();
            return Err(match &command.action {
                Action::PlaceOrder { .. } if is_portal => identified.deny_account("order only for"),
                Action::StampDocument { .. } if is_portal => {
                    identified.deny_account("stamp only from")
                }
                Action::RecordPayment(_) if is_gateway => {
                    identified.deny(&format!("only record payments of the gateway {name}"))
                }
                Action::ReversePayment { .. } | Action::Refund(_) if is_gateway => {
                    identified.deny(&format!("do this only for payments of the gateway {name}"))
                }
                _ => identified.deny("not give this command"),
            });
        }
        Ok(command.given_by(identified.audited()))
    }

    /// Puts an export into the audit trail, before any of its data is sent. Nothing is recorded of
    /// an anonymous caller, of a drill's ledger, or in a log that keeps no such records yet.
    ///
    /// # Errors
    /// `NO_LEADER`.
    pub async fn record_export(&self, export: Export) -> Result<(), Failure> {
        match self.try_to_record(export).await {
            Ok(()) => {}
            // A leader whose history is in doubt proposes nothing. Allow the export anyway, because
            // an operator needs it to examine that history.
            Err(MemberError::InProgress(_)) => self.log_unrecorded(export),
            Err(_) => {
                return Err(Failure::new(
                    Reason::NoLeader,
                    "no leader recorded the export in the audit trail",
                ));
            }
        }
        Ok(())
    }

    /// Like [`Self::record_export`], for an export that must be possible without a quorum.
    pub async fn record_or_log_export(&self, export: Export) {
        if self.try_to_record(export).await.is_err() {
            self.log_unrecorded(export);
        }
    }

    async fn try_to_record(&self, export: Export) -> Result<(), MemberError> {
        let Some(identified) = self.0.as_ref().filter(|it| it.drill.is_none()) else {
            return Ok(());
        };
        let Some(recorder) = identified.policy.recorder.get() else { return Ok(()) };
        match recorder.record_export(export, identified.audited()).await {
            Err(MemberError::LevelTooLow(_)) => Ok(()),
            recorded => recorded,
        }
    }

    fn log_unrecorded(&self, export: Export) {
        let Some(identified) = &self.0 else { return };
        identified.policy.denials.unrecorded_exports.add(1);
        tracing::error!(
            event = "export_not_recorded",
            request = export.request(),
            caller = %identified.caller,
            credential_id = identified.credential_id.map(hex::encode),
            from = identified.from.map_or_else(|| "local".to_owned(), |address| address.to_string()),
            "no leader recorded the export in the audit trail; it is served all the same, so keep this line"
        );
    }

    /// Returns the holder of a certificate, if this node could accept it. `chain` begins with the
    /// certificate, or is empty if its intermediate certificates are not known.
    ///
    /// # Errors
    /// The message is meant to follow the word "certificate".
    pub fn holder_of(
        &self,
        certificate: &Certificate,
        chain: &[CertificateDer<'_>],
    ) -> Result<Holder, String> {
        let tls = self.0.as_ref().and_then(|identified| identified.policy.tls.as_ref());
        let trusted = tls.ok_or("is of another cluster: this one does not use TLS")?.current();
        let identity = certificate
            .identity
            .as_ref()
            .ok_or("names no role and no node, so no cluster accepts it")?;
        if identity.cluster != trusted.cluster {
            return Err(format!("is of cluster {}, not {}", identity.cluster, trusted.cluster));
        }
        // Check the chain only if the certificate is valid now. Otherwise its dates alone would
        // fail the check.
        let is_valid_now =
            (certificate.not_before..certificate.not_after).contains(&(clock::unix_ms() / 1_000));
        if is_valid_now && !chain.is_empty() && !trusted.trusts(chain) {
            return Err("is not from a CA that this cluster trusts, or its intermediate \
                        certificates are missing"
                .to_owned());
        }
        Ok(identity.holder)
    }
}
