//! Output formatting: tables for people, JSON and YAML for programs, CSV for spreadsheets.
//!
//! A key that ends in `_at_ms` is a timestamp: Unix milliseconds in JSON and YAML, a date in a
//! table. A table shows any other `_ms` as a duration with units.
//!
//! Values may quote a webhook, a file or a server, so their control characters are escaped. Only
//! CSV and YAML, which have their own quoting, keep them.

pub(super) mod pages;
pub(super) mod progress;
mod spreadsheet;
mod words;

use std::io::{self, IsTerminal as _};
use std::sync::atomic::{AtomicBool, Ordering};

use comfy_table::{Table, presets};
use serde_json::{Map, Value};
use stampede_base::escape::{escape, escape_lines};
pub(super) use stampede_base::exit::{counted, rupiah};
use stampede_client::Format;
use stampede_client::terminal::date;
use stampede_client::terminal::{print, print_line, write};

pub(super) use self::spreadsheet::csv;
pub(super) use self::words::duration;

/// Named values in display order.
pub(super) type Record = Vec<(&'static str, Value)>;

/// Prints one record, as a line for each value or as one object.
pub(super) fn print_record(format: Format, record: Record) {
    if format == Format::Csv {
        return print(&csv(Some(&[]), &[record]));
    }
    if format != Format::Table {
        return print_value(format, &object(record));
    }
    let width = record.iter().map(|(name, _)| header(name).len()).max().unwrap_or(0);
    for (name, value) in record {
        print_line(&format!("{:width$}  {}", header(name), cell(name, &value)));
    }
}

/// Prints a table or an array of objects. A table has its header even if there are no rows.
pub(super) fn print_records(format: Format, columns: &[&str], records: Vec<Record>) {
    match format {
        Format::Table => print_line(&table(columns, &records)),
        Format::Csv => print(&csv(Some(columns), &records)),
        Format::Json | Format::Yaml => print_value(format, &array(records)),
    }
}

/// Like [`print_records`], for output that is refreshed repeatedly. On a terminal, each table
/// replaces the previous table. Each refresh adds a line in JSON, a document in YAML, and rows in
/// CSV.
///
/// # Errors
/// Fails if standard output is closed or cannot be written.
pub(super) fn print_refresh(
    format: Format,
    columns: &[&str],
    records: Vec<Record>,
) -> io::Result<()> {
    static HAS_REFRESHED: AtomicBool = AtomicBool::new(false);
    let clear = if io::stdout().is_terminal() { "\x1b[H\x1b[2J" } else { "" };
    let text = match format {
        Format::Table => format!("{clear}{}\n", table(columns, &records)),
        Format::Json => format!("{}\n", escape(&array(records).to_string())),
        Format::Csv => {
            let is_first = !HAS_REFRESHED.swap(true, Ordering::Relaxed);
            csv(is_first.then_some(columns), &records)
        }
        Format::Yaml => format!("---\n{}", yaml(&array(records))),
    };
    write(&text)
}

pub(super) fn table(columns: &[&str], records: &[Record]) -> String {
    let mut table = rows(records);
    table.set_header(columns.iter().map(|name| header(name)).collect::<Vec<_>>());
    table.trim_fmt()
}

/// Builds a table without a header.
pub(super) fn rows(records: &[Record]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    for record in records {
        table.add_row(record.iter().map(|(name, value)| cell(name, value)).collect::<Vec<_>>());
    }
    table
}

pub(super) fn array(records: Vec<Record>) -> Value {
    Value::Array(records.into_iter().map(object).collect())
}

pub(super) fn object(record: Record) -> Value {
    Value::Object(
        record.into_iter().map(|(name, value)| (name.to_owned(), value)).collect::<Map<_, _>>(),
    )
}

/// Suffix of keys whose value is a timestamp.
const TIMESTAMP_SUFFIX: &str = "_at_ms";

pub(super) fn header(name: &str) -> &str {
    name.strip_suffix("_ms").unwrap_or(name)
}

fn cell(name: &str, value: &Value) -> String {
    match value.as_u64() {
        Some(ms) if name.ends_with("_ms") && !name.ends_with(TIMESTAMP_SUFFIX) => duration(ms),
        _ => escape(&text(name, value)).into_owned(),
    }
}

/// Formats a value as text. Tables and CSV share this step, and then escape the text differently.
fn text(name: &str, value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::Number(ms) if name.ends_with(TIMESTAMP_SUFFIX) => {
            ms.as_u64().and_then(date).unwrap_or_else(|| ms.to_string())
        }
        Value::String(text) => text.clone(),
        Value::Array(values) => {
            values.iter().map(|value| text(name, value)).collect::<Vec<_>>().join(" ")
        }
        other => other.to_string(),
    }
}

/// Shortens an enum name: `ORDER_STATE_ISSUED` becomes `issued`.
pub(super) fn short_name(name: &str, prefix: &str) -> Value {
    name.strip_prefix(prefix).unwrap_or(name).to_ascii_lowercase().into()
}

fn print_value(format: Format, value: &Value) {
    match format {
        Format::Yaml => print(&yaml(value)),
        Format::Table | Format::Json | Format::Csv => {
            print_line(&escape_lines(&format!("{value:#}")))
        }
    }
}

pub(super) fn yaml(value: &Value) -> String {
    yaml_serde::to_string(value).expect("every JSON value is representable in YAML")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn yaml_matches_json() {
        let value = json!([{ "node": 1, "leader": null, "version": "0.10", "codes": ["A1", "null"], "is_new": true }]);
        let yaml = yaml_serde::to_string(&value).unwrap();
        assert_eq!(yaml_serde::from_str::<Value>(&yaml).unwrap(), value, "{yaml}");
        assert!(
            yaml.contains("version: '0.10'"),
            "text that looks like a number stays text: {yaml}"
        );
    }

    #[test]
    fn table_shows_control_characters_as_text() {
        let record = vec![("message", json!("a\x1b[2J\nb")), ("ids", json!(["\u{202e}c", "d\r"]))];
        let shown = table(&["message", "ids"], &[record]);
        assert_eq!(
            shown.lines().skip(1).map(str::trim).collect::<Vec<_>>(),
            [r"a\u001b[2J\nb  \u202ec d\r"]
        );
    }

    #[test]
    fn table_shows_timestamps_as_dates_and_durations_with_units() {
        assert_eq!(header("due_at_ms"), "due_at");
        assert_eq!(cell("due_at_ms", &json!(1_725_260_400_999_u64)), "2024-09-02T07:00:00Z");
        assert_eq!(cell("voided_at_ms", &json!(null)), "-");
        assert_eq!(header("payment_window_ms"), "payment_window");
        assert_eq!(cell("payment_window_ms", &json!(60_000)), "1m");
        let last = 253_402_300_799_999_u64;
        let behind = 253_402_300_800_000_u64;
        assert_eq!(cell("expires_at_ms", &json!(last)), "9999-12-31T23:59:59Z");
        assert_eq!(
            cell("expires_at_ms", &json!(behind)),
            behind.to_string(),
            "too large for a date"
        );
    }
}
