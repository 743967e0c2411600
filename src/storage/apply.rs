//! Application of committed entries to a ledger. The RocksDB store and the simulated store share
//! this code, so they compute the same ledger time, state digest and audit records.

use stampede_domain as domain;
use stampede_domain::books::Movement;
use stampede_domain::ledger::Edit;
use stampede_domain::{
    Change, Event, Executed, FeatureLevel, LedgerView, OrderId, OrderState, Outcome, Overlay,
    Place, Reply,
};

use super::audit_record::AuditHash;
use super::codec::{AuditBodyRef, Expired, encode_audit_parts};
use super::digest::EncodedRecord;
use super::{AppliedMembership, CommandBatch, CommittedEntry, EntryBody, LedgerMeta, keys};
use crate::Membership;

/// The net effect of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedEntry {
    /// One reply per command. Empty for blank and membership entries.
    pub replies: Vec<Reply>,
    /// One edit per changed record.
    pub edits: Vec<Edit>,
    /// `records[i]` is the stored form of the record after `edits[i]`.
    pub records: Vec<EncodedRecord>,
    /// The stored form of the entry's audit record.
    pub audit: EncodedRecord,
}

/// Applies `entry` to `overlay` and updates the position, membership, digest and audit head in
/// `meta`. The commands are decided by the rules of the feature level in `meta`. Writes nothing to
/// disk.
///
/// Use this for a ledger in memory. Such a ledger stores no bytes, so each old record is encoded
/// again to remove it from the digest.
///
/// # Errors
/// The view could not be read. The caller must then discard `overlay` and `meta`.
pub fn apply_entry<V: LedgerView>(
    overlay: &mut Overlay<'_, V>,
    meta: &mut LedgerMeta,
    entry: &CommittedEntry,
) -> Result<AppliedEntry, V::Error> {
    let DecidedEntry { replies, audit, .. } = decide_entry(overlay, meta, entry)?;
    let edits = overlay.take_edits();
    let records: Vec<_> = edits.iter().map(|edit| EncodedRecord::of(&edit.after)).collect();

    for (edit, new) in edits.iter().zip(&records) {
        // Totals that are all zero have an empty encoding, and were never stored.
        let old = edit.before.as_ref().map(|before| EncodedRecord::of(before).value);
        let old = old.filter(|value| !value.is_empty());
        meta.digest.replace(&new.key, old.as_deref(), &new.value);
    }

    Ok(AppliedEntry { replies, edits, records, audit })
}

/// An [`AppliedEntry`] whose edits are still in the overlay.
pub(super) struct DecidedEntry {
    pub(super) replies: Vec<Reply>,
    pub(super) audit: EncodedRecord,
    pub(super) movements: Vec<Movement>,
    pub(super) expired: Vec<Expired>,
}

/// Like [`apply_entry`], but the caller must update the digest with the edits.
pub(super) fn decide_entry<V: LedgerView>(
    overlay: &mut Overlay<'_, V>,
    meta: &mut LedgerMeta,
    entry: &CommittedEntry,
) -> Result<DecidedEntry, V::Error> {
    let mut replies = Vec::new();
    let mut expired = Vec::new();
    let mut movements = Vec::new();
    let mut cluster_outcome = None;

    match &entry.body {
        EntryBody::Blank => {}
        EntryBody::Commands(batch) => {
            (replies, expired) = apply_batch(
                overlay,
                meta.cluster.level,
                entry.position.index,
                batch,
                &mut movements,
            )?;
            debug_assert_eq!(replies.len(), batch.commands.len(), "each command has one reply");

            if replies.first().is_some_and(|reply| reply.outcome == Outcome::RestoreRecorded) {
                // Drop the old cluster's join tokens, so that no node can join the new cluster with
                // them.
                meta.cluster.tokens.clear();
                std::sync::Arc::make_mut(&mut meta.cluster.access).node_keys.forget_members();
            }

            if let Some(command) = &batch.cluster {
                let now = overlay.totals()?.ledger_time;
                let members = applied_ids(meta);
                cluster_outcome = Some(meta.cluster.apply(command, members.as_deref(), now));
            }
        }
        EntryBody::Membership(membership) => {
            let before = applied_ids(meta);
            let sets = membership.voter_sets.iter();
            let voters: Vec<u64> = sets.flat_map(|set| &set.node_ids).copied().collect();
            meta.cluster.on_membership_change(before.as_deref(), &member_ids(membership), &voters);
            meta.membership = Some(AppliedMembership {
                position: Some(entry.position),
                membership: Some(membership.clone()),
            });
        }
    }
    meta.applied = Some(entry.position);

    let ledger_time = overlay.totals()?.ledger_time;
    let body = match &entry.body {
        EntryBody::Blank => AuditBodyRef::Blank,
        EntryBody::Commands(batch) => AuditBodyRef::Commands {
            batch,
            replies: replies.iter().collect(),
            expired: expired.iter().map(|(offset, orders)| (*offset, orders.as_slice())).collect(),
            cluster: cluster_outcome,
        },
        EntryBody::Membership(membership) => AuditBodyRef::Membership(membership),
    };
    let value = encode_audit_parts(entry.position, meta.audit_head, ledger_time, body);
    let audit = EncodedRecord { key: keys::audit(entry.position.index), value };

    let head = AuditHash::of(&audit.value);
    meta.digest.replace_audit_head(meta.audit_head, head);
    meta.audit_head = head;
    Ok(DecidedEntry { replies, audit, movements, expired })
}

fn apply_batch<V: LedgerView>(
    overlay: &mut Overlay<'_, V>,
    level: FeatureLevel,
    log_index: u64,
    batch: &CommandBatch,
    movements: &mut Vec<Movement>,
) -> Result<(Vec<Reply>, Vec<Expired>), V::Error> {
    overlay.reserve(batch.commands.len());
    let (now, clock) = domain::clamp_time(overlay, batch.proposed_at)?;
    debug_assert!(now >= batch.proposed_at, "the ledger's time is not behind an applied entry");
    if let Some(clock) = clock {
        overlay.absorb(clock)?;
    }

    let mut replies = Vec::with_capacity(batch.commands.len());
    let mut all_expired = Vec::new();
    for (offset, command) in (0..).zip(&batch.commands) {
        let place = Place { log_index, offset };
        let decision = domain::apply(overlay, level, place, now, command)?;

        let outcome = &decision.reply.outcome;
        let is_refused = matches!(outcome, Outcome::Refused(_));
        debug_assert!(
            is_refused || decision.reply.replayed || Event::new(&command.action, outcome).is_some(),
            "{command:?} has an event for {outcome:?}"
        );

        // A refused void may change an order that expired earlier.
        let expired: Vec<OrderId> = decision.changes.iter().filter_map(expired_order).collect();
        if !is_refused && !expired.is_empty() {
            all_expired.push((offset, expired));
        }
        if let Some(executed) = Executed::new(command, &decision.reply, now) {
            movements.extend(executed.routine_movement());
            movements.extend(executed.measured_movement(&*overlay, &decision.changes)?);
        }

        for change in decision.changes {
            overlay.absorb(change)?;
        }
        replies.push(decision.reply);
    }

    Ok((replies, all_expired))
}

/// Returns the order that `change` expires, if any. No client receives a reply for an expiry, so
/// the audit record lists these orders.
fn expired_order(change: &Change) -> Option<OrderId> {
    match change.in_ledger().1 {
        Change::Order(order) if matches!(order.state, OrderState::Expired { .. }) => Some(order.id),
        _ => None,
    }
}

/// Returns the ids in the applied membership, if there is one.
fn applied_ids(meta: &LedgerMeta) -> Option<Vec<u64>> {
    meta.membership.as_ref()?.membership.as_ref().map(member_ids)
}

fn member_ids(membership: &Membership) -> Vec<u64> {
    membership.nodes.iter().map(|node| node.node_id).collect()
}
