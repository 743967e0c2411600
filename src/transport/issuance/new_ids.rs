//! Check of the ids that a command would add to the permanent ledger.
//!
//! [`validate`](crate::wire::validate) sees only the request. The rules here also need
//! the caller, whose prefix may hide a personal number, and the ledger: an account that it already
//! has stays usable. Only an id that breaks a rule costs a read.

use std::collections::BTreeSet;
use std::time::Instant;

use stampede_consensus::Consistency;
use stampede_domain::recovery::RecoveryCommand;
use stampede_domain::stamping::StampSource;
use stampede_domain::{AccountId, Command};
use stampede_input::personal;

use crate::errors::Failure;
use crate::handler::Handler;
use crate::ledger_node::LedgerNode;
use crate::security::Rights;
use crate::wire::validate::BadField;

const PERSONAL: &str = "must not end in a phone, identity or tax number, because it is stored \
                        permanently: use an opaque id (if the number is none of those, put a \
                        letter directly before it)";
const DOTS: &str = "must not be . or .., which HTTP clients remove from a path";

/// A broken rule. If it is about an account, it applies only while the ledger lacks that account.
pub(super) struct Doubt {
    account: Option<AccountId>,
    bad: BadField,
}

impl Doubt {
    pub(super) fn of(command: &Command, rights: &Rights) -> Option<Self> {
        let caller = rights.caller();
        let prefix = caller.as_ref().and_then(|caller| caller.accounts());
        match command.action() {
            Command::PlaceOrder { account, .. } => Self::of_account(account, prefix),
            Command::Recovery(command) => match &**command {
                RecoveryCommand::RestoreSale(sale) => {
                    Self::of_account(sale.account.as_ref()?, prefix)
                }
                RecoveryCommand::Begin(_)
                | RecoveryCommand::Resume
                | RecoveryCommand::Finish
                | RecoveryCommand::RestoreStamping(_)
                | RecoveryCommand::RestoreSeal(_)
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::RecordLostPayout { .. }
                | RecoveryCommand::SetLeases(_) => None,
            },
            Command::StampDocument { .. }
            | Command::StampFromAccount { .. }
            | Command::Document(_) => match command.action().as_stamp()? {
                (_, _, Some(reference)) if personal::follows_prefix(reference.as_str(), prefix) => {
                    Some(Self { account: None, bad: BadField::new("document_ref", PERSONAL) })
                }
                (StampSource::Account(account), ..) => Self::of_account(&account, prefix),
                (StampSource::Order(_), ..) => None,
            },
            Command::OpenSeries(_)
            | Command::RecordPayment { .. }
            | Command::CancelOrder { .. }
            | Command::VoidOrder { .. }
            | Command::SettleRefund { .. }
            | Command::SetPolicy(_)
            | Command::ExpireOrders { .. }
            | Command::RecordRestore { .. }
            | Command::SkipSerials { .. }
            | Command::RotateSerialKey { .. }
            | Command::Attributed(_)
            | Command::RecordDetailedPayment { .. }
            | Command::ReversePayment { .. }
            | Command::CorrectEntry { .. }
            | Command::VoidForSellerFault { .. }
            | Command::Drill(_)
            | Command::Refund(_)
            | Command::Portal(_) => None,
        }
    }

    fn of_account(account: &AccountId, prefix: Option<&str>) -> Option<Self> {
        let limit = match account.as_str() {
            "." | ".." => DOTS,
            id if personal::has_personal_length(id) || personal::follows_prefix(id, prefix) => {
                PERSONAL
            }
            _ => return None,
        };
        Some(Self { account: Some(account.clone()), bad: BadField::new("account_id", limit) })
    }
}

impl<N: LedgerNode> Handler<N> {
    /// Checks the ids of a command that its caller may give.
    pub(super) async fn check_new_ids(
        &self,
        command: &Command,
        rights: &Rights,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let Some(doubt) = Doubt::of(command, rights) else { return Ok(()) };
        self.resolve(vec![doubt], deadline).await?.remove(0).map_or(Ok(()), |bad| Err(bad.into()))
    }

    /// Returns the error of each doubt that the ledger does not dispel.
    pub(super) async fn resolve(
        &self,
        doubts: Vec<Doubt>,
        deadline: Instant,
    ) -> Result<Vec<Option<BadField>>, Failure> {
        let mut unknown: BTreeSet<_> =
            doubts.iter().filter_map(|doubt| doubt.account.clone()).collect();
        // An account never goes away, so only a refusal needs a quorum.
        for consistency in [Consistency::Stale, Consistency::Linearizable] {
            if unknown.is_empty() {
                break;
            }
            let look_up = move |view: &N::View| {
                let Some(view) = N::indexed(view) else { return Ok(unknown) };
                let mut rest = BTreeSet::new();
                for account in unknown {
                    if view.newest_orders_page(&account, None, 1, |_| true)?.0.is_empty() {
                        rest.insert(account);
                    }
                }
                Ok(rest)
            };
            unknown = self
                .read(consistency, deadline.saturating_duration_since(Instant::now()), look_up)
                .await?
                .1;
        }
        Ok(doubts
            .into_iter()
            .map(|it| it.account.is_none_or(|account| unknown.contains(&account)).then_some(it.bad))
            .collect())
    }
}
