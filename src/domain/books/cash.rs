//! Cash accounts: the place that a movement's money entered or left.
//!
//! Money is booked under the gateway of its payment, but may go back by another route. The route
//! is read from the audit trail on demand, so movements that an earlier release stored have one.

use super::movement::Movement;
use crate::command::{Action, Command};
use crate::decision::Outcome;
use crate::ledger::LedgerView;
use crate::names::{Gateway, Place, SettlementReference};
use crate::payment::Payment;
use crate::refund::command::RefundOutcome;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CashAccount {
    /// The gateway of the payment.
    Gateway(Gateway),
    /// The balance from which payout links are paid.
    Links,
    /// The account from which clerks pay refunds.
    Bank,
}

impl CashAccount {
    pub fn name(&self) -> &str {
        match self {
            Self::Gateway(gateway) => gateway.as_str(),
            Self::Links => "xendit",
            Self::Bank => "bank",
        }
    }
}

/// The facts by which a clerk finds a movement in a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CashFlow {
    pub account: CashAccount,
    pub reference: Option<SettlementReference>,
}

impl Movement {
    /// Returns `None` if the balance did not change. `executed_at` reads a command and its outcome
    /// from the audit trail.
    ///
    /// # Errors
    /// The view or the audit trail could not be read.
    pub fn cash_flow<V: LedgerView>(
        &self,
        view: &V,
        executed_at: impl Fn(Place) -> Result<(Command, Outcome), V::Error>,
    ) -> Result<Option<CashFlow>, V::Error> {
        let Some(name) = &self.payment else { return Ok(None) };
        if self.amounts.balance() == 0 {
            return Ok(None);
        }

        let account = CashAccount::Gateway(name.gateway.clone());
        let mut at_gateway = CashFlow { account, reference: self.reference.clone() };
        if self.kind.is_routine() {
            return Ok(Some(at_gateway));
        }

        // A movement that undoes an earlier command has the account of that command.
        let (mut command, outcome) = executed_at(self.place)?;
        if let Outcome::EntryCorrected(correction) = &outcome {
            let (corrected, its_outcome) = executed_at(correction.entry)?;
            command = corrected;
            if let Outcome::PaymentReversed(reversed) = &its_outcome {
                at_gateway.reference = Some(reversed.reversal.reference.clone());
            }
        }
        if let Outcome::Refund(outcome) = &outcome
            && let RefundOutcome::TransferFailed(failed) = &**outcome
        {
            let Some(reversal) = &failed.failure.reversal else {
                // The failure of a settlement does not say where the settlement is in the log.
                let links = view.get::<Payment>(name)?.map(|it| it.paid_links).unwrap_or_default();
                let reference = &failed.failure.reference;
                return Ok(Some(payout(reference, links.contains(reference))));
            };
            (command, _) = executed_at(reversal.place)?;
        }

        let Some(transfer) = command.action.as_settlement() else {
            return Ok(Some(at_gateway));
        };
        let is_link = matches!(command.action, Action::Refund(_));
        Ok(Some(payout(transfer.reference, is_link)))
    }
}

fn payout(reference: &SettlementReference, is_link: bool) -> CashFlow {
    let account = if is_link { CashAccount::Links } else { CashAccount::Bank };
    CashFlow { account, reference: Some(reference.clone()) }
}
