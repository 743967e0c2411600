//! Samples of the notes on a refund's attempt, which only feature level 3 stores.

use prost::Message;
use stampede_domain::Refund;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::{AttemptNote, AttemptNotes};
use stampede_storage::codec;
use stampede_storage::codec::Encoding;

use super::refunds;
use crate::support::payment_name;

const RECIPIENT: u64 = 0xf102_0304_0506_0708;

pub(super) fn encodings() -> Vec<(&'static str, Vec<u8>)> {
    let notes = [
        AttemptNote::Recipient(RECIPIENT),
        AttemptNote::Obstacle(None),
        AttemptNote::Obstacle(Some(Obstacle::TemporarilyRefused)),
        AttemptNote::Obstacle(Some(Obstacle::LookUpFailing)),
        AttemptNote::Obstacle(Some(Obstacle::StatusLagging)),
        AttemptNote::Obstacle(Some(Obstacle::NotTraceable)),
        AttemptNote::Obstacle(Some(Obstacle::OutcomeUnknown)),
        AttemptNote::Obstacle(Some(Obstacle::DuplicateRequest)),
    ];
    let mut all = Vec::new();
    for note in notes {
        let command = RefundStep::Note { number: 2, note }.into_command(payment_name(5));
        let stored = codec::command_to_proto(&command);
        assert_eq!(codec::command_from_proto(&stored).unwrap(), command);
        all.push(("note on an attempt", stored.encode_to_vec()));
    }

    let (_, mut refund) = refunds().remove(0);
    let obstacle = Some(Obstacle::OutcomeUnknown);
    refund.payout.notes = AttemptNotes { obstacle, recipient: Some(RECIPIENT) };
    let stored = refund.encode();
    assert_eq!(Refund::decode(&stored).unwrap(), refund);
    all.push(("refund with notes", stored));
    all
}
