//! Comparison of one row of a payout file with its payment in the ledger.

use stampede_input::gateway::Source;
use stampede_proto::v1::Payment;

use super::{Payout, Status};
use crate::recorded::{Kind, Recorded, Transfer};
use crate::returns;
use crate::statement::key_of;

/// The action that a row needs in the ledger. Each reference is in the ledger's spelling.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Records a payout, or repeats one.
    Pay(String),
    /// The ledger already has the transfer, as a reversal or as the payout of a link.
    Recorded,
    /// The row reports a success, but the ledger knows that the transfer came back.
    CameBack,
    /// Undoes the settlement or the reversal that has this reference.
    Undo(String),
    AlreadyUndone,
    /// Records a failed transfer, so that a late report of the transfer's success settles nothing.
    Remember(String),
    Nothing,
    /// A clerk has to find out which transfer the row means.
    Doubt(String),
}

impl Payout {
    /// Whether the row is a success that can be recorded without reading its payment.
    pub(super) const fn is_plain(&self) -> bool {
        self.has_arrived() && self.link.is_none()
    }

    /// Whether the row is a failure that can be recorded without reading its payment. A return
    /// needs a matching success in the file, because a bank may give the return a new reference.
    pub(super) const fn is_plain_failure(&self) -> bool {
        self.link.is_none()
            && matches!(
                (self.status, self.counterpart),
                (Status::Failed, _) | (Status::Returned, Some(_))
            )
    }

    /// Decides what the row asks of the ledger. `is_at_gateway` means that the row is a gateway's
    /// refund, which a notification may have recorded under another reference.
    pub(super) fn step(&self, payment: &Payment, is_at_gateway: bool) -> Step {
        let recorded = Recorded::from_payment(payment);
        let attempt = payment.refund.as_ref().and_then(|refund| refund.attempt.as_ref());
        let accepted = attempt
            .filter(|it| it.key == self.reference && !it.reference.is_empty())
            .map(|it| &it.reference);
        let exact = |reference: &String| {
            recorded.transfers.iter().find(|it| it.reference == *reference && !reference.is_empty())
        };
        // Xendit's reports drop the prefix of an id. A bank's references are compared as they are.
        let bare = || {
            recorded
                .transfer(&key_of(Source::Xendit, &self.reference))
                .filter(|_| is_at_gateway || self.link.is_some())
        };
        let known = exact(&self.reference).or_else(|| exact(accepted?)).or_else(bare);
        match (self.status, known) {
            (Status::Pending, _) => Step::Nothing,
            (Status::Paid, _) if self.counterpart.is_some() => Step::Nothing,
            (Status::Paid, Some(known)) => self.repeat(known),
            (Status::Paid, None) => self.new_success(&recorded, is_at_gateway),
            (_, Some(known)) => match known.kind {
                Kind::Refund | Kind::Chargeback | Kind::ByHand | Kind::Link => {
                    Step::Undo(known.reference.clone())
                }
                Kind::Undone | Kind::Failed if known.amount_idr > 0 => Step::AlreadyUndone,
                // A payout file ends neither an open attempt nor a dispute. The leader ends the
                // attempt, and the gateway's notification ends the dispute.
                Kind::Undone | Kind::Failed | Kind::Dispute | Kind::OpenRefund | Kind::OpenLink => {
                    Step::Nothing
                }
            },
            (_, None) => self.new_failure(
                &recorded,
                is_at_gateway,
                attempt.is_some_and(|it| it.key == self.reference),
            ),
        }
    }

    fn is_alike(&self, transfer: &Transfer) -> bool {
        self.amount_idr == Some(transfer.amount_idr)
    }

    fn repeat(&self, known: &Transfer) -> Step {
        match known.kind {
            Kind::Undone | Kind::Failed => Step::CameBack,
            Kind::Refund | Kind::Link if self.is_alike(known) => Step::Recorded,
            _ => Step::Pay(known.reference.clone()),
        }
    }

    fn new_success(&self, recorded: &Recorded, is_at_gateway: bool) -> Step {
        // Match a payout link by its number, because a report may show the id of the link's
        // transfer instead of the link's id.
        match (self.link, &recorded.link) {
            (Some(own), Some((latest, reference))) if own == *latest && !reference.is_empty() => {
                let known = recorded.transfers.iter().find(|it| it.reference == *reference);
                return known
                    .map_or_else(|| Step::Pay(reference.clone()), |known| self.repeat(known));
            }
            (Some(own), Some((latest, _))) if own < *latest => {
                return Step::Doubt(format!(
                    "link {own} was replaced by link {latest}: check at Xendit which of them paid"
                ));
            }
            _ => {}
        }
        let count = |kind| {
            recorded.transfers_of(kind).filter(|it| is_at_gateway && self.is_alike(it)).count()
        };
        // Each refund in the ledger explains only one row, so a further row may be a second refund.
        let may_be_second = recorded.due_idr > 0 || count(Kind::Refund) < self.alike;
        let next = "check it at the gateway, then remove the row or record it with `stampede \
                    payment reverse`";
        match (count(Kind::Refund) > 0, count(Kind::Undone) > 0) {
            (true, _) if may_be_second => Step::Doubt(format!(
                "it may be a refund that the ledger has, or a second one: {next}"
            )),
            (true, _) => Step::Recorded,
            (false, true) => {
                Step::Doubt(format!("it may be the refund that the gateway has reversed: {next}"))
            }
            (false, false) => Step::Pay(self.reference.clone()),
        }
    }

    /// Handles a failure whose reference the ledger does not know. The row may still mean a
    /// transfer that the ledger has under another reference.
    fn new_failure(&self, recorded: &Recorded, is_at_gateway: bool, is_attempt: bool) -> Step {
        let may_be_this_transfer = |it: &&Transfer| match (self.link, it.kind) {
            (Some(own), Kind::Link) => recorded
                .link
                .as_ref()
                .is_some_and(|(latest, reference)| own == *latest && *reference == it.reference),
            (None, Kind::ByHand) => self.status == Status::Returned,
            (None, Kind::Refund) => {
                is_at_gateway && (self.is_alike(it) || self.amount_idr.is_none())
            }
            _ => false,
        };
        let is_accounted_for =
            self.counterpart.is_some() && !is_at_gateway && self.link.is_none() || self.is_replaced;
        match recorded.transfers.iter().rfind(may_be_this_transfer).filter(|_| !is_accounted_for) {
            Some(paid) => Step::Doubt(format!(
                "the ledger has the refund as paid by transfer {}, which this row does not name. \
                 If that one came back: {}",
                paid.reference,
                returns::undo(recorded, paid)
            )),
            None if self.reference.is_empty() || is_attempt => Step::Nothing,
            None => Step::Remember(self.reference.clone()),
        }
    }
}
