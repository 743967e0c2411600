//! Encoding of clerk records: an approval, and corrected entries.

use stampede_domain::payment::clerk_record::{ClerkRecord, CorrectedEntry, EntryContent};
use stampede_domain::refund::approval::Approval;
use stampede_domain::{LedgerTime, PaymentId, Rupiah};

use super::access::{caller_from_proto, caller_to_proto};
use super::command::paid_amount;
use super::payout::{entry_from_proto, entry_to_proto, optional_reference};
use super::{
    Encoding, append, checked, message, order_id, order_id_bytes, payment_name, place,
    place_to_proto, required,
};
use crate::{StorageError, proto};

const WHAT: &str = "clerk record";

impl Encoding for ClerkRecord {
    fn write(&self, bytes: &mut Vec<u8>) {
        let approval = self.approval.as_ref();
        let record = proto::ApprovalRecord {
            gateway: self.payment.gateway.to_string(),
            payment_id: self.payment.payment_id.to_string(),
            entry: approval.map(|approval| entry_to_proto(&approval.entry)),
            by: approval.map(|approval| caller_to_proto(&approval.by)),
            place: approval.map(|approval| place_to_proto(approval.place)),
            at_ms: approval.map_or(0, |approval| approval.at.0),
            corrected: self.corrected.iter().map(corrected_to_proto).collect(),
        };
        append(bytes, &record);
    }

    fn decode(bytes: &[u8]) -> Result<Self, StorageError> {
        let record: proto::ApprovalRecord = message(WHAT, bytes)?;
        Ok(ClerkRecord {
            payment: payment_name(WHAT, &record.gateway, &record.payment_id)?,
            approval: approval_from_proto(&record)?,
            corrected: record
                .corrected
                .iter()
                .map(corrected_from_proto)
                .collect::<Result<_, _>>()?,
        })
    }
}

fn approval_from_proto(record: &proto::ApprovalRecord) -> Result<Option<Approval>, StorageError> {
    let Some(entry) = &record.entry else { return Ok(None) };
    Ok(Some(Approval {
        entry: entry_from_proto(entry)?,
        by: caller_from_proto(required(WHAT, "by", record.by.as_ref())?)?,
        place: place(WHAT, "place", record.place)?,
        at: LedgerTime(record.at_ms),
    }))
}

fn corrected_to_proto(corrected: &CorrectedEntry) -> proto::CorrectedEntry {
    let named = proto::CorrectedEntry {
        entry: Some(place_to_proto(corrected.entry)),
        payment_id: corrected.payment_id.to_string(),
        aliases: corrected.aliases.iter().map(ToString::to_string).collect(),
        ..Default::default()
    };
    match &corrected.content {
        EntryContent::Payment { order, amount, fee } => proto::CorrectedEntry {
            amount_idr: amount.as_idr(),
            order_id: order_id_bytes(*order),
            fee_idr: fee.as_idr(),
            ..named
        },
        EntryContent::Settlement { amount, reference } => proto::CorrectedEntry {
            amount_idr: amount.as_idr(),
            reference: reference.to_string(),
            ..named
        },
    }
}

fn corrected_from_proto(corrected: &proto::CorrectedEntry) -> Result<CorrectedEntry, StorageError> {
    let id = |text: &String| checked(WHAT, "payment_id", PaymentId::new(text));
    let amount = paid_amount(WHAT, corrected.amount_idr)?;
    let content = match optional_reference(WHAT, &corrected.reference)? {
        Some(reference) => EntryContent::Settlement { amount, reference },
        None => EntryContent::Payment {
            order: order_id(WHAT, &corrected.order_id)?,
            amount,
            fee: Rupiah::from_idr(corrected.fee_idr),
        },
    };

    Ok(CorrectedEntry {
        entry: place(WHAT, "entry", corrected.entry)?,
        payment_id: id(&corrected.payment_id)?,
        aliases: corrected.aliases.iter().map(id).collect::<Result<_, _>>()?,
        content,
    })
}
