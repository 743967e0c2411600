//! Comparison of the money that went back: one payment's transfers in the ledger with its refunds,
//! chargebacks and payout links in a statement.
//!
//! A statement covers only some days, so the ledger may have transfers that the statement lacks. A
//! command is recommended without conditions only if both sides have the same id. Otherwise the
//! advice tells the clerk to check at the gateway first.

use super::movement::{Movement, Way};
use super::problem::Problem;
use super::recorded::{Kind, Recorded, Transfer};
use super::statement::Entry;
use crate::limits::STATEMENT_TIME_TOLERANCE_MS;

/// A row that the ledger does not reflect, with the next step.
pub(super) type Difference<'a> = (&'a Entry, Problem, String);

/// Returns the command that undoes a transfer.
pub(super) fn undo(payment: &Recorded, transfer: &Transfer) -> String {
    let command = if matches!(transfer.kind, Kind::Chargeback | Kind::Dispute) {
        "payment reinstate"
    } else {
        "refund bounce"
    };
    format!("stampede {command} {} --reference {}", payment.name(), transfer.reference)
}

/// Like [`undo`], for a transfer that the statement does not identify.
pub(super) fn undo_if_confirmed(payment: &Recorded, transfer: &Transfer) -> String {
    format!(
        "if the gateway confirms that the buyer does not have this money: {}",
        undo(payment, transfer)
    )
}

/// One payment and its rows.
pub(super) struct Returns<'a, 'b> {
    pub(super) payment: &'a Recorded,
    pub(super) rows: &'b [&'a Entry],
}

impl<'a> Returns<'a, '_> {
    pub(super) fn differences(&self) -> Vec<Difference<'a>> {
        let failures = self
            .rows
            .iter()
            .filter(|row| row.movement.is_failure())
            .filter_map(|row| self.failure(row));
        let links = self.rows.iter().filter(|row| row.is_link() && row.movement == Movement::Sent);
        failures
            .chain(links.filter_map(|row| self.paid_link(row)))
            .chain(self.shortfall())
            .collect()
    }

    fn named(&self, row: &Entry) -> Option<&'a Transfer> {
        self.payment.transfer(row.transfer.as_ref()?)
    }

    /// Returns the rows in which money left the seller. Transfers that the ledger has recorded as
    /// having come back are left out.
    fn debits(&self) -> impl Iterator<Item = &'a Entry> {
        let has_failed = |row: &Entry| {
            self.named(row).is_some_and(|it| matches!(it.kind, Kind::Undone | Kind::Failed))
        };
        self.rows.iter().copied().filter(move |row| {
            row.takes_money() && row.movement != Movement::Sending && !has_failed(row)
        })
    }

    /// Returns a lower bound of what the gateway has returned. The payment's status and the rows of
    /// its refunds describe the same money, so the larger amount counts, not their sum.
    fn returned_idr(&self) -> i64 {
        let by_status = self.debits().map(|row| match row.movement {
            Movement::Reversed | Movement::Denied => row.amount_idr.min(self.payment.amount_idr),
            _ => 1,
        });
        let by_rows =
            self.debits().filter(|row| row.movement.is_transfer()).map(|row| row.amount_idr);
        by_rows.fold(0, i64::saturating_add).max(by_status.max().unwrap_or(0))
    }

    /// Reports a failed transfer that the ledger still counts.
    fn failure(&self, row: &'a Entry) -> Option<Difference<'a>> {
        let is_sent_again = |it: &&Entry| {
            let is_same_transfer = it.transfer.is_some() && it.transfer == row.transfer;
            let is_same_link = row.is_link() && it.way == row.way;
            it.movement == Movement::Sent && (is_same_transfer || is_same_link)
        };
        if self.rows.iter().any(is_sent_again) {
            return None;
        }
        let (transfer, next) = match self.named(row) {
            Some(transfer) => (transfer, undo(self.payment, transfer)),
            None => self
                .likely_transfer(row)
                .map(|transfer| (transfer, undo_if_confirmed(self.payment, transfer)))?,
        };
        match transfer.kind {
            Kind::Chargeback | Kind::Dispute => Some((row, Problem::ChargebackUndone, next)),
            Kind::Refund | Kind::ByHand | Kind::Link => Some((row, Problem::RefundFailed, next)),
            Kind::Undone | Kind::Failed | Kind::OpenRefund | Kind::OpenLink => None,
        }
    }

    /// Returns the transfer that a failed row probably means, although their ids differ.
    fn likely_transfer(&self, row: &Entry) -> Option<&'a Transfer> {
        let payment = self.payment;
        if let Way::Link(number) = row.way {
            let (_, reference) = payment.link.as_ref().filter(|(link, _)| *link == number)?;
            return payment.transfers_of(Kind::Link).find(|it| it.reference == *reference);
        }
        let is_alike = |it: &&Transfer| it.amount_idr == row.amount_idr;
        // A refund that the ledger recorded well after the row is a new attempt. A refund that was
        // recorded well before the row can match only if the row says that its money came back.
        let matches_in_time = |it: &&Transfer| {
            let is_recent = row.movement == Movement::CameBack
                || it.at_ms >= row.time.start - STATEMENT_TIME_TOLERANCE_MS;
            row.way == Way::Chargeback
                || is_recent && it.at_ms < row.time.end + STATEMENT_TIME_TOLERANCE_MS
        };
        let is_spare = payment.reversed_idr() - self.returned_idr() >= row.amount_idr;
        let kind = if row.way == Way::Chargeback { Kind::Chargeback } else { Kind::Refund };
        let undone = payment.transfers_of(Kind::Undone).find(is_alike);
        let reversal = || {
            payment.transfers_of(kind).filter(is_alike).find(matches_in_time).filter(|_| is_spare)
        };
        undone
            .or_else(reversal)
            .or_else(|| payment.transfers_of(Kind::Dispute).find(|_| kind == Kind::Chargeback))
    }

    /// Reports a paid link that the ledger does not know. The ledger normally has every link up to
    /// the latest, with its result.
    fn paid_link(&self, row: &'a Entry) -> Option<Difference<'a>> {
        let is_link = |it: &Transfer| {
            matches!(it.kind, Kind::Link | Kind::OpenLink) && it.amount_idr == row.amount_idr
        };
        let has_bounced =
            |it: &Transfer| it.kind == Kind::Failed && it.amount_idr == row.amount_idr;
        let is_known = self.named(row).is_some()
            || self.payment.transfers.iter().any(|it| is_link(it) || has_bounced(it));
        let next =
            "pay nothing more for it, and give this report to `stampede refund settle --file`";
        (!is_known).then(|| (row, Problem::LinkNotRecorded, next.to_owned()))
    }

    /// Reports money that the gateway has returned beyond what the ledger has.
    fn shortfall(&self) -> Option<Difference<'a>> {
        let payment = self.payment;
        let row = self.debits().max_by_key(|row| (self.named(row).is_none(), row.location))?;
        let is_chargeback = self.debits().any(|row| row.way == Way::Chargeback);
        let sum = |kind| payment.transfers_of(kind).map(|it| it.amount_idr).sum::<i64>();
        // The statement may be too old to show that a reversal was undone. So an undone reversal
        // still explains a debit, unless a row already accounts for it.
        let shown = self.rows.iter().filter(|it| {
            it.movement.is_failure() || self.named(it).is_some_and(|it| it.kind == Kind::Undone)
        });
        let shown_idr = shown.map(|row| row.amount_idr).fold(0, i64::saturating_add);
        let undone_idr = sum(Kind::Undone).saturating_sub(shown_idr).max(0);
        // A clerk's settlement or an open automatic refund can explain a refund in the statement,
        // but never a chargeback.
        let refunds_idr =
            if is_chargeback { 0 } else { payment.by_hand_idr + sum(Kind::OpenRefund) };
        let known_idr = payment.reversed_idr() + undone_idr + refunds_idr;
        let missing_idr = Some(self.returned_idr() - known_idr).filter(|idr| *idr > 0)?;

        let is_exact = self.debits().any(|row| row.movement != Movement::PartlyReversed);
        let kind = if is_chargeback { "chargeback" } else { "refund" };
        let amount = if is_exact { missing_idr.to_string() } else { "RUPIAH".to_owned() };
        let reverse = |id| {
            format!(
                "stampede payment reverse {} --kind {kind} --amount-idr {amount} --reference {id}",
                payment.name()
            )
        };
        if let Some(dispute) = payment.transfers_of(Kind::Dispute).find(|_| is_chargeback) {
            return Some((
                row,
                Problem::DisputeOpen,
                format!("once the dispute is lost: {}", reverse(dispute.reference.as_str())),
            ));
        }
        let problem =
            if known_idr == 0 { Problem::ReversalNotRecorded } else { Problem::ReversalTooSmall };
        Some((
            row,
            problem,
            format!(
                "resend its notification, or check it at the gateway and run: {}",
                reverse("ID")
            ),
        ))
    }
}
