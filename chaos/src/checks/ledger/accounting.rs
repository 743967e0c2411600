//! V4: every number of a series is issued, voided, reserved or free, and allocated numbers are
//! consecutive. They skip only the gaps of a restore, which V1 compares with the log. Numbers in a
//! gap belong to an order only if its sale was put back.

use std::collections::BTreeMap;

use stampede_chaos_history::{OrderState, SerialsSeen, SeriesCode};
use stampede_chaos_model::{order_text, series_code, series_text};
use stampede_chaos_proto::admin::Series;
use stampede_chaos_util::plain::plain;

use crate::evidence::{Evidence, ScanRecords};
use crate::{Case, Finding, Invariant};

/// The serials that the orders of one series hold.
#[derive(Debug, Default)]
pub(crate) struct SerialCounts {
    /// First number and quantity of everything that was ever issued.
    allocated: Vec<(u64, u32)>,
    /// Serials on documents that are outside the range of their order.
    substitutes: Vec<u64>,
    issued: u64,
    voided: u64,
    reserved: u64,
}

impl SerialCounts {
    fn add(&mut self, other: Self) {
        self.allocated.extend(other.allocated);
        self.substitutes.extend(other.substitutes);
        self.issued += other.issued;
        self.voided += other.voided;
        self.reserved += other.reserved;
    }
}

/// Serial counts by node and series.
#[derive(Debug, Default)]
pub(crate) struct Accounts(BTreeMap<(u16, SeriesCode), SerialCounts>);

impl Accounts {
    pub(crate) fn merge(&mut self, other: Self) {
        for (key, held) in other.0 {
            self.0.entry(key).or_default().add(held);
        }
    }
}

fn finding() -> Finding {
    Finding::of(Invariant::SerialAccounting)
}

/// Sums the serials of the shard's orders, and checks that they match each order's state.
#[must_use]
pub(crate) fn accounts(case: &Case) -> (Accounts, Finding) {
    let mut accounts = Accounts::default();
    let mut finding = finding();
    for (node, scan, records) in case.scans() {
        held_by_orders(node, scan.header.applied_index, records, &mut accounts, &mut finding);
    }
    (accounts, finding)
}

/// Checks the final scans. For earlier times, V6 compares the sampled totals with the log's.
#[must_use]
pub(crate) fn serial_accounting(evidence: &Evidence, mut accounts: Accounts) -> Finding {
    let mut finding = finding();
    for (node, scan) in evidence.distinct_scans() {
        for series in &scan.series {
            finding.checked += 1;
            let Some(code) = series_code(&series.series_code) else { continue };
            let held = accounts.0.remove(&(node, code)).unwrap_or_default();
            adds_up(node, scan.header.applied_index, series, held, &mut finding);
        }
        for (_, code) in accounts.0.keys().filter(|(owner, _)| *owner == node) {
            let text = series_text(*code);
            finding.violated(&[], Some(scan.header.applied_index), || {
                format!(
                    "node {node}: there are orders for series {text}, but the series is missing"
                )
            });
        }
    }
    finding.inconclusive_if_empty("no replica was scanned")
}

fn held_by_orders(
    node: u16,
    index: u64,
    records: &ScanRecords,
    accounts: &mut Accounts,
    finding: &mut Finding,
) {
    for order in records.orders.values() {
        let held = accounts.0.entry((node, order.series)).or_default();
        let quantity = u64::from(order.quantity);
        match (order.state, &order.serials) {
            (OrderState::Issued | OrderState::Voided, Some(serials))
                if serials.series == order.series =>
            {
                held.allocated.push((serials.first_number, serials.quantity));
                held.issued += u64::from(order.valid_stamps());
                held.voided += u64::from(serials.quantity - order.valid_stamps());
            }
            (OrderState::AwaitingPayment, None) => held.reserved += quantity,
            (OrderState::Cancelled | OrderState::Expired, None) => {}
            (state, _) => finding.violated(&[], Some(index), || {
                format!(
                    "node {node}: order {} is {}, but its serials do not match that state",
                    order_text(order.order),
                    plain(&state)
                )
            }),
        }
    }
    for ((order, _), stamp) in &records.stampings {
        let is_own = |own: &SerialsSeen| {
            own.series == stamp.series
                && stamp.number.wrapping_sub(own.first_number) < own.quantity.into()
        };
        if records
            .orders
            .get(order)
            .is_some_and(|order| !order.serials.as_ref().is_some_and(is_own))
        {
            accounts.0.entry((node, stamp.series)).or_default().substitutes.push(stamp.number);
        }
    }
}

/// Adjusts `held.allocated` for a recovery, so that it holds only the numbers that the series
/// allocated consecutively. Sales that were put back lie in a gap, and are removed. Replacement
/// serials are added, unless they lie in a gap too.
fn apply_recovery(
    node: u16,
    index: u64,
    series: &Series,
    held: &mut SerialCounts,
    finding: &mut Finding,
) {
    let is_in_gap = |number: u64| {
        series.gaps.iter().any(|gap| (gap.first_number..gap.end_number).contains(&number))
    };
    let is_restored = |(first, quantity): &mut (u64, u32)| {
        (*first..first.saturating_add((*quantity).into())).all(is_in_gap)
    };
    let mut restored = 0;
    let mut replacements = 0;
    // If `series.restored` and `series.replacements` are both zero, nothing is adjusted, and all
    // serials must be consecutive.
    if series.restored > 0 {
        restored = held
            .allocated
            .extract_if(.., is_restored)
            .map(|(_, quantity)| u64::from(quantity))
            .sum();
    }
    if series.replacements > 0 {
        held.substitutes.retain(|number| !is_in_gap(*number));
        replacements = held.substitutes.len() as u64;
        held.allocated.extend(held.substitutes.iter().map(|number| (*number, 1)));
    }
    let counts = [
        ("restored", series.restored, restored),
        ("replacement", series.replacements, replacements),
    ];
    if let Some(difference) = difference(&counts, "records") {
        finding.violated(&[], Some(index), || {
            format!("node {node}: series {} {difference}", series.series_code)
        });
    }
}

/// Describes the counts that differ. Each has its name, the series' value and the sum of `source`.
fn difference(counts: &[(&str, u64, u64)], source: &str) -> Option<String> {
    let describe = |(name, kept, sum): &(&str, u64, u64)| {
        (kept != sum).then(|| format!("{kept} {name} serials, but its {source} sum to {sum}"))
    };
    let differences: Vec<String> = counts.iter().filter_map(describe).collect();
    (!differences.is_empty()).then(|| format!("counts {}", differences.join("; and ")))
}

fn adds_up(node: u16, index: u64, series: &Series, mut held: SerialCounts, finding: &mut Finding) {
    apply_recovery(node, index, series, &mut held, finding);
    held.allocated.sort_unstable();
    let code = &series.series_code;
    let mut next = series.first_number;
    for (first, quantity) in held.allocated {
        for gap in &series.gaps {
            if gap.first_number == next {
                next = gap.end_number;
            }
        }
        if first != next {
            finding.violated(&[], Some(index), || {
                format!(
                    "node {node}: series {code}: the next number to allocate was {next}, but \
                     {first} was allocated"
                )
            });
        }
        next = first.saturating_add(u64::from(quantity));
    }

    let counts = [
        ("issued", series.issued, held.issued),
        ("voided", series.voided, held.voided),
        ("reserved", series.reserved, held.reserved),
    ];
    let taken = held.issued.saturating_add(held.voided).saturating_add(held.reserved);
    if let Some(difference) = difference(&counts, "orders") {
        finding.violated(&[], Some(index), || format!("node {node}: series {code} {difference}"));
    } else if taken > series.capacity {
        finding.violated(&[], Some(index), || {
            let capacity = series.capacity;
            format!(
                "node {node}: series {code} has {capacity} serials, but its orders hold {taken}"
            )
        });
    }
}

#[cfg(test)]
mod tests;
