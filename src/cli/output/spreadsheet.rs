//! CSV that is safe to open in a spreadsheet: no text becomes a formula or a number.

use serde_json::Value;

use super::{Record, TIMESTAMP_SUFFIX, text};

/// Renders records as rows, after a header if `columns` is given. The header has the names in the
/// first record, or `columns` if there are no records.
pub(crate) fn csv(columns: Option<&[&str]>, records: &[Record]) -> String {
    let mut writer = csv::WriterBuilder::new().flexible(true).from_writer(Vec::new());
    let mut write = |row: Vec<String>| writer.write_record(row).expect("a vector takes any row");
    match (columns, records.first()) {
        (Some(_), Some(first)) => {
            write(first.iter().map(|(name, _)| header(name).to_owned()).collect())
        }
        (Some(columns @ [_, ..]), None) => {
            write(columns.iter().map(|name| header(name).to_owned()).collect())
        }
        _ => {}
    }
    for record in records {
        write(record.iter().map(|(name, value)| field(name, value)).collect());
    }
    String::from_utf8(writer.into_inner().expect("a vector needs no flush"))
        .expect("every field is text")
}

/// Returns a column's heading. A timestamp is written as a date, so its heading does not end in
/// `_ms`.
fn header(name: &str) -> &str {
    if name.ends_with(TIMESTAMP_SUFFIX) { super::header(name) } else { name }
}

fn field(name: &str, value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Number(_) | Value::Bool(_) => text(name, value),
        _ => as_text(&text(name, value)),
    }
}

/// Puts an apostrophe before text that a spreadsheet would read as a formula or a number.
fn as_text(text: &str) -> String {
    // A spreadsheet may split a row at a semicolon or a tab even inside quotes, so each part is
    // checked separately.
    let mut marked = String::new();
    for part in text.split_inclusive([';', '\t', '\r', '\n']) {
        if part.trim_start().starts_with(['=', '+', '-', '@', '"']) || part.parse::<f64>().is_ok() {
            marked.push('\'');
        }
        marked.push_str(part);
    }
    marked
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn text_stays_text_and_numbers_stay_numbers() {
        let row = |value| {
            csv(None, &[vec![("value", value), ("paid_at_ms", json!(1_725_260_400_000_u64))]])
        };
        for (value, shown) in [
            (json!("=1+1"), "'=1+1"),
            (json!("-A1"), "'-A1"),
            (json!(" @SUM(A1)"), "' @SUM(A1)"),
            (json!("a;=1"), "a;'=1"),
            (json!("007"), "'007"),
            (json!("12e3"), "'12e3"),
            (json!(["+1", "b"]), "'+1 b"),
            (json!("a,b"), "\"a,b\""),
            (json!("shop.buyer-1"), "shop.buyer-1"),
            (json!(-20_000), "-20000"),
            (json!(null), ""),
        ] {
            assert_eq!(row(value), format!("{shown},2024-09-02T07:00:00Z\n"));
        }
        assert_eq!(csv(Some(&["payment", "due_at_ms"]), &[]), "payment,due_at\n");
        assert_eq!(
            csv(Some(&[]), &[vec![("payment_window_ms", json!(60_000))]]),
            "payment_window_ms\n60000\n"
        );
    }
}
