//! Check of the ids that a command would add to the permanent ledger.
//!
//! [`validate`](crate::wire::validate) sees only the request. The rules here also need
//! the caller, whose prefix may hide a personal number, and the ledger: an account or an order that
//! it already has stays usable. Only an id that breaks a rule costs a read.

use std::collections::BTreeSet;
use std::time::Instant;

use stampede_consensus::Consistency;
use stampede_domain::recovery::RecoveryCommand;
use stampede_domain::stamping::StampSource;
use stampede_domain::{AccountId, Command, LedgerView, OrderId};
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
const BLANK: &str = "must not be the nil or the max UUID, which stand for a missing value: \
                     generate a new UUID for each order";

/// An id that the ledger may already have.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Id {
    Account(AccountId),
    Order(OrderId),
}

/// A broken rule. If it has an id, it applies only while the ledger lacks that id.
pub(super) struct Doubt {
    id: Option<Id>,
    bad: BadField,
}

impl Doubt {
    pub(super) fn of(command: &Command, rights: &Rights) -> Option<Self> {
        let caller = rights.caller();
        let prefix = caller.as_ref().and_then(|caller| caller.accounts());
        match command.action() {
            Command::PlaceOrder { order, account, .. } => {
                Self::of_account(account, prefix).or_else(|| Self::about_order(*order))
            }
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
                    Some(Self { id: None, bad: BadField::new("document_ref", PERSONAL) })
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

    fn about_order(order: OrderId) -> Option<Self> {
        if ![[0; 16], [0xff; 16]].contains(order.as_bytes()) {
            return None;
        }
        Some(Self { id: Some(Id::Order(order)), bad: BadField::new("order_id", BLANK) })
    }

    fn of_account(account: &AccountId, prefix: Option<&str>) -> Option<Self> {
        let limit = match account.as_str() {
            "." | ".." => DOTS,
            id if personal::has_personal_length(id) || personal::follows_prefix(id, prefix) => {
                PERSONAL
            }
            _ => return None,
        };
        Some(Self {
            id: Some(Id::Account(account.clone())),
            bad: BadField::new("account_id", limit),
        })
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
        let mut unknown: BTreeSet<_> = doubts.iter().filter_map(|doubt| doubt.id.clone()).collect();
        // An id never goes away, so only a refusal needs a quorum.
        for consistency in [Consistency::Stale, Consistency::Linearizable] {
            if unknown.is_empty() {
                break;
            }
            let look_up = move |view: &N::View| {
                let mut rest = BTreeSet::new();
                for id in unknown {
                    let is_unknown = match (&id, N::indexed(view)) {
                        (Id::Order(order), _) => view.order(*order)?.is_none(),
                        (Id::Account(account), Some(indexed)) => {
                            indexed.newest_orders_page(account, None, 1, |_| true)?.0.is_empty()
                        }
                        (Id::Account(_), None) => true,
                    };
                    if is_unknown {
                        rest.insert(id);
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
            .map(|it| it.id.is_none_or(|id| unknown.contains(&id)).then_some(it.bad))
            .collect())
    }
}
