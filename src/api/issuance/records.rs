//! Reads of the extra records that are needed to turn the ledger's reply to a write into a
//! response.
//!
//! One read serves all commands of a call. An accepted order and a newly recorded payment need no
//! read.

use std::time::Instant;

use stampede_domain::portal::{PortalName, Quota};
use stampede_domain::recovery::LostSale;
use stampede_domain::{
    AccountId, Action, Event, LedgerView, Order, OrderId, Outcome, PaymentOutcome, Refusal,
    SeriesCode, StampNumber,
};
use stampede_net::errors::Failure;
use stampede_net::security::Rights;

use super::Issuance;
use super::quota;
use super::receipts::{self, StampRecords};
use crate::handler::Executed;
use crate::ledger_node::LedgerNode;
use crate::limits;

/// What to read for one response.
enum Query {
    Stamp(OrderId, SeriesCode, StampNumber),
    /// The order's sale, for the response to a repeated payment.
    Sale(OrderId),
    /// For an order that a quota refused. It reads the account's quota if an account is given, and
    /// otherwise the portal's quota.
    Limit(PortalName, Option<AccountId>),
}

/// The result of the [`Query`] of the same name.
pub(super) enum Records {
    Stamp(Box<StampRecords>),
    Sale(Box<LostSale>),
    Limit(u64, Box<Quota>),
}

/// The records of one command. All commands of a call share one read, so `Err` means that this read
/// failed. A response that needs no records must ignore the error.
pub(super) type CommandRecords<'a> = Result<Option<&'a Records>, &'a Failure>;

/// The records of a call's commands, indexed by each command's position in the call.
pub(super) struct CallRecords(Result<Vec<Option<Records>>, Failure>);

impl CallRecords {
    pub(super) fn get(&self, position: usize) -> CommandRecords<'_> {
        let found = self.0.as_ref()?;
        Ok(found.get(position).and_then(Option::as_ref))
    }
}

impl Query {
    fn read<V: LedgerView>(&self, view: &V) -> Result<Option<Records>, V::Error> {
        Ok(match self {
            Self::Stamp(order, series, number) => {
                StampRecords::read(view, *order, *series, *number)?
                    .map(Box::new)
                    .map(Records::Stamp)
            }
            Self::Sale(order) => {
                let Some(order) = view.get::<Order>(order)? else { return Ok(None) };
                receipts::sale_of(view, &order)?.map(Box::new).map(Records::Sale)
            }
            Self::Limit(portal, account) => quota::limit_of(view, *portal, account.clone())?
                .map(|(limit, quota)| Records::Limit(limit, Box::new(quota))),
        })
    }
}

impl<N: LedgerNode> Issuance<N> {
    pub(super) async fn call_records(
        &self,
        executed: &[Executed<'_>],
        rights: &Rights,
        deadline: Instant,
    ) -> CallRecords {
        let mut queries = Vec::new();
        let mut log_index = 0_u64;
        for (position, &(command, commit_info, outcome)) in executed.iter().enumerate() {
            if let Some(query) = self.query((command, commit_info, outcome), rights) {
                queries.push((position, query));
                log_index = log_index.max(commit_info.position.unwrap_or_default().log_index);
            }
        }
        if queries.is_empty() {
            return CallRecords(Ok(Vec::new()));
        }
        let is_short = queries.len() <= limits::INLINE_READ_COMMANDS_MAX;
        let look_up = move |view: &N::View| read_all(view, &queries);
        CallRecords(if is_short {
            self.handler.short_read_after_write(log_index, deadline, look_up).await
        } else {
            self.handler.read_after_write(log_index, deadline, look_up).await
        })
    }

    fn query(
        &self,
        (command, commit_info, outcome): Executed<'_>,
        rights: &Rights,
    ) -> Option<Query> {
        let is_real = self.handler.drill().is_none();
        match Event::new(&command.action, outcome) {
            Some(Event::DocumentStamped(stamp)) => {
                return Some(Query::Stamp(stamp.order, stamp.series, stamp.number));
            }
            Some(Event::PaymentRecorded { report, outcome: PaymentOutcome::Applied(_) }) => {
                let gets_receipt = commit_info.replayed && is_real && rights.sees_codes();
                return gets_receipt.then_some(Query::Sale(report.order));
            }
            _ => {}
        }
        if let Outcome::Refused(refusal) = *outcome
            && matches!(refusal, Refusal::AccountQuotaExceeded | Refusal::PortalQuotaExceeded)
            && let Action::PlaceOrder { account, .. } = &command.action
        {
            let caller = command.caller.as_ref().filter(|_| is_real);
            let portal = PortalName::for_order(caller, account);
            let account = (refusal == Refusal::AccountQuotaExceeded).then(|| account.clone());
            return Some(Query::Limit(portal, account));
        }
        None
    }
}

/// Runs the queries, each of which comes with its command's position in the call. The result is
/// indexed by that position. `queries` must be sorted by position.
fn read_all<V: LedgerView>(
    view: &V,
    queries: &[(usize, Query)],
) -> Result<Vec<Option<Records>>, V::Error> {
    let mut found = Vec::with_capacity(queries.len());
    for (position, query) in queries {
        found.resize_with(*position, || None);
        found.push(query.read(view)?);
    }
    Ok(found)
}
