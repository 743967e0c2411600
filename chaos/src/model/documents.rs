//! Model rules for stamps on documents: references, accounts, and seals.
//!
//! An order's stampings are identified by their [`wire::stamping_key`], which combines the
//! document's digest with the reference. The other rules and the checks therefore treat each
//! reference as a separate document.

use std::collections::BTreeMap;

use stampede_chaos_history::coded::{Coded, Decoded, Malformed, coded_enum};
use stampede_chaos_history::{Digest, OrderId, Place, Text, series_code, wire};
use stampede_chaos_proto::admin::SealedFile;
use stampede_chaos_util::hash::Map;

use super::ledger::{Ledger, Order, Settled};
use super::recovery::{Serial, Stamping, conflict, done};
use super::reply::{Answer, Reply, differing, executed, refused, replay};

/// Maximum number of seals that one stamp can have. The protocol sets this limit.
const SEALS_MAX: usize = 8;
/// The limit for seals that are put back from recovery receipts. It is higher, because those files
/// already exist even if the stamp has reached the usual limit.
const RESTORED_SEALS_MAX: usize = 32;

/// A stamping with a reference, a stamping from an account, or a seal. An empty `reference` means
/// that there is no reference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DocumentCommand {
    FromOrder { order: OrderId, document: Digest, reference: Text },
    FromAccount { account: Text, document: Digest, reference: Text },
    RecordSeal { serial: Serial, document: Digest, file: Digest },
}

coded_enum! {
    DocumentCommand {
        1 FromOrder { order, document, reference }, 2 FromAccount { account, document, reference },
        3 RecordSeal { serial, document, file },
    }
}

#[derive(Debug, Clone, Default)]
pub struct Documents {
    /// The document and the reference behind each stamping key that was made with a reference.
    references: Map<Digest, (Digest, Text)>,
    /// The sealed files of each stamp, oldest first.
    seals: BTreeMap<Serial, Vec<(Digest, Settled)>>,
    /// Each account's orders, covering the first `indexed` orders of the ledger. This index is
    /// filled on demand, because most runs have millions of orders and never need it.
    accounts: Map<Text, Vec<OrderId>>,
    indexed: usize,
}

/// A stamping that a request repeats.
struct Earlier {
    order: OrderId,
    document: Digest,
    stamping: Stamping,
}

impl Ledger {
    pub(crate) fn execute_for_sealer(&mut self, place: Place, command: &DocumentCommand) -> Reply {
        if let Some(reason) = self.hold(true) {
            return refused(place, reason, vec![]);
        }
        match command {
            DocumentCommand::FromOrder { order, document, reference } => {
                match self.orders.get(order) {
                    Some(Order { account, .. }) => {
                        self.stamp_for(place, &account.clone(), Some(*order), *document, reference)
                    }
                    None => refused(place, "ORDER_UNKNOWN", vec![]),
                }
            }
            DocumentCommand::FromAccount { account, document, reference } => {
                self.stamp_for(place, account, None, *document, reference)
            }
            DocumentCommand::RecordSeal { serial, document, file } => {
                self.record_seal(place, *serial, *document, *file, SEALS_MAX)
            }
        }
    }

    /// Whether `digest` is the digest of the stamp's document, or of one of its sealed files.
    pub fn verifies_with(&self, serial: Serial, key: &Digest, digest: &Digest) -> bool {
        let files = self.documents.seals.get(&serial).into_iter().flatten();
        self.document_of(key).0 == *digest || files.map(|(file, _)| file).any(|file| file == digest)
    }

    pub const fn seals(&self) -> &BTreeMap<Serial, Vec<(Digest, Settled)>> {
        &self.documents.seals
    }

    /// The order's earliest stamping on the document, whatever its reference. A request without a
    /// reference counts as a repeat of this stamping.
    pub(crate) fn stamping_under_any_reference(
        &self,
        id: OrderId,
        document: Digest,
    ) -> Option<Stamping> {
        let keys = self.stamping_keys(id, self.orders.get(&id)?);
        let (_, key) = keys.filter(|(_, key)| self.document_of(key).0 == document).min()?;
        self.stamping(id, key)
    }

    /// An order's stampings with their keys, in the order of the log.
    pub fn stampings_of(&self, id: OrderId) -> Vec<(Digest, Stamping)> {
        let Some(order) = self.orders.get(&id) else { return Vec::new() };
        let mut keys: Vec<_> = self.stamping_keys(id, order).collect();
        keys.sort_unstable();
        keys.into_iter().filter_map(|(_, key)| Some((*key, self.stamping(id, key)?))).collect()
    }

    /// The position and the key of each stamping of an order.
    fn stamping_keys<'a>(
        &'a self,
        id: OrderId,
        order: &'a Order,
    ) -> impl Iterator<Item = (Place, &'a Digest)> {
        let counted = order.issued.iter().flat_map(|issued| &issued.documents);
        counted.map(|(key, stamped)| (stamped.place, key)).chain(self.surplus_keys(id))
    }

    pub(crate) fn note_reference(&mut self, document: Digest, reference: &str) {
        if !reference.is_empty() {
            let key = wire::stamping_key(document, reference);
            self.documents.references.insert(key, (document, reference.into()));
        }
    }

    /// The document and the reference that a stamping's key stands for.
    pub fn document_of(&self, key: &Digest) -> (Digest, &str) {
        self.documents
            .references
            .get(key)
            .map_or((*key, ""), |(document, reference)| (*document, reference))
    }

    /// Stamps with the order `named`, or else with the account's oldest unused stamp.
    fn stamp_for(
        &mut self,
        place: Place,
        account: &Text,
        named: Option<OrderId>,
        document: Digest,
        reference: &Text,
    ) -> Reply {
        // From feature level 3, a node derives a reference with this prefix from an
        // `Idempotency-Key`. Such a request repeats any earlier stamping of the same document.
        if reference.starts_with("stampede:key:") {
            let by_digest = match named {
                Some(id) => self.stamping_under_any_reference(id, document).map(|it| (id, it)),
                None => self.earlier(account, document, "").map(|it| (it.order, it.stamping)),
            };
            if let Some((order, stamping)) = by_digest {
                let answer = Answer::StampUsed { order, serial: stamping.serial };
                return replay(stamping.stamped.place, answer);
            }
        }
        if let Some(Earlier { order, document: there, stamping }) =
            self.earlier(account, document, reference)
        {
            let differs = differing(&[
                ("document_sha256", there != document),
                ("order_id", named.is_some_and(|id| id != order)),
            ]);
            return if differs.is_empty() {
                replay(stamping.stamped.place, Answer::StampUsed { order, serial: stamping.serial })
            } else {
                refused(place, "DOCUMENT_REF_REUSED", differs)
            };
        }
        let Some(order) = named.or_else(|| self.oldest_with_unused_stamp(account)) else {
            return refused(place, "BALANCE_EXHAUSTED", vec![]);
        };
        let key = wire::stamping_key(document, reference);
        let reply = self.stamp_document(place, order, key);
        let Answer::Stamped { series, number } = reply.answer else { return reply };
        self.note_reference(document, reference);
        Reply { answer: Answer::StampUsed { order, serial: (series, number) }, ..reply }
    }

    /// The account's stamping with this reference. If the reference is empty, returns the account's
    /// earliest stamping on the document.
    fn earlier(&mut self, account: &Text, document: Digest, reference: &str) -> Option<Earlier> {
        self.index_accounts();
        let keys = self.orders_of(account).flat_map(|(id, order)| {
            self.stamping_keys(id, order).map(move |(place, key)| (place, id, key))
        });
        let is_repeated = |key: &Digest| match self.document_of(key) {
            (there, _) if reference.is_empty() => there == document,
            (_, there) => there == reference,
        };
        let (_, order, key) = keys.filter(|(.., key)| is_repeated(key)).min()?;
        Some(Earlier {
            order,
            document: self.document_of(key).0,
            stamping: self.stamping(order, key)?,
        })
    }

    fn oldest_with_unused_stamp(&self, account: &Text) -> Option<OrderId> {
        let issue = |(id, order): (OrderId, &Order)| {
            let issued = order
                .issued
                .as_ref()
                .filter(|issued| issued.documents.len() < order.valid_stamps() as usize)?;
            Some((issued.place, id))
        };
        self.orders_of(account).filter_map(issue).min().map(|(_, id)| id)
    }

    /// The account's orders, oldest first. Call [`Self::index_accounts`] first.
    pub fn orders_of(&self, account: &Text) -> impl Iterator<Item = (OrderId, &Order)> {
        self.documents.accounts.get(account).into_iter().flatten().map(|id| (*id, &self.orders[id]))
    }

    /// The accounts that have placed an order, unsorted. Call [`Self::index_accounts`] first.
    pub fn accounts(&self) -> impl Iterator<Item = &Text> {
        self.documents.accounts.keys()
    }

    pub fn index_accounts(&mut self) {
        for (id, order) in &self.orders[self.documents.indexed..] {
            self.documents.accounts.entry(order.account.clone()).or_default().push(*id);
        }
        self.documents.indexed = self.orders.len();
    }

    /// The document that a stamp is on.
    fn document_with(&self, serial @ (series, number): Serial) -> Option<Digest> {
        if let Some((_, key)) = self.unusual_document(serial) {
            return Some(self.document_of(key).0);
        }
        if self.is_lost_or_replaced(serial) {
            return None;
        }
        // A seal follows its sale closely, so the search begins with the newest orders.
        let newest_first = self.orders.values().rev();
        let (key, _) = newest_first.filter(|order| order.series == series).find_map(|order| {
            let issued = order.issued.as_ref()?;
            let offset = number.checked_sub(issued.first_number)?;
            issued.documents.get(usize::try_from(offset).ok()?)
        })?;
        Some(self.document_of(key).0)
    }

    /// Returns `None` if the command is malformed.
    pub(crate) fn restore_seal(&mut self, place: Place, seal: &SealedFile) -> Option<Reply> {
        let serial = (series_code(&seal.series_code)?, seal.number);
        let document = wire::digest(&seal.document_sha256)?;
        let file = wire::digest(&seal.sealed_sha256)?;
        // A ledger that was never restored has lost no seal. The limit of 0 makes it refuse a new
        // seal, but still accept the repeat of a known one.
        let seals_max = if self.has_begun_recovery() { RESTORED_SEALS_MAX } else { 0 };
        let reply = self.record_seal(place, serial, document, file, seals_max);
        if reply.answer != Answer::SealRecorded {
            return Some(conflict(place));
        }
        Some(Reply { answer: done(vec![]), ..reply })
    }

    fn record_seal(
        &mut self,
        place: Place,
        serial: Serial,
        document: Digest,
        file: Digest,
        seals_max: usize,
    ) -> Reply {
        if self.document_with(serial) != Some(document) {
            return refused(place, "STAMP_NOT_ON_DOCUMENT", vec![]);
        }
        let now = self.now(place);
        let files = self.documents.seals.get(&serial).map_or(&[][..], Vec::as_slice);
        if let Some((_, recorded)) = files.iter().find(|(there, _)| *there == file) {
            return replay(recorded.place, Answer::SealRecorded);
        }
        if files.len() >= seals_max {
            return refused(place, "SEALS_FULL", vec![]);
        }
        self.documents.seals.entry(serial).or_default().push((file, now));
        executed(place, Answer::SealRecorded)
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::Request;

    use super::*;
    use crate::LoggedCommand;
    use crate::ledger::tests::{SERIES, pay, place, replayed};

    fn from_order(order: u8, document: u8, reference: &str) -> LoggedCommand {
        let order = [order; 16];
        let document = [document; 32];
        if reference.is_empty() {
            return LoggedCommand::Client(Request::StampDocument { order, document });
        }
        LoggedCommand::Document(Box::new(DocumentCommand::FromOrder {
            order,
            document,
            reference: reference.into(),
        }))
    }

    fn from_account(document: u8, reference: &str) -> LoggedCommand {
        let command = DocumentCommand::FromAccount {
            account: "buyer".into(),
            document: [document; 32],
            reference: reference.into(),
        };
        LoggedCommand::Document(Box::new(command))
    }

    fn seal(number: u64, document: u8, file: u8) -> LoggedCommand {
        let command = DocumentCommand::RecordSeal {
            serial: (SERIES, number),
            document: [document; 32],
            file: [file; 32],
        };
        LoggedCommand::Document(Box::new(command))
    }

    /// Runs each row's command and checks its result. At the start, order 2 has the stamps 100 and
    /// 101, and order 1 has the stamps 102 and 103.
    fn check(rows: Vec<(LoggedCommand, &str)>) -> Ledger {
        let sales = [place(1, 2), place(2, 2), pay("b", 2, 20_000), pay("a", 1, 20_000)];
        let (commands, expected): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
        let (ledger, replies) = replayed(
            &sales.into_iter().chain(commands).map(|command| (0, command)).collect::<Vec<_>>(),
        );
        let text = |reply: &Reply| match &reply.answer {
            Answer::Stamped { number, .. } | Answer::StampUsed { serial: (_, number), .. } => {
                number.to_string()
            }
            Answer::Refused { reason, differs } => {
                format!("{reason} {}", differs.join(" ")).trim().to_owned()
            }
            other => format!("{other:?}"),
        };
        let results: Vec<String> = replies[4..]
            .iter()
            .map(|reply| text(reply) + if reply.replayed { " again" } else { "" })
            .collect();
        assert_eq!(results, expected);
        ledger
    }

    #[test]
    fn reference_names_one_stamp_within_an_account() {
        let ledger = check(vec![
            (from_order(9, 7, "a"), "ORDER_UNKNOWN"),
            (from_account(7, "a"), "100"),
            (from_account(7, "a"), "100 again"),
            (from_order(2, 7, "a"), "100 again"),
            (from_account(8, "a"), "DOCUMENT_REF_REUSED document_sha256"),
            (from_order(1, 7, "a"), "DOCUMENT_REF_REUSED order_id"),
            (from_account(7, "b"), "101"),
            (from_account(7, ""), "100 again"),
            (from_order(2, 7, ""), "100 again"),
            (from_order(2, 8, "c"), "ORDER_EXHAUSTED"),
            (from_order(1, 7, "d"), "102"),
            (from_order(1, 7, ""), "102 again"),
            (from_account(8, ""), "103"),
            (from_account(9, "c"), "BALANCE_EXHAUSTED"),
        ]);
        assert_eq!(ledger.totals.stampings, 4);
    }

    #[test]
    fn idempotency_key_yields_to_a_known_digest() {
        check(vec![
            (from_account(7, "stampede:key:a"), "100"),
            (from_account(7, "stampede:key:b"), "100 again"),
            (from_order(2, 7, "stampede:key:c"), "100 again"),
            (from_account(8, "stampede:key:a"), "DOCUMENT_REF_REUSED document_sha256"),
        ]);
    }

    #[test]
    fn stamp_has_at_most_eight_seals_of_its_own_document() {
        let mut rows = vec![
            (seal(100, 7, 1), "STAMP_NOT_ON_DOCUMENT"),
            (from_account(7, "a"), "100"),
            (seal(100, 8, 1), "STAMP_NOT_ON_DOCUMENT"),
        ];
        rows.extend((11..19).map(|file| (seal(100, 7, file), "SealRecorded")));
        rows.extend([(seal(100, 7, 19), "SEALS_FULL"), (seal(100, 7, 11), "SealRecorded again")]);
        let ledger = check(rows);
        let key = wire::stamping_key([7; 32], "a");
        let verifies = |digest| ledger.verifies_with((SERIES, 100), &key, &digest);
        assert_eq!([[7; 32], [18; 32], [19; 32], key].map(verifies), [true, true, false, false]);
    }
}
