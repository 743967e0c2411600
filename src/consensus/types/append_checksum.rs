//! Checksums of AppendEntries requests.
//!
//! A flipped bit would look like a fork, whether it is in an entry, in the vote or in a log
//! position. So the checksum covers the vote, the positions, and the checksum of each entry.

use stampede_storage::LogPosition;
use stampede_storage::codec::matches_checksum;

use crate::proto::AppendRequest;

/// Adds the checksum to a request whose other fields are final.
pub(crate) fn add(mut request: AppendRequest) -> AppendRequest {
    request.checksum = Some(compute(&request));
    request
}

/// Whether the request is as its leader made it.
///
/// Every entry must have a checksum too. A log may hold entries without one, but the leader
/// computes it when it reads them.
pub(crate) fn is_intact(request: &AppendRequest) -> bool {
    request.checksum == Some(compute(request)) && request.entries.iter().all(matches_checksum)
}

/// Computes the checksum over a list of fields that must never change. A checksum of the encoded
/// request would not work, because a node drops the fields that a newer version adds.
fn compute(request: &AppendRequest) -> u32 {
    let mut crc = Crc(0);
    let vote = request.vote.unwrap_or_default();
    crc.add(vote.term);
    crc.add(vote.node_id);
    crc.add(u64::from(vote.committed));
    crc.add_position(request.previous);
    crc.add_position(request.leader_commit);
    crc.add(u64::from(request.refuses_new_orders));
    crc.add(request.unanswered_ms);
    crc.add_optional(request.match_index);
    crc.add(request.entries.len() as u64);
    for entry in &request.entries {
        crc.add_optional(entry.checksum.map(u64::from));
    }
    for mark in &request.marks {
        crc.add(mark.node_id);
        crc.add(mark.entries);
        crc.add(mark.start);
    }
    crc.0
}

/// A running CRC-32C of numbers.
struct Crc(u32);

impl Crc {
    fn add(&mut self, number: u64) {
        self.0 = crc32c::crc32c_append(self.0, &number.to_le_bytes());
    }

    fn add_optional(&mut self, number: Option<u64>) {
        self.add(u64::from(number.is_some()));
        self.add(number.unwrap_or_default());
    }

    fn add_position(&mut self, position: Option<LogPosition>) {
        self.add_optional(position.map(|position| position.term));
        self.add_optional(position.map(|position| position.index));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use openraft::entry::RaftEntry as _;
    use prost::Message as _;
    use stampede_domain::{AccountId, Action, Command, LedgerTime, OrderId, Quantity, SeriesCode};
    use stampede_storage::proto::MemberMark;
    use stampede_storage::{CommandBatch, Vote};

    use super::*;
    use crate::types::{Batch, Entry, Membership, log_id, wire};

    fn heartbeat() -> AppendRequest {
        AppendRequest {
            vote: Some(Vote { term: 3, node_id: 1, committed: true }),
            previous: Some(LogPosition { term: 2, index: 299 }),
            leader_commit: Some(LogPosition { term: 2, index: 298 }),
            refuses_new_orders: true,
            unanswered_ms: 40,
            match_index: Some(297),
            marks: vec![MemberMark { node_id: 2, entries: 296, start: 9 }],
            ..AppendRequest::default()
        }
    }

    fn with_entries() -> AppendRequest {
        let order = Command::new(Action::PlaceOrder {
            order: OrderId::from_bytes([7; 16]),
            account: AccountId::new("buyer").unwrap(),
            series: SeriesCode::new("CPN").unwrap(),
            quantity: Quantity::new(2).unwrap(),
        });
        let batch = Batch::proposed(CommandBatch::new(LedgerTime(1), vec![order; 5]));
        let membership = Membership::new_with_defaults(vec![BTreeSet::from([1, 2, 3])], [4]);
        let entries = [
            Entry::new_blank(log_id(3, 300)),
            Entry::new_normal(log_id(3, 301), batch),
            Entry::new_membership(log_id(3, 302), membership),
        ];
        AppendRequest { entries: entries.iter().map(wire::entry_to_wire).collect(), ..heartbeat() }
    }

    #[test]
    fn every_flipped_bit_of_an_append_is_refused() {
        for request in [heartbeat(), with_entries()].map(add) {
            assert!(is_intact(&request));
            let sent = request.encode_to_vec();
            for bit in 0..8 * sent.len() {
                let mut damaged = sent.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let Ok(received) = AppendRequest::decode(damaged.as_slice()) else { continue };
                // Protobuf reads every number but 0 as true, so a flip may change nothing.
                let is_unchanged = received == request;
                assert_eq!(is_intact(&received), is_unchanged, "bit {bit}");
            }
        }
    }

    #[test]
    fn append_without_checksums_is_refused() {
        assert!(!is_intact(&heartbeat()));

        let mut request = with_entries();
        assert!(!is_intact(&request));
        for entry in &mut request.entries {
            entry.checksum = None;
        }
        assert!(!is_intact(&request));
        assert!(!is_intact(&add(request)));
    }

    #[test]
    fn entry_that_was_stored_without_a_checksum_is_sent_with_one() {
        let mut request = with_entries();
        for entry in &mut request.entries {
            entry.checksum = None;
            let stored = wire::entry_from_record(&entry.encode_to_vec().into()).unwrap();
            *entry = wire::entry_to_wire(&stored);
        }
        assert!(is_intact(&add(request)));
    }

    #[test]
    fn checksum_is_frozen() {
        let mut request = heartbeat();
        request.entries.push(wire::entry_to_wire(&Entry::new_blank(log_id(3, 300))));
        assert_eq!(compute(&request), 0xcdde_9d60);
    }
}
