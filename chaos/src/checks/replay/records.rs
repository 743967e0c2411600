//! Comparison of a scan's records with the model at the same log index.

use std::collections::BTreeMap;

use stampede_chaos_history::{Digest, OrderId, OrderSeen, PaymentName, Place, StampingSeen, wire};
use stampede_chaos_model::{Ledger, Series, Stamping, order_text, series_code, series_text};
use stampede_chaos_proto::admin::{self, ScanHeader};
use stampede_chaos_proto::v1::SeriesState;
use stampede_chaos_util::hash::{Map, Set};
use stampede_chaos_util::plain::plain;

use super::differences::{
    order_difference, policy_difference, whole_payment_difference, whole_refund_difference,
};
use crate::evidence::{Common, ScanSorter, Scanned, ShardKeys};
use crate::{Finding, Invariant};

/// Compares in both directions: every scanned record is in the model, and every record of the model
/// was scanned. A scan that cannot be read to its end gives an empty finding, because it is a gap
/// in the evidence. `at_ns` is the time at which the scan counts as seen.
pub(crate) fn compare(
    ledger: &Ledger,
    node: u16,
    header: &ScanHeader,
    at_ns: u64,
    scans: &mut ScanSorter,
    links: &ShardKeys,
) -> Finding {
    let mut there = Presence::new(ledger);
    let mut finding = Finding::of(Invariant::Durability);
    let mut faults = Mismatches { finding: &mut finding, node, index: header.applied_index };
    let Some(common) = scans.sort(node, links, |records| there.compare(records, &mut faults))
    else {
        return Finding::default();
    };
    let scanned_records_match = faults.finding.violations == 0;

    report_missing(ledger, &there, &mut faults);
    let missing = faults.finding.violations;
    compare_common(ledger, header, common, &mut faults);

    // Every other check would blame the ledger for the records that the scan left out.
    if scanned_records_match && missing > 0 && ledger_is_intact(ledger, header) {
        let text = format!(
            "the scan of node {node} is incomplete: it lacks {missing} of the log's records, \
             although the node's totals agree with the log"
        );
        finding.violated_as_cause(at_ns, &[], text);
    }
    finding
}

/// Whether the node's totals are the model's, and its stored records match its digest. The node
/// computes that digest apart from the records that it sends.
fn ledger_is_intact(ledger: &Ledger, header: &ScanHeader) -> bool {
    let totals = header.totals.as_ref().map(wire::totals);
    totals == Some(ledger.totals) && header.digest == header.scanned_digest
}

/// Records the mismatches of one scan.
struct Mismatches<'a> {
    finding: &'a mut Finding,
    node: u16,
    index: u64,
}

impl Mismatches<'_> {
    fn add(&mut self, text: impl FnOnce() -> String) {
        self.finding.violated(&[], Some(self.index), || format!("node {}: {}", self.node, text()));
    }

    /// Reports on a scanned record. `difference` is `None` if the model has no such record.
    fn scanned(&mut self, difference: Option<Option<&str>>, name: impl FnOnce() -> String) {
        match difference {
            None => self.add(|| format!("{} is in the scan, but not in the log", name())),
            Some(Some(field)) => {
                self.add(|| format!("{}: {field} differs from the replayed log", name()))
            }
            Some(None) => {}
        }
    }

    /// Reports on a record of the model.
    fn modelled(&mut self, is_there: bool, name: impl FnOnce() -> String) {
        self.finding.checked += 1;
        if !is_there {
            self.add(|| format!("{} is in the log, but not in the scan", name()));
        }
    }
}

/// Compares what belongs to no order: series, policies, approvals, seals and the ledger's time.
fn compare_common(ledger: &Ledger, header: &ScanHeader, scan: &Common, faults: &mut Mismatches) {
    let policies = || (1..).zip(&ledger.policies);
    for seen in &scan.policies {
        let model = policies().find(|(version, _)| *version == seen.version);
        let difference = model.map(|(version, model)| policy_difference(version, model, seen));
        faults.scanned(difference, || format!("policy {}", seen.version));
    }
    for (version, _) in policies() {
        faults.modelled(scan.policies.iter().any(|seen| seen.version == version), || {
            format!("policy {version}")
        });
    }
    compare_origins(ledger, &scan.unusual_stampings, faults);
    compare_approvals(ledger, &scan.approvals, faults);
    compare_seals(ledger, &scan.seals, faults);
    faults.finding.checked += ledger.series.len() as u64;
    for seen in &scan.series {
        let model = series_code(&seen.series_code).and_then(|code| ledger.series.get(&code));
        if !model.is_some_and(|model| same_series(model, seen)) {
            faults.add(|| format!("series {} differs from the replayed log", seen.series_code));
        }
    }
    if scan.series.len() != ledger.series.len() {
        faults.add(|| {
            format!(
                "the scan has {} series, but the log has {}",
                scan.series.len(),
                ledger.series.len()
            )
        });
    }
    let restored_at = header.totals.as_ref().map_or(0, |totals| totals.restored_at_index);
    if restored_at != ledger.restored_at_index {
        faults.add(|| {
            format!(
                "the ledger was restored at index {restored_at}, but the log gives {}",
                ledger.restored_at_index
            )
        });
    }
    let time_ms = header.totals.as_ref().map(|totals| totals.ledger_time_ms);
    if time_ms != Some(ledger.now_ms) {
        faults.add(|| {
            format!("the ledger's time is {}, but the log gives {}", plain(&time_ms), ledger.now_ms)
        });
    }
}

/// Compares the two fields of a stamping that only a recovery sets: its origin and its further
/// serials.
fn compare_origins(ledger: &Ledger, scanned: &[admin::Stamping], faults: &mut Mismatches) {
    let mut scanned: Map<_, _> =
        scanned.iter().filter_map(|seen| Some((wire::stamping(seen)?.0, seen))).collect();
    for (key @ (order, _), model) in ledger.unusual_stampings() {
        let others = || {
            model.others.iter().map(|(code, number)| admin::StampSerial {
                series_code: series_text(*code),
                number: *number,
            })
        };
        let is_same = |seen: &admin::Stamping| {
            seen.origin() == model.origin && seen.other_serials.iter().cloned().eq(others())
        };
        faults.modelled(scanned.remove(key).is_some_and(is_same), || {
            format!("the origin of {}", stamping_name(*order))
        });
    }
    for (order, _) in scanned.into_keys() {
        faults.scanned(None, || format!("the origin of {}", stamping_name(order)));
    }
}

fn compare_approvals(ledger: &Ledger, scanned: &[admin::Approval], faults: &mut Mismatches) {
    let name = |id: &PaymentName| format!("the approval for {}", payment_name(id));
    let mut scanned: Map<_, _> = scanned
        .iter()
        .map(|seen| (wire::payment_name(&seen.payment.clone().unwrap_or_default()), seen))
        .collect();
    for (id, (entry, at)) in ledger.approvals() {
        let is_same = |seen: &admin::Approval| {
            (seen.entry.as_ref(), seen.position.map(wire::place), seen.approved_at_ms)
                == (Some(entry), Some(at.place), at.at_ms)
        };
        faults.modelled(scanned.remove(id).is_some_and(is_same), || name(id));
    }
    for id in scanned.keys() {
        faults.scanned(None, || name(id));
    }
}

fn compare_seals(ledger: &Ledger, scanned: &[admin::Seals], faults: &mut Mismatches) {
    let name =
        |(series, number): &(String, u64)| format!("the list of seals of stamp {series}/{number}");
    let mut files: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for seal in scanned.iter().flat_map(|seals| &seals.files) {
        let seen = (
            wire::digest(&seal.sealed_sha256),
            seal.position.map(wire::place),
            seal.recorded_at_ms,
        );
        files.entry((seal.series_code.clone(), seal.number)).or_default().push(seen);
    }
    for ((series, number), model) in ledger.seals() {
        let serial = (series_text(*series), *number);
        let model = model.iter().map(|(file, at)| (Some(*file), Some(at.place), at.at_ms));
        faults.modelled(files.remove(&serial).is_some_and(|seen| model.eq(seen)), || name(&serial));
    }
    for serial in files.keys() {
        faults.scanned(None, || name(serial));
    }
}

/// Tracks which of the model's records the scan contains.
struct Presence<'a> {
    ledger: &'a Ledger,
    /// One flag for each row of the model. A set would be too large for millions of orders.
    orders: Vec<bool>,
    payments: Vec<bool>,
    refunds: Set<PaymentName>,
    stampings: Set<(OrderId, Digest)>,
    corrections: Set<Place>,
}

impl<'a> Presence<'a> {
    fn new(ledger: &'a Ledger) -> Self {
        let orders = vec![false; ledger.orders.len()];
        let payments = vec![false; ledger.payments.len()];
        Self {
            ledger,
            orders,
            payments,
            refunds: Set::default(),
            stampings: Set::default(),
            corrections: Set::default(),
        }
    }

    fn compare(&mut self, records: &[Scanned], faults: &mut Mismatches) {
        let Ledger { orders, payments, refunds, corrections, .. } = self.ledger;
        // Look up all rows first, which is faster: a tight loop lets the CPU wait for several cache
        // misses at once.
        let row = |record: &Scanned| match record {
            Scanned::Order(OrderSeen { order, .. }) => orders.get_index_of(order),
            Scanned::Payment(seen) => payments.get_index_of(&seen.payment),
            Scanned::Stamping(..) | Scanned::Refund(_) | Scanned::Correction(_) => None,
        };
        let rows: Vec<Option<usize>> = records.iter().map(row).collect();
        for (record, row) in records.iter().zip(rows) {
            match record {
                Scanned::Order(seen) => {
                    let model = row.inspect(|row| self.orders[*row] = true).map(|row| &orders[row]);
                    faults.scanned(
                        model.map(|model| order_difference(seen.order, model, seen)),
                        || order_name(seen.order),
                    );
                }
                Scanned::Payment(seen) => {
                    let name = &seen.payment;
                    let model =
                        row.inspect(|row| self.payments[*row] = true).map(|row| &payments[row]);
                    faults.scanned(
                        model.map(|model| whole_payment_difference(self.ledger, model, seen)),
                        || payment_name(name),
                    );
                }
                Scanned::Refund(seen) => {
                    let name = &seen.payment;
                    faults.scanned(
                        refunds.get(name).map(|_| whole_refund_difference(self.ledger, name, seen)),
                        || refund_name(name),
                    );
                    self.refunds.insert(name.clone());
                }
                Scanned::Stamping(order, document, seen) => {
                    let model = self.ledger.stamping(*order, document).as_ref().map(as_scanned);
                    let difference = model.map(|model| {
                        (model != *seen).then_some("the serial, its position or its time")
                    });
                    faults.scanned(difference, || stamping_name(*order));
                    self.stampings.insert((*order, *document));
                }
                Scanned::Correction(seen) => {
                    let difference = corrections
                        .get(&seen.entry)
                        .map(|model| (model != seen).then_some("its content"));
                    faults.scanned(difference, || correction_name(seen.entry));
                    self.corrections.insert(seen.entry);
                }
            }
        }
    }
}

fn report_missing(ledger: &Ledger, there: &Presence, faults: &mut Mismatches) {
    for (row, (id, order)) in ledger.orders.iter().enumerate() {
        faults.modelled(there.orders[row], || order_name(*id));
        for (document, _) in order.issued.iter().flat_map(|issued| &issued.documents) {
            faults.modelled(there.stampings.contains(&(*id, *document)), || stamping_name(*id));
        }
    }
    for (row, name) in ledger.payments.keys().enumerate() {
        faults.modelled(there.payments[row], || payment_name(name));
    }
    for name in ledger.refunds.keys() {
        faults.modelled(there.refunds.contains(name), || refund_name(name));
    }
    for entry in ledger.corrections.keys() {
        faults.modelled(there.corrections.contains(entry), || correction_name(*entry));
    }
}

fn correction_name(entry: Place) -> String {
    format!("the correction of the entry at position {entry}")
}

fn order_name(id: OrderId) -> String {
    format!("order {}", order_text(id))
}

fn payment_name(name: &PaymentName) -> String {
    format!("payment {}", name.payment_id)
}

fn refund_name(name: &PaymentName) -> String {
    format!("the refund of {}", payment_name(name))
}

fn stamping_name(id: OrderId) -> String {
    format!("a stamp of {} on a document", order_name(id))
}

const fn as_scanned(
    &Stamping { serial: (series, number), stamped, .. }: &Stamping,
) -> StampingSeen {
    StampingSeen { series, number, place: stamped.place, stamped_at_ms: stamped.at_ms }
}

fn same_series(model: &Series, seen: &admin::Series) -> bool {
    let opened = seen.opened.map(wire::place);
    // A release without states reports none, which is right only if no state was ever set.
    let has_state = seen.state() == model.state()
        || (seen.state() == SeriesState::Unspecified && model.state_version() == 0);
    let terms = (model.first_number, model.capacity, model.face_value_idr, model.payment_window_ms);
    terms == (seen.first_number, seen.capacity, seen.face_value_idr, seen.payment_window_ms)
        && (model.issued, model.voided, model.reserved, Some(model.opened))
            == (seen.issued, seen.voided, seen.reserved, opened)
        && (model.recovery.ceiling, model.recovery.replacements, model.recovery.restored)
            == (seen.ceiling, seen.replacements, seen.restored)
        && has_state
        && model.state_version() == seen.state_version
        && model
            .gaps
            .iter()
            .cloned()
            .eq(seen.gaps.iter().map(|gap| gap.first_number..gap.end_number))
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::Request;
    use stampede_chaos_model::{DocumentCommand, LoggedCommand};
    use stampede_chaos_proto::v1;

    use super::*;
    use crate::fixtures::{ORDER, OTHER_ORDER, at, found_by, ledger};

    fn with_stamping() -> Ledger {
        let mut ledger = ledger();
        let stamp = Request::StampDocument { order: ORDER, document: [7; 32] };
        ledger.apply(at(10), 100, &LoggedCommand::Client(stamp));
        ledger
    }

    #[test]
    fn seals_are_compared_in_both_directions() {
        let mut ledger = with_stamping();
        let serial @ (series, number) = ledger.stamping(ORDER, &[7; 32]).unwrap().serial;
        let record = DocumentCommand::RecordSeal { serial, document: [7; 32], file: [8; 32] };
        ledger.apply(at(11), 100, &LoggedCommand::Document(Box::new(record)));
        let seal = admin::Seal {
            series_code: series_text(series),
            number,
            sealed_sha256: vec![8; 32],
            position: Some(v1::Position { log_index: 11, offset: 0 }),
            recorded_at_ms: ledger.now_ms,
        };
        let violations = |files: &[&admin::Seal]| {
            let seals = [admin::Seals { files: files.iter().copied().cloned().collect() }];
            let finding = found_by(|finding| {
                compare_seals(&ledger, &seals, &mut Mismatches { finding, node: 2, index: 11 });
            });
            finding.violations
        };
        let other_file = admin::Seal { sealed_sha256: vec![9; 32], ..seal.clone() };
        let other_stamp = admin::Seal { number: number + 1, ..seal.clone() };
        let scans: [&[_]; 5] =
            [&[&seal], &[], &[&other_file], &[&seal, &other_file], &[&seal, &other_stamp]];
        assert_eq!(scans.map(violations), [0, 1, 1, 1, 1]);
    }

    #[test]
    fn each_missing_record_is_named() {
        let ledger = with_stamping();
        let present = Presence::new(&ledger);
        let finding = found_by(|finding| {
            report_missing(&ledger, &present, &mut Mismatches { finding, node: 2, index: 10 });
        });
        let names = [
            &format!("order {}", order_text(ORDER)),
            &format!("a stamp of order {} on a document", order_text(ORDER)),
            &format!("order {}", order_text(OTHER_ORDER)),
            "payment one",
            "payment two",
            "payment three",
            "the refund of payment three",
            "the refund of payment two",
        ];
        assert_eq!(
            finding.texts(),
            names.map(|name| format!("node 2: {name} is in the log, but not in the scan"))
        );
    }
}
