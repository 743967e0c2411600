//! Detection of credits in a bank's file.
//!
//! In a statement, a credit is money that came back. But some lists of transfers call each buyer's
//! row a credit. So a credit is taken neither for a payout nor for a return: a clerk must decide.

use stampede_input::table::{Cell, Table};

/// The words for each side of an account, in headings and in cells.
const DEBIT: [&str; 6] = ["d", "db", "dr", "dbt", "debit", "debet"];
const CREDIT: [&str; 7] = ["c", "k", "cr", "kr", "cdt", "credit", "kredit"];
/// Further marks of a credit, in a column that may give the direction.
const INCOMING: [&str; 7] = ["+", "crdt", "in", "incoming", "inward", "moneyin", "masuk"];
/// Marks that suggest a credit under any heading, and in a description.
const CREDIT_ANYWHERE: [&str; 4] = ["cr", "crdt", "credit", "kredit"];
/// Headings that may give the direction. Some banks leave that column without a heading.
const MAYBE_DIRECTION: [&str; 9] =
    ["", "direction", "arah", "cashflow", "type", "tipe", "jenis", "mutasi", "sign"];
/// Words that do not change what a heading says about the direction.
const FILLERS: [&str; 15] = [
    "transaction",
    "transaksi",
    "trx",
    "txn",
    "indicator",
    "ind",
    "flag",
    "mark",
    "code",
    "kode",
    "amount",
    "nominal",
    "jumlah",
    "idr",
    "rp",
];
/// Parts of headings under which "credit" describes something other than the transfer.
const UNRELATED: [&str; 6] = ["card", "kartu", "method", "account", "balance", "saldo"];

/// Returns the index of a column that marks the current row as a credit. `description` is the cell
/// around the payment's name, without that name.
pub(super) fn find(table: &Table, description: Option<&Cell<'_>>) -> Option<usize> {
    let cells = || table.other_cells(&[]);
    let directions = || cells().filter(|cell| is_direction_heading(cell.heading));
    if let Some(cell) = directions().find(is_credit_mark) {
        return Some(cell.index);
    }

    // A debit overrides the weaker signs. A list of transfers may show each amount on both sides.
    let has_debit_mark = directions().any(|cell| DEBIT.contains(&mark(&cell).as_str()));
    let has_debit_amount = cells().any(|cell| is_amount_on(&DEBIT, &cell));
    if has_debit_mark || has_debit_amount {
        return None;
    }

    let in_description = description.filter(|cell| {
        let mut words = cell.text.split(|c: char| !c.is_ascii_alphanumeric());
        words.any(|word| word == "kr" || CREDIT_ANYWHERE.contains(&word))
    });
    let in_own_cell = cells().find(|cell| is_amount_on(&CREDIT, cell) || suggests_credit(cell));
    in_own_cell.as_ref().or(in_description).map(|cell| cell.index)
}

fn without_fillers(heading: &str) -> String {
    FILLERS.iter().fold(heading.to_owned(), |heading, filler| heading.replace(filler, ""))
}

/// Whether a heading names both sides, as `Db/Cr` and `Debit or Credit` do.
fn is_direction_heading(heading: &str) -> bool {
    let heading = without_fillers(heading);
    let has_sides = |firsts: &[&str], seconds: &[&str]| {
        let mut rests = firsts.iter().filter_map(|first| heading.strip_prefix(first));
        rests.any(|rest| seconds.contains(&rest.trim_start_matches("or")))
    };
    has_sides(&DEBIT, &CREDIT) || has_sides(&CREDIT, &DEBIT)
}

/// Whether the cell has an amount other than 0, in a column for one side of the account.
fn is_amount_on(side: &[&str], cell: &Cell<'_>) -> bool {
    if !cell.text.contains(|c: char| ('1'..='9').contains(&c)) {
        return false;
    }
    let heading = without_fillers(cell.heading);
    let heading = heading.trim_start_matches("mutasi");
    // A single letter is too common a heading to mean a side.
    heading.len() > 1 && side.contains(&heading)
}

/// Reduces a cell to its mark. Digits stay, so that `C12` is no mark.
fn mark(cell: &Cell<'_>) -> String {
    cell.text.to_ascii_lowercase().replace([' ', '.', '_', '\'', '(', ')'], "")
}

fn is_credit_mark(cell: &Cell<'_>) -> bool {
    let mark = mark(cell);
    CREDIT.contains(&mark.as_str()) || INCOMING.contains(&mark.as_str())
}

fn suggests_credit(cell: &Cell<'_>) -> bool {
    if !is_credit_mark(cell) {
        return false;
    }
    let may_be_direction = MAYBE_DIRECTION.contains(&without_fillers(cell.heading).as_str());
    let is_unrelated = UNRELATED.iter().any(|part| cell.heading.contains(part));
    may_be_direction || !is_unrelated && CREDIT_ANYWHERE.contains(&mark(cell).as_str())
}
