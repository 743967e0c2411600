//! Encoding of what the ledger stores about the payout of refunds: its progress, its policy and the
//! entries that clerks approve.

use stampede_domain::refund::approval::ManualEntry;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{
    Attempt, AttemptNotes, AttemptState, Channel, Claim, PaidPart, Payout,
};
use stampede_domain::refund::policy::{Payouts, RefundPolicy};
use stampede_domain::refund::waits::Waits;
use stampede_domain::{
    LedgerTime, ReversalKind, ReversedAmount, Rupiah, Settlement, SettlementReference,
};

use super::access::{caller_from_proto, caller_to_proto};
use super::command::paid_amount;
use super::payment::reversal_kind;
use super::{checked, corrupt, order_id, order_id_bytes, place, place_to_proto, required};
use crate::proto::manual_entry::{self, Entry};
use crate::proto::stated_amount::Amount;
use crate::{StorageError, proto};

pub(super) fn reference(what: &str, text: &str) -> Result<SettlementReference, StorageError> {
    checked(what, "reference", SettlementReference::new(text))
}

pub(super) fn optional_reference(
    what: &str,
    text: &str,
) -> Result<Option<SettlementReference>, StorageError> {
    (!text.is_empty()).then(|| reference(what, text)).transpose()
}

pub(super) fn obstacle(what: &str, name: &str) -> Result<Obstacle, StorageError> {
    Obstacle::named(name).ok_or_else(|| corrupt(what, format_args!("obstacle {name:?} is unknown")))
}

pub(super) fn optional_obstacle(what: &str, name: &str) -> Result<Option<Obstacle>, StorageError> {
    (!name.is_empty()).then(|| obstacle(what, name)).transpose()
}

pub(super) fn obstacle_to_proto(obstacle: Option<Obstacle>) -> String {
    obstacle.map_or("", Obstacle::name).to_owned()
}

pub(super) fn settlement_to_proto(settled: &Settlement) -> proto::Settlement {
    let reference = settled.reference.to_string();
    let place = Some(place_to_proto(settled.place));
    proto::Settlement { reference, place, at_ms: settled.at.0 }
}

pub(super) fn settlement_from_proto(
    what: &str,
    settled: &proto::Settlement,
) -> Result<Settlement, StorageError> {
    Ok(Settlement {
        reference: checked(
            what,
            "settled.reference",
            SettlementReference::new(&settled.reference),
        )?,
        place: place(what, "settled.place", settled.place)?,
        at: LedgerTime(settled.at_ms),
    })
}

/// Returns `None` for the default, so that the encoding of a refund is unchanged below feature
/// level 2.
pub(super) fn payout_to_proto(payout: &Payout) -> Option<proto::Payout> {
    let attempt = |attempt: &Attempt| proto::Attempt {
        number: attempt.number,
        link: attempt.channel.link(),
        amount_idr: attempt.amount.as_idr(),
        state: attempt.state.name().to_owned(),
        started: Some(place_to_proto(attempt.started)),
        started_at_ms: attempt.started_at.0,
        sends: attempt.sends,
        sent_at_ms: attempt.sent_at.0,
        reference: attempt.reference.as_ref().map(ToString::to_string).unwrap_or_default(),
    };
    let claim = |claim: &Claim| proto::Claim {
        batch: claim.batch.to_string(),
        clerk: claim.clerk.as_ref().map(caller_to_proto),
        place: Some(place_to_proto(claim.place)),
        at_ms: claim.at.0,
        amount_idr: claim.amount.as_idr(),
    };
    let part = |part: &PaidPart| proto::PaidPart {
        settlement: Some(settlement_to_proto(&part.settlement)),
        amount_idr: part.amount.as_idr(),
    };
    (*payout != Payout::default()).then(|| proto::Payout {
        attempt: payout.attempt.as_ref().map(attempt),
        claim: payout.claim.as_ref().map(claim),
        obstacle: obstacle_to_proto(payout.obstacle),
        failures: payout.failures,
        links: payout.links,
        is_released: payout.is_released,
        has_bounced: payout.has_bounced,
        revisions: payout.revisions,
        parts: payout.parts.iter().map(part).collect(),
        noted_obstacle: obstacle_to_proto(payout.notes.obstacle),
        noted_recipient: payout.notes.recipient,
        checked: payout.checked.map(place_to_proto),
        step_index: payout.step_index,
    })
}

pub(super) fn payout_from_proto(payout: &proto::Payout) -> Result<Payout, StorageError> {
    let what = "payout of a refund";
    let claim = |claim: &proto::Claim| {
        Ok::<_, StorageError>(Claim {
            batch: reference(what, &claim.batch)?,
            clerk: claim.clerk.as_ref().map(caller_from_proto).transpose()?,
            place: place(what, "claim.place", claim.place)?,
            at: LedgerTime(claim.at_ms),
            amount: paid_amount(what, claim.amount_idr)?,
        })
    };
    let part = |part: &proto::PaidPart| {
        let settlement =
            settlement_from_proto(what, required(what, "settlement", part.settlement.as_ref())?)?;
        Ok::<_, StorageError>(PaidPart { settlement, amount: paid_amount(what, part.amount_idr)? })
    };
    Ok(Payout {
        attempt: payout.attempt.as_ref().map(attempt_from_proto).transpose()?,
        claim: payout.claim.as_ref().map(claim).transpose()?,
        obstacle: optional_obstacle(what, &payout.obstacle)?,
        failures: payout.failures,
        links: payout.links,
        is_released: payout.is_released,
        has_bounced: payout.has_bounced,
        revisions: payout.revisions,
        parts: payout.parts.iter().map(part).collect::<Result<_, _>>()?,
        notes: AttemptNotes {
            obstacle: optional_obstacle(what, &payout.noted_obstacle)?,
            recipient: payout.noted_recipient,
        },
        checked: payout.checked.map(|at| place(what, "checked", Some(at))).transpose()?,
        step_index: payout.step_index,
    })
}

fn attempt_from_proto(attempt: &proto::Attempt) -> Result<Attempt, StorageError> {
    let what = "attempt";
    Ok(Attempt {
        number: attempt.number,
        channel: Channel::from_link(attempt.link),
        amount: paid_amount(what, attempt.amount_idr)?,
        state: required(what, "a known state", attempt.state.parse::<AttemptState>().ok())?,
        started: place(what, "started", attempt.started)?,
        started_at: LedgerTime(attempt.started_at_ms),
        sends: attempt.sends,
        sent_at: LedgerTime(attempt.sent_at_ms),
        reference: optional_reference(what, &attempt.reference)?,
    })
}

pub(super) fn policy_to_proto(policy: &RefundPolicy) -> proto::RefundPolicy {
    let RefundPolicy {
        version,
        midtrans,
        xendit,
        payout_links,
        is_dry_run,
        daily_cap,
        second_clerk_above,
    } = *policy;
    let daily_cap_idr = daily_cap.as_idr();
    let second_clerk_above_idr = second_clerk_above.map(Rupiah::as_idr);
    proto::RefundPolicy {
        version,
        midtrans,
        xendit,
        payout_links,
        is_dry_run,
        daily_cap_idr,
        second_clerk_above_idr,
    }
}

pub(super) fn policy_from_proto(policy: &proto::RefundPolicy) -> RefundPolicy {
    let proto::RefundPolicy {
        version,
        midtrans,
        xendit,
        payout_links,
        is_dry_run,
        daily_cap_idr,
        second_clerk_above_idr,
    } = *policy;
    let daily_cap = Rupiah::from_idr(daily_cap_idr);
    let second_clerk_above = second_clerk_above_idr.map(Rupiah::from_idr);
    RefundPolicy {
        version,
        midtrans,
        xendit,
        payout_links,
        is_dry_run,
        daily_cap,
        second_clerk_above,
    }
}

/// Returns `None` for the default, so that the encoding of the totals is unchanged below feature
/// level 2.
pub(super) fn totals_to_proto(payouts: &Payouts) -> Option<proto::Payouts> {
    let Payouts { policy, day, spent, reopened, waits } = *payouts;
    (*payouts != Payouts::default()).then(|| proto::Payouts {
        policy: Some(policy_to_proto(&policy)),
        day,
        spent_idr: spent.as_idr(),
        reopened,
        wait_counts: if waits == Waits::default() { Vec::new() } else { waits.counts.to_vec() },
        wait_sum_ms: waits.sum_ms,
    })
}

pub(super) fn totals_from_proto(payouts: &proto::Payouts) -> Result<Payouts, StorageError> {
    let policy =
        policy_from_proto(required("totals record", "payouts.policy", payouts.policy.as_ref())?);
    let counts = match payouts.wait_counts.as_slice() {
        [] => Waits::default().counts,
        counts => counts
            .try_into()
            .map_err(|_| corrupt("totals record", "payouts.wait_counts has the wrong length"))?,
    };
    let waits = Waits { counts, sum_ms: payouts.wait_sum_ms };
    Ok(Payouts {
        policy,
        day: payouts.day,
        spent: Rupiah::from_idr(payouts.spent_idr),
        reopened: payouts.reopened,
        waits,
    })
}

pub(super) fn stated_to_proto(amount: ReversedAmount) -> proto::StatedAmount {
    let amount = match amount {
        ReversedAmount::Part(part) => Some(Amount::PartIdr(part.as_idr())),
        ReversedAmount::Total(total) => Some(Amount::TotalIdr(total.as_idr())),
        ReversedAmount::Whole => None,
    };
    proto::StatedAmount { amount }
}

pub(super) fn stated_from_proto(
    what: &str,
    stated: Option<proto::StatedAmount>,
) -> Result<ReversedAmount, StorageError> {
    Ok(match required(what, "amount", stated)?.amount {
        Some(Amount::PartIdr(idr)) => ReversedAmount::Part(paid_amount(what, idr)?),
        Some(Amount::TotalIdr(idr)) => ReversedAmount::Total(paid_amount(what, idr)?),
        None => ReversedAmount::Whole,
    })
}

pub(super) fn entry_to_proto(entry: &ManualEntry) -> proto::ManualEntry {
    let entry = match entry {
        ManualEntry::Payment { order, amount } => Entry::Payment(manual_entry::Payment {
            order_id: order_id_bytes(*order),
            amount_idr: amount.as_idr(),
        }),
        ManualEntry::Settlement { amount, reference } => {
            Entry::Settlement(manual_entry::Settlement {
                amount_idr: amount.as_idr(),
                reference: reference.to_string(),
            })
        }
        ManualEntry::Correction { entry } => Entry::Correction(place_to_proto(*entry)),
        ManualEntry::Reversal { reference, kind, amount } => {
            Entry::Reversal(manual_entry::Reversal {
                reference: reference.to_string(),
                is_chargeback: *kind == ReversalKind::Chargeback,
                amount: Some(stated_to_proto(*amount)),
            })
        }
        ManualEntry::FailedTransfer { reference } => Entry::FailedTransfer(reference.to_string()),
        ManualEntry::AbandonedAttempt { number } => Entry::AbandonedAttempt(*number),
    };
    proto::ManualEntry { entry: Some(entry) }
}

pub(super) fn entry_from_proto(entry: &proto::ManualEntry) -> Result<ManualEntry, StorageError> {
    let what = "approved entry";
    Ok(match required(what, "kind", entry.entry.as_ref())? {
        Entry::Payment(it) => ManualEntry::Payment {
            order: order_id(what, &it.order_id)?,
            amount: paid_amount(what, it.amount_idr)?,
        },
        Entry::Settlement(it) => ManualEntry::Settlement {
            amount: paid_amount(what, it.amount_idr)?,
            reference: reference(what, &it.reference)?,
        },
        Entry::Correction(entry) => {
            ManualEntry::Correction { entry: place(what, "correction", Some(*entry))? }
        }
        Entry::Reversal(it) => ManualEntry::Reversal {
            reference: reference(what, &it.reference)?,
            kind: reversal_kind(it.is_chargeback),
            amount: stated_from_proto(what, it.amount)?,
        },
        Entry::FailedTransfer(text) => {
            ManualEntry::FailedTransfer { reference: reference(what, text)? }
        }
        Entry::AbandonedAttempt(number) => ManualEntry::AbandonedAttempt { number: *number },
    })
}
