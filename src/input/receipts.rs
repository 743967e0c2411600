//! File of recovery receipts, as a database client or a spreadsheet exports it.
//!
//! Without a header, each line has a receipt and optionally its account. With a header, these
//! columns may be in any order, and other columns are ignored. Only a node can tell whether a
//! receipt is genuine.

const RECEIPT: [&str; 2] = ["recoveryreceipt", "receipt"];
const ACCOUNT: [&str; 2] = ["accountid", "account"];
/// How database clients export a missing value.
const MISSING: [&str; 4] = ["", "NULL", "null", "\\N"];

#[derive(Debug, PartialEq, Eq)]
pub struct SavedReceipt {
    /// Counted from 1.
    pub line: usize,
    pub receipt: String,
    /// The account, which is empty if the line has no account.
    pub account: String,
}

/// Splits a line at the commas, semicolons and tabs that are not in quotes.
fn cells(line: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let is_separator = |c: char| {
        is_quoted ^= c == '"';
        !is_quoted && ",;\t".contains(c)
    };
    line.split(is_separator).map(crate::unquote).collect()
}

fn column(header: &[&str], names: [&str; 2]) -> Option<usize> {
    let is_named = |cell: &str, name: &str| cell.replace(['_', ' '], "").eq_ignore_ascii_case(name);
    names.iter().find_map(|name| header.iter().position(|cell| is_named(cell, name)))
}

pub fn parse(text: &str) -> Result<Vec<SavedReceipt>, String> {
    let text = text.replace("\r\n", "\n");
    let mut saved = Vec::new();
    let mut width = 2;
    let mut receipt_at = 0;
    let mut account_at = Some(1);
    for (line, text) in (1..).zip(text.split(['\n', '\r'])) {
        let cells = cells(text);
        if cells[0].starts_with('#') || cells[0] == "sep=" {
            continue;
        }
        // Accept a header on any line, because concatenated files have several headers.
        if let Some(at) = column(&cells, RECEIPT) {
            width = cells.len().max(2);
            receipt_at = at;
            account_at = column(&cells, ACCOUNT);
            continue;
        }
        if cells.iter().skip(width).any(|cell| !cell.is_empty()) {
            return Err(format!(
                "line {line} has more than {width} values: name the column recovery_receipt in a \
                 header"
            ));
        }
        let cell = |at: usize| {
            cells.get(at).filter(|cell| !MISSING.contains(cell)).map(|cell| (*cell).to_owned())
        };
        if let Some(receipt) = cell(receipt_at) {
            saved.push(SavedReceipt {
                line,
                receipt,
                account: account_at.and_then(cell).unwrap_or_default(),
            });
        }
    }
    if saved.is_empty() { Err("it has no receipt".to_owned()) } else { Ok(saved) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_gives_the_same_however_it_was_saved() {
        for (text, lines) in [
            ("r1,shop.a\nr2", [1, 2]),
            ("\r\n \"r1\" ;'shop.a'\r\n;\r\n# note\r\nr2;\r\n", [2, 5]),
            ("Receipt\tAccount ID\rr1\tshop.a\rr2\tNULL", [2, 3]),
            (
                "sep=,\nnote,account_id,recovery_receipt\n\"a, \
                 b\",shop.a,r1\nunpaid,shop.b,\nreceipt\n\u{feff}r2",
                [3, 6],
            ),
        ] {
            let saved = |line, receipt: &str, account: &str| SavedReceipt {
                line,
                receipt: receipt.into(),
                account: account.into(),
            };
            let expected = [saved(lines[0], "r1", "shop.a"), saved(lines[1], "r2", "")];
            assert_eq!(parse(text).unwrap(), expected, "{text:?}");
        }
    }

    #[test]
    fn file_with_unnamed_columns_or_no_receipt_is_refused() {
        assert!(parse("r1\nr2,shop.a,3").unwrap_err().starts_with("line 2 has more than 2 values"));
        for empty in ["", "\n\n", "recovery_receipt\n"] {
            assert_eq!(parse(empty).unwrap_err(), "it has no receipt");
        }
    }
}
