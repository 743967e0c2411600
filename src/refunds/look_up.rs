//! Look-ups of payments and payout links at the gateways. None of them moves money.

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{AttemptState, Channel};
use stampede_domain::{LedgerView, Payment, SettlementReference};
use stampede_gateways::fields::{Field, charge_of, order_of};
use stampede_gateways::{ForeignIds, Source};
use stampede_input::gateway::parse_extended_order;
use stampede_net::errors::Failure;

use crate::machine::{self, Action, Shown};
use crate::records::{Records, source_of};
use crate::statement::{LookUp, Statement};
use crate::xendit::{self, Link};
use crate::{Refunder, midtrans, unavailable};

/// The API and id under which the gateway found a payment. The refund must be sent the same way.
pub(crate) enum Route {
    Midtrans(midtrans::Route),
    Xendit(xendit::Route),
}

impl<R> LookUp<R> {
    pub(crate) const fn shown(&self) -> Shown<'_> {
        match self {
            Self::Found(statement, _) => Ok(statement),
            Self::NotFound => Err(Obstacle::NotConfirmed),
            Self::NotTraceable => Err(Obstacle::NotTraceable),
        }
    }

    fn map_route(self, wrap: fn(R) -> Route) -> LookUp<Route> {
        match self {
            Self::Found(statement, route) => LookUp::Found(statement, wrap(route)),
            Self::NotFound => LookUp::NotFound,
            Self::NotTraceable => LookUp::NotTraceable,
        }
    }
}

impl<N: LedgerNode> Refunder<N> {
    /// Looks the payment and its refunds up at its gateway.
    pub(crate) async fn look_up(&self, payment: &Payment) -> Result<LookUp<Route>, Failure> {
        let Some(source) = source_of(payment) else { return Ok(LookUp::NotTraceable) };
        let failed = |why| {
            self.handler.node().suspect_gateway(source.name());
            unavailable(source, why)
        };
        let found = match source {
            Source::Midtrans => {
                let found = self.midtrans()?.inspect(payment, self.deadline()).await;
                found.map_err(failed)?.map_route(Route::Midtrans)
            }
            Source::Xendit => {
                let found = self.xendit()?.inspect(payment, self.deadline()).await;
                found.map_err(failed)?.map_route(Route::Xendit)
            }
        };
        if let Ok(statement) = found.shown()
            && !self.is_money_of(payment, source, statement).await?
        {
            return Ok(LookUp::NotFound);
        }
        Ok(found)
    }

    /// Whether `statement` describes `payment`, and no other payment in the ledger. Without this
    /// check, a false ledger entry that names a real transaction would be refunded with another
    /// buyer's money.
    async fn is_money_of(
        &self,
        payment: &Payment,
        source: Source,
        statement: &Statement,
    ) -> Result<bool, Failure> {
        let foreign = ForeignIds::of(self.handler.presumed_original_key());
        let mut charge = None;
        if let Some(text) = statement.merchant_id.as_deref() {
            let field = Field { name: "order_id", text };
            let orders = [order_of(source, &foreign, field).ok(), parse_extended_order(text)];
            if !orders.contains(&Some(payment.order)) {
                return Ok(false);
            }
            if source == Source::Midtrans {
                charge = charge_of(source, &foreign, "", field).ok();
            }
        }
        let name = payment.name.clone();
        let mut ids = vec![statement.id.clone()];
        ids.extend(statement.other_id.clone());
        let has_no_other_owner = move |view: &N::View| {
            let mut owners = Vec::new();
            for id in ids {
                owners.extend(payment_ids::find(view, &name.with_id(id))?);
            }
            // If the ledger knows a payment only by the merchant's id of the charge, any
            // transaction of that charge may belong to that payment.
            if let Some(charge) = charge {
                owners
                    .extend(view.get::<Payment>(&charge)?.filter(|other| other.aliases.is_empty()));
            }
            Ok(owners.iter().all(|owner| owner.name == name))
        };
        let read = self.handler.read(Consistency::Stale, CALL_DEADLINE_DEFAULT, has_no_other_owner);
        let (_, is_own) = read.await?;
        Ok(is_own)
    }

    /// Returns `None` unless Xendit shows a link of this refund, or its disbursement, with this id.
    pub(crate) async fn link_by_id(
        &self,
        records: &Records,
        id: &SettlementReference,
    ) -> Result<Option<Link>, Failure> {
        let found = self.xendit()?.link(id.as_str(), self.deadline()).await;
        let found = found.map_err(|why| unavailable(Source::Xendit, why))?;
        Ok(found.filter(|link| link.payment == records.payment.name))
    }

    /// Looks up the refund's link with this number. It tries the ids that the ledger has, then the
    /// id from a notification, and finally the link's key.
    pub(crate) async fn link_by_number(
        &self,
        records: &Records,
        number: u32,
        notified_id: Option<&SettlementReference>,
    ) -> Result<Option<Link>, Failure> {
        let latest = records.latest_attempt().filter(|it| it.channel == Channel::Link(number));
        if let Some(id) = latest.and_then(|attempt| attempt.reference.as_ref()) {
            return self.link_by_id(records, id).await;
        }
        let mut ids = possible_link_ids(records, number);
        ids.extend(notified_id.cloned());
        for id in &ids {
            if let Some(link) = self.link_by_id(records, id).await?
                && link.number == number
            {
                return Ok(Some(link));
            }
        }
        let found = self.xendit()?.link_by_key(&records.payment.name, number, self.deadline());
        found.await.map_err(|why| unavailable(Source::Xendit, why))
    }

    /// Checks the refund's earlier links before `action` sends money, and the payment that bought
    /// the stamps before `action` lets anyone pay. If a gateway and the ledger disagree, returns
    /// the action that deals with that. Otherwise returns `action`.
    pub(crate) async fn check_before_paying(
        &self,
        records: &Records,
        action: Action,
    ) -> Result<Action, Failure> {
        match action {
            Action::Send(_) => {
                for link in self.earlier_links(records).await? {
                    let first = machine::links::when_shown(records, &link);
                    if first != Action::Wait {
                        return Ok(first);
                    }
                }
            }
            // With these obstacles, a clerk or a portal pays the refund.
            Action::Explain(Obstacle::DryRun) => {}
            Action::Explain(obstacle) if obstacle.remedy() == Remedy::Destination => {}
            Action::Explain(_) | Action::Record(_) | Action::Wait => return Ok(action),
        }

        let doubt = self.check_first_payment(records).await?;
        Ok(doubt.map_or(action, Action::Explain))
    }

    /// Asks the gateway whether the seller holds the payment that bought the stamps. The ledger
    /// lacks a reversal whose notification is late or lost.
    async fn check_first_payment(&self, records: &Records) -> Result<Option<Obstacle>, Failure> {
        let Some(first) = &records.first_payment else { return Ok(None) };
        let has_api = match source_of(first) {
            Some(Source::Midtrans) => self.midtrans.is_some(),
            Some(Source::Xendit) => self.xendit.is_some(),
            None => false,
        };
        let is_checked = records.refund.payout.is_released || records.open_attempt().is_some();
        if !has_api || is_checked {
            return Ok(None);
        }

        let found = self.look_up(first).await?;
        let doubt = machine::doubt_about_first_payment(records, first, found.shown());
        if doubt != Some(Obstacle::BooksDiffer) {
            return Ok(doubt);
        }

        // Only a clerk ends this doubt, so it must not rest on outdated records. The order may have
        // been voided and refunded during the look-ups.
        let latest = self.records(&records.payment.name, Consistency::Stale).await?;
        let is_unchanged = latest.is_some_and(|latest| {
            latest.has_valid_stamps == records.has_valid_stamps
                && latest.first_payment == records.first_payment
        });
        Ok(if is_unchanged { doubt } else { Some(Obstacle::StatusLagging) })
    }

    /// Looks up the links that have paid, and the one that ended last.
    async fn earlier_links(&self, records: &Records) -> Result<Vec<Link>, Failure> {
        let mut ids = records.payment.paid_links.clone();
        let mut links = Vec::new();
        if let Some(latest) = records.latest_attempt().filter(|it| it.state != AttemptState::Open)
            && let Channel::Link(number) = latest.channel
        {
            match &latest.reference {
                Some(id) if !ids.contains(id) => ids.push(id.clone()),
                None if latest.state == AttemptState::Abandoned => {
                    links.extend(self.link_by_number(records, number, None).await?);
                }
                _ => {}
            }
        }
        for id in &ids {
            let missing = || unavailable(Source::Xendit, "an earlier payout link was not found");
            links.push(self.link_by_id(records, id).await?.ok_or_else(missing)?);
        }
        Ok(links)
    }
}

/// The references in the ledger that may be an id of the link with this number.
fn possible_link_ids(records: &Records, number: u32) -> Vec<SettlementReference> {
    let payment = &records.payment;
    let mut ids = payment.paid_links.clone();
    // A clerk may have recorded the link's payout from Xendit's report.
    let payouts = records.refund.payouts_by_hand(payment);
    ids.extend(payouts.into_iter().map(|part| part.settlement.reference));
    ids.extend(payment.gateway_reversals().map(|reversal| reversal.reference.clone()));
    let has_ended = number <= records.refund.payout.links;
    if has_ended {
        ids.extend(payment.failures.iter().rev().map(|failure| failure.reference.clone()));
    }
    ids
}
