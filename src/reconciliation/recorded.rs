//! A payment of the ledger, reduced to what statements and payout files can confirm.

use serde::{Deserialize, Serialize};
use stampede_domain::refund::payout::UNREACHABLE_BATCH;
use stampede_input::gateway::Source;
use stampede_proto::v1::{Payment, ReversalKind, Settlement};

use super::statement::key_of;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recorded {
    pub(super) gateway: String,
    pub(super) payment_id: String,
    pub(super) amount_idr: i64,
    pub(super) at_ms: i64,
    pub(super) aliases: Vec<String>,
    pub(super) transfers: Vec<Transfer>,
    /// The amount that clerks settled and that no reversal covers. A clerk may have paid it through
    /// the gateway.
    pub(super) by_hand_idr: i64,
    /// What is still due of its refund.
    pub(super) due_idr: i64,
    /// The number and reference of the payout link, if the latest attempt is a link.
    pub(super) link: Option<(u32, String)>,
    /// The name of its refund's obstacle. It is empty if there is none, or the refund is parked.
    pub(super) obstacle: String,
    /// The gateway's own records of the same money, which a clerk has corrected as duplicates.
    pub(super) duplicates: Vec<Recorded>,
}

/// Money that went, or may go, back to the buyer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Transfer {
    pub(super) kind: Kind,
    pub(super) reference: String,
    pub(super) amount_idr: i64,
    pub(super) at_ms: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    /// A reversal. An automatic refund is one too.
    Refund,
    Chargeback,
    /// A clerk's settlement.
    ByHand,
    /// The payout of a link. The gateway does not count it as a refund of the payment.
    Link,
    /// A reversal whose money came back.
    Undone,
    /// Any other failed transfer.
    Failed,
    /// An open dispute, which has no amount.
    Dispute,
    /// An automatic refund whose result the leader is still to record.
    OpenRefund,
    OpenLink,
}

impl Kind {
    pub(super) const fn is_reversal(self) -> bool {
        matches!(self, Self::Refund | Self::Chargeback)
    }
}

impl Recorded {
    pub(super) fn from_payment(payment: &Payment) -> Self {
        let name = payment.name.clone().unwrap_or_default();
        let refund = payment.refund.clone().unwrap_or_default();
        let attempt = refund.attempt.unwrap_or_default();
        let is_parked = refund.claim.is_some_and(|claim| claim.batch == UNREACHABLE_BATCH);
        let mut transfers = Vec::new();
        let mut add = |kind, reference: &String, amount_idr, at_ms| {
            let is_link = matches!(kind, Kind::Refund | Kind::ByHand)
                && payment.paid_links.contains(reference);
            let kind = if is_link { Kind::Link } else { kind };
            transfers.push(Transfer { kind, reference: reference.clone(), amount_idr, at_ms });
        };
        for it in &payment.reversals {
            let kind =
                if it.kind() == ReversalKind::Chargeback { Kind::Chargeback } else { Kind::Refund };
            add(kind, &it.reference, it.amount_idr, it.reversed_at_ms);
        }
        let due_idr = if refund.settled.is_none() { refund.amount_idr } else { 0 };
        let mut paid_idr = refund.returned_idr + refund.amount_idr - due_idr;
        let parts =
            refund.parts.into_iter().filter_map(|part| Some((part.settlement?, part.amount_idr)));
        for (Settlement { reference, settled_at_ms, .. }, idr) in
            parts.chain(refund.settled.map(|it| (it, refund.amount_idr)))
        {
            if payment.reversals.iter().all(|reversal| reversal.reference != reference) {
                paid_idr -= if payment.paid_links.contains(&reference) { idr } else { 0 };
                add(Kind::ByHand, &reference, idr, settled_at_ms);
            }
        }
        for it in &payment.failed_transfers {
            add(
                if it.reversal.is_some() { Kind::Undone } else { Kind::Failed },
                &it.reference,
                it.amount_idr,
                it.failed_at_ms,
            );
        }
        payment.open_disputes.iter().for_each(|reference| add(Kind::Dispute, reference, 0, 0));
        if attempt.state == "open" {
            let kind = if attempt.link > 0 { Kind::OpenLink } else { Kind::OpenRefund };
            add(kind, &attempt.reference, attempt.amount_idr, attempt.started_at_ms);
        }
        let paid_by_reversals_idr: i64 =
            payment.reversals.iter().map(|reversal| reversal.refund_part_idr).sum();
        Self {
            gateway: name.gateway,
            payment_id: name.payment_id,
            amount_idr: payment.amount_idr,
            at_ms: payment.recorded_at_ms,
            aliases: payment.aliases.clone(),
            transfers,
            due_idr,
            by_hand_idr: (paid_idr - paid_by_reversals_idr).max(0),
            link: (attempt.link > 0).then_some((attempt.link, attempt.reference)),
            obstacle: if is_parked { String::new() } else { refund.obstacle },
            duplicates: Vec::new(),
        }
    }

    pub(super) fn name(&self) -> String {
        format!("{}/{}", self.gateway, self.payment_id)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.payment_id).chain(&self.aliases)
    }

    /// Returns the transfer for whose reference [`key_of`] gives `key`.
    pub(super) fn transfer(&self, key: &str) -> Option<&Transfer> {
        self.transfers
            .iter()
            .find(|it| !it.reference.is_empty() && key_of(Source::Xendit, &it.reference) == key)
    }

    pub(super) fn transfers_of(&self, kind: Kind) -> impl Iterator<Item = &Transfer> {
        self.transfers.iter().filter(move |it| it.kind == kind)
    }

    pub(super) fn reversals(&self) -> impl Iterator<Item = &Transfer> {
        self.transfers.iter().filter(|it| it.kind.is_reversal())
    }

    /// The sum that its gateway has returned.
    pub(super) fn reversed_idr(&self) -> i64 {
        self.reversals().map(|it| it.amount_idr).sum()
    }
}
