//! Full ledger scan of each replica, sorted into shards.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::io;
use std::path::Path;

use stampede_chaos_history::coded::{Coded, Decoded, Malformed, coded_enum};
use stampede_chaos_history::{
    CorrectionSeen, DelimitedReader, Digest, OrderId, OrderSeen, PaymentName, PaymentSeen, Place,
    PolicySeen, RefundSeen, RunFolder, StampingSeen, wire,
};
use stampede_chaos_proto::admin::scan_ledger_response::Item;
use stampede_chaos_proto::admin::{
    Approval, ScanHeader, ScanLedgerResponse, Seals, Series, Stamping,
};
use stampede_chaos_util::hash::Map;

use super::Evidence;
use super::prefetch::ahead;
use super::shard_keys::{AT_ONCE, ShardKeys};
use super::spill::{Sorted, Sorter};

/// One replica's scan, without the records that belong to orders. Those are in the shards.
#[derive(Debug, Clone)]
pub struct Scan {
    pub header: ScanHeader,
    /// `series` and `policies` are empty until the shards are complete.
    pub series: Vec<Series>,
    pub policies: Vec<PolicySeen>,
    /// The hash of the records' bytes.
    pub fingerprint: [u8; 32],
    /// The node under which this scan's records are stored. Replicas with identical scans share one
    /// copy.
    pub kept_as: u16,
}

/// A record that belongs to an order.
#[derive(Debug)]
pub enum Scanned {
    Order(OrderSeen),
    Payment(PaymentSeen),
    Refund(RefundSeen),
    Stamping(OrderId, Digest, StampingSeen),
    Correction(CorrectionSeen),
}

coded_enum! {
    Scanned { 1 Order(seen), 2 Payment(seen), 3 Refund(seen), 4 Stamping(order, document, seen), 5 Correction(seen) }
}

/// The records of a scan that belong to one shard.
#[derive(Debug, Default)]
pub struct ScanRecords {
    pub orders: Map<OrderId, OrderSeen>,
    pub payments: Map<PaymentName, PaymentSeen>,
    pub refunds: Map<PaymentName, RefundSeen>,
    pub stampings: Map<(OrderId, Digest), StampingSeen>,
    /// By the position of the wrong entry.
    pub corrections: Map<Place, CorrectionSeen>,
    /// Duplicate keys, which no ledger can hold.
    pub doubled: Vec<String>,
}

impl ScanRecords {
    pub(super) fn clear(&mut self) {
        let Self { orders, payments, refunds, stampings, corrections, doubled } = self;
        orders.clear();
        payments.clear();
        refunds.clear();
        stampings.clear();
        corrections.clear();
        doubled.clear();
    }

    pub(super) fn take(&mut self, record: Scanned) {
        let doubled = &mut self.doubled;
        match record {
            Scanned::Order(seen) => {
                let id = seen.order;
                keep(&mut self.orders, id, seen, doubled, || {
                    format!("order {}", stampede_chaos_model::order_text(id))
                });
            }
            Scanned::Payment(seen) => {
                let text =
                    |name: &PaymentName| format!("payment {}/{}", name.gateway, name.payment_id);
                let name = seen.payment.clone();
                keep(&mut self.payments, name.clone(), seen, doubled, || text(&name));
            }
            Scanned::Refund(seen) => {
                let text = |name: &PaymentName| {
                    format!("refund of payment {}/{}", name.gateway, name.payment_id)
                };
                let name = seen.payment.clone();
                keep(&mut self.refunds, name.clone(), seen, doubled, || text(&name));
            }
            Scanned::Stamping(order, document, seen) => {
                let text =
                    || format!("stamping of order {}", stampede_chaos_model::order_text(order));
                keep(&mut self.stampings, (order, document), seen, doubled, text);
            }
            Scanned::Correction(seen) => {
                let entry = seen.entry;
                keep(&mut self.corrections, entry, seen, doubled, || {
                    format!("correction of the entry at {entry}")
                });
            }
        }
    }
}

/// Inserts a record, and notes its key if it is a duplicate.
fn keep<K: Eq + Hash, V>(
    there: &mut Map<K, V>,
    key: K,
    value: V,
    doubled: &mut Vec<String>,
    text: impl FnOnce() -> String,
) {
    if there.insert(key, value).is_some() {
        doubled.push(text());
    }
}

/// Returns each readable scan without its records, and an error message for each of the others.
pub(super) fn heads(folder: &RunFolder, nodes: &[u16]) -> (BTreeMap<u16, Scan>, Vec<String>) {
    let mut scans = BTreeMap::<u16, Scan>::new();
    let mut gaps = Vec::new();
    for node in nodes {
        match head(folder, *node) {
            Ok(mut scan) => {
                let same = scans.values().find(|other| other.fingerprint == scan.fingerprint);
                scan.kept_as = same.map_or(*node, |same| same.kept_as);
                scans.insert(*node, scan);
            }
            Err(cause) => gaps.push(gap(*node, &cause)),
        }
    }
    (scans, gaps)
}

fn gap(node: u16, cause: &io::Error) -> String {
    format!("scan of node {node}: {cause}")
}

/// The records of a scan that belong to no order.
#[derive(Debug, Default)]
pub struct Common {
    pub series: Vec<Series>,
    pub policies: Vec<PolicySeen>,
    /// The stampings that have an origin or further serials. They are kept whole here, because the
    /// records in the shards lack those two fields.
    pub(crate) unusual_stampings: Vec<Stamping>,
    pub(crate) approvals: Vec<Approval>,
    pub(crate) seals: Vec<Seals>,
}

/// Reads the records of each scan once, when the model reaches the scan's index. They are nearly in
/// the model's own order.
pub struct ScanSorter {
    folder: RunFolder,
    sorter: Sorter<(u16, Scanned)>,
    /// The result of reading each node's scan. If a scan cannot be read to its end, the records
    /// that were already sorted are ignored.
    read: BTreeMap<u16, io::Result<Common>>,
}

impl ScanSorter {
    pub(super) fn new(folder: &RunFolder, sorter: Sorter<(u16, Scanned)>) -> Self {
        Self { folder: folder.clone(), sorter, read: BTreeMap::new() }
    }

    /// Sorts a node's records into the shards, and passes each batch to `inspect` first. Returns
    /// `None` if the scan cannot be read to its end.
    pub fn sort(
        &mut self,
        node: u16,
        keys: &ShardKeys,
        mut inspect: impl FnMut(&[Scanned]),
    ) -> Option<&Common> {
        let read = self.read.entry(node).or_insert_with(|| {
            read_records(&self.folder.scan(node), |records| {
                inspect(&records);
                keys.announce(records.iter().filter_map(Scanned::payment));
                records
                    .into_iter()
                    .for_each(|record| self.sorter.put(record.shard(keys), &(node, record)));
            })
        });
        read.as_ref().ok()
    }

    /// Sorts the remaining scans. Completes each of `evidence.scans`, or replaces it with a gap.
    ///
    /// # Errors
    /// A scratch file cannot be written.
    pub(super) fn finish(
        mut self,
        keys: &ShardKeys,
        evidence: &mut Evidence,
    ) -> io::Result<Sorted<(u16, Scanned)>> {
        for (node, head) in std::mem::take(&mut evidence.scans) {
            self.sort(head.kept_as, keys, |_| {});
            match &self.read[&head.kept_as] {
                Ok(Common { series, policies, .. }) => {
                    evidence.scans.insert(
                        node,
                        Scan { series: series.clone(), policies: policies.clone(), ..head },
                    );
                }
                Err(cause) => evidence.gaps.push(gap(node, cause)),
            }
        }
        self.sorter.finish()
    }
}

/// Decodes the records on a background thread.
fn read_records(scan: &Path, mut take: impl FnMut(Vec<Scanned>)) -> io::Result<Common> {
    let mut common = Common::default();
    let messages = DelimitedReader::open(scan)?.skip(1);
    let records =
        messages.filter_map(|message| message.and_then(|message| common.take(message)).transpose());
    std::thread::scope(|scope| {
        ahead(scope, AT_ONCE, records, |_| 1)
            .try_for_each(|batch| batch.into_iter().collect::<io::Result<_>>().map(&mut take))
    })?;
    Ok(common)
}

impl Common {
    /// Keeps a record that names no order, and returns any other.
    fn take(&mut self, message: ScanLedgerResponse) -> io::Result<Option<Scanned>> {
        match message.item.ok_or_else(|| unreadable("record of an unknown kind", ""))? {
            Item::Series(series) => self.series.push(series),
            Item::Policy(policy) => self.policies.push(wire::policy(&policy)),
            Item::Approval(approval) => self.approvals.push(approval),
            Item::Seals(seals) => self.seals.push(seals),
            Item::Stamping(stamping)
                if stamping.origin != 0 || !stamping.other_serials.is_empty() =>
            {
                self.unusual_stampings.push(stamping.clone());
                return Scanned::from_item(Item::Stamping(stamping)).map(Some);
            }
            item => return Scanned::from_item(item).map(Some),
        }
        Ok(None)
    }
}

/// Reads the header and the fingerprint of a node's scan.
fn head(folder: &RunFolder, node: u16) -> io::Result<Scan> {
    let mut reader = DelimitedReader::<ScanLedgerResponse>::open(&folder.scan(node))?;
    let Some(Item::Header(header)) = reader.next().transpose()?.and_then(|first| first.item) else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "it does not begin with a header"));
    };
    let fingerprint = reader.fingerprint_of_the_rest()?;
    Ok(Scan { header, series: Vec::new(), policies: Vec::new(), fingerprint, kept_as: node })
}

impl Scanned {
    fn from_item(item: Item) -> io::Result<Self> {
        Ok(match item {
            Item::Header(_) => return Err(unreadable("second header", "")),
            Item::Series(series) => return Err(unreadable("series", &series.series_code)),
            Item::Policy(_) => return Err(unreadable("policy", "")),
            Item::Approval(_) => return Err(unreadable("approval", "")),
            Item::Seals(_) => return Err(unreadable("seals", "")),
            Item::Correction(correction) => Self::Correction(
                wire::correction(&correction)
                    .ok_or_else(|| unreadable("correction of order", &correction.order_id))?,
            ),
            Item::Order(order) => Self::Order(
                wire::order(&order).ok_or_else(|| unreadable("order", &order.order_id))?,
            ),
            Item::Payment(payment) => Self::Payment(
                wire::payment(&payment)
                    .ok_or_else(|| unreadable("payment of order", &payment.order_id))?,
            ),
            Item::Refund(refund) => Self::Refund(
                wire::refund(&refund)
                    .ok_or_else(|| unreadable("refund of order", &refund.order_id))?,
            ),
            Item::Stamping(stamping) => {
                let ((order, document), seen) = wire::stamping(&stamping)
                    .ok_or_else(|| unreadable("stamping of order", &stamping.order_id))?;
                Self::Stamping(order, document, seen)
            }
        })
    }

    fn payment(&self) -> Option<&PaymentName> {
        match self {
            Self::Payment(PaymentSeen { payment, .. })
            | Self::Refund(RefundSeen { payment, .. }) => Some(payment),
            Self::Correction(seen) => Some(&seen.payment),
            Self::Order(_) | Self::Stamping(..) => None,
        }
    }

    fn shard(&self, keys: &ShardKeys) -> usize {
        match self {
            Self::Order(seen) => keys.of_order(seen.order),
            Self::Payment(seen) => keys.of_payment(&seen.payment, Some(seen.order)),
            Self::Refund(seen) => keys.of_payment(&seen.payment, Some(seen.order)),
            Self::Correction(seen) => keys.of_payment(&seen.payment, Some(seen.order)),
            Self::Stamping(order, ..) => keys.of_order(*order),
        }
    }
}

fn unreadable(what: &str, name: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{what} {name} violates the protocol"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_names_the_node_and_the_cause() {
        assert_eq!(gap(2, &io::Error::other("it is torn")), "scan of node 2: it is torn");
    }
}
