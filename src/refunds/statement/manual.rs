//! Generated tables of `docs/reference/gateway-refunds.md`.

use stampede_domain::payment::method::{PaymentMethod, RefundSupport};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::{Gateway, LedgerTime};
use stampede_testkit::manual::assert_table_is_current;
use strum::IntoEnumIterator;

use super::ErrorClass;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/gateway-refunds.md");

/// Checks the page's table `name`. Each entry is a key with the other cells of its row. Keys whose
/// cells are equal share a row.
pub(crate) fn assert_table(
    name: &str,
    headings: &[&str],
    entries: impl IntoIterator<Item = (String, String)>,
) {
    let mut rows: Vec<(Vec<String>, String)> = Vec::new();
    for (key, cells) in entries {
        match rows.iter_mut().find(|(_, listed)| *listed == cells) {
            Some((keys, _)) => keys.push(key),
            None => rows.push((vec![key], cells)),
        }
    }

    let mut table = format!("| {} |\n|{}\n", headings.join(" | "), "---|".repeat(headings.len()));
    for (keys, cells) in rows {
        table += &format!("| {} | {cells} |\n", keys.join(", "));
    }

    let begin = format!("<!-- {name}: written by `make generate` -->\n\n");
    assert_table_is_current(PAGE, &begin, &format!("\n<!-- /{name} -->"), &table);
}

/// Returns the cells of the columns "class" and "obstacle".
pub(crate) fn class_cells(class: ErrorClass) -> String {
    let (name, obstacle) = match class {
        ErrorClass::Temporary(obstacle) => ("Temporary", obstacle),
        ErrorClass::Final(obstacle) => ("Final", obstacle),
        ErrorClass::Duplicate => ("Duplicate", Obstacle::DuplicateRequest),
        ErrorClass::Unknown => ("Unknown outcome", Obstacle::OutcomeUnknown),
    };
    format!("{name} | `{}`", obstacle.name())
}

fn window_cell(method: PaymentMethod, gateway: &str) -> String {
    const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

    let gateway = Gateway::new(gateway).expect("the gateway's name is valid");
    let window = match method.refund_deadline(&gateway, LedgerTime(0)) {
        Some(deadline) => format!("{} days", deadline.0 / DAY_MS),
        None => "No known window".to_owned(),
    };
    match method.refund_support(&gateway) {
        RefundSupport::Never => "No refund".to_owned(),
        RefundSupport::WholeOnly => format!("{window}, in full only"),
        RefundSupport::AnyPart => window,
    }
}

#[test]
fn generated_table_of_methods_is_current() {
    let entries = PaymentMethod::iter().map(|method| {
        let cells = ["midtrans", "xendit"].map(|gateway| window_cell(method, gateway));
        (format!("`{}`", method.name()), cells.join(" | "))
    });
    assert_table("methods", &["method", "Midtrans", "Xendit"], entries);
}
