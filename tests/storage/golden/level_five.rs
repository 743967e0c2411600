//! Samples of what only feature level 5 stores: corrected entries, and the index that a clerk read.

use prost::Message;
use stampede_domain::payment::clerk_record::{ClerkRecord, CorrectedEntry, EntryContent};
use stampede_domain::refund::command::{RefundCommand, RefundStep};
use stampede_domain::{
    Action, Change, Command, OrderId, Place, Refund, Rupiah, SettlementReference,
};
use stampede_storage::codec;
use stampede_storage::codec::Encoding;
use stampede_storage::digest::EncodedRecord;

use super::refunds;
use crate::support::payment_name;

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let entry = Place { log_index: 9, offset: 2 };
    let allow = Command::new(Action::AllowEntry { payment: payment_name(5), entry });
    let retry = Command::from(RefundCommand {
        payment: payment_name(5),
        step: RefundStep::Retry,
        read_index: Some(300),
    });
    let mut all = Vec::new();
    for command in [allow, retry] {
        let stored = codec::command_to_proto(&command);
        assert_eq!(codec::command_from_proto(&stored).unwrap(), command);
        all.push(("clerk's step", stored.encode_to_vec()));
    }

    let (_, mut refund) = refunds().remove(0);
    refund.payout.checked = Some(entry);
    refund.payout.step_index = 301;
    let stored = refund.encode();
    assert_eq!(Refund::decode(&stored).unwrap(), refund);
    all.push(("refund that a clerk has checked", stored));

    let amount = Rupiah::from_idr(24_000);
    let order = OrderId::from_bytes([7; 16]);
    let reference = SettlementReference::new("t-1").unwrap();
    let corrected = |content| CorrectedEntry {
        entry,
        payment_id: payment_name(5).payment_id,
        aliases: vec![payment_name(6).payment_id],
        content,
    };
    let corrected = vec![
        corrected(EntryContent::Payment { order, amount, fee: Rupiah::from_idr(4_000) }),
        corrected(EntryContent::Settlement { amount, reference }),
    ];
    let record = ClerkRecord { payment: payment_name(5), approval: None, corrected };
    all.push((
        "corrected entries",
        EncodedRecord::of(&Change::ClerkRecord(Box::new(record))).value,
    ));
    all
}
