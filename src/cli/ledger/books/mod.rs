//! `books`: the opening balance, the movements and the closing balance of a day or a month.

mod columns;
mod records;

use clap::Args;
use serde_json::json;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Format, Global, note, terminal};
use stampede_consensus::limits::CLOCK_STEP_MAX_MS;
use stampede_input::typed;
use stampede_input::typed::days::Days;
use stampede_input::typed::time::Zone;
use stampede_proto::admin::book_service_client::BookServiceClient;
use stampede_proto::admin::{Book, BookAmounts, GetBooksRequest, GetBooksResponse, MovementKind};

use crate::output::{self, Record};

/// The name of the sum of all books. No gateway or series can have it.
const ALL: &str = "(all)";

#[derive(Debug, Args)]
pub(crate) struct BooksArgs {
    /// A day or a month in Jakarta: 2026-10-05, 2026-10, today or yesterday
    #[arg(default_value = "today", value_parser = parse_days)]
    period: Days,
    /// Extend the period to the end of this day or month
    #[arg(long, value_name = "PERIOD", value_parser = parse_days)]
    through: Option<Days>,
    /// List the movements behind one line instead, such as sale or payout
    #[arg(long, value_name = "LINE", value_parser = columns::parse_kind)]
    records: Option<MovementKind>,
    /// Only the movements of this gateway's money
    #[arg(long, requires = "records", value_parser = typed::gateway)]
    gateway: Option<String>,
    /// Only the movements of this series' stamps
    #[arg(long, requires = "records", value_parser = typed::series)]
    series: Option<String>,
}

fn parse_days(text: &str) -> Result<Days, &'static str> {
    let today = Zone::JAKARTA.day_of(clock::unix_ms().cast_signed());
    Days::parse(text, today)
}

pub(crate) async fn run(global: &Global, args: BooksArgs) -> Result<(), Failure> {
    let last = args.through.unwrap_or(args.period).last;
    let days = Days { first: args.period.first, last };
    if days.last < days.first {
        return Err(Failure::new(Code::Usage, "--through is before the period", "swap them"));
    }
    if let Some(kind) = args.records {
        return records::list(global, days, kind, args).await;
    }
    let call = Call::read("reading the books");
    let request =
        GetBooksRequest { first_day: days.first.to_string(), last_day: days.last.to_string() };
    let books = global.admins().send(&call, BookServiceClient::get_books, &request).await?;
    if !books.matches_totals {
        return Err(Failure::new(
            Code::VerificationFailed,
            "the books of this node differ from the ledger's totals",
            "the node rebuilds them: try again later, or ask another node with --admin",
        ));
    }
    if global.output == Format::Table {
        print_tables(&books);
    } else {
        print_rows(global.output, &books);
    }
    if !books.ended {
        note!("warning: the period has not ended, so these figures may still change");
    }
    let ledger_time_ms = books.mark.unwrap_or_default().ledger_time_ms;
    if ledger_time_ms.unsigned_abs() > clock::unix_ms() + CLOCK_STEP_MAX_MS {
        note!(
            "warning: ledger time is ahead of this machine's clock, so new movements are booked on \
             {}; see `stampede health`",
            Zone::JAKARTA.day_of(ledger_time_ms)
        );
    }
    Ok(())
}

/// An opening balance, the sum of one kind of movement, or a closing balance.
struct Row {
    name: String,
    line: String,
    movements: Option<u64>,
    amounts: BookAmounts,
}

impl Row {
    /// Returns the columns before the amounts. `title` is the heading of the name column.
    fn labels(&self, title: &'static str) -> Record {
        vec![
            (title, json!(self.name)),
            ("line", json!(self.line)),
            ("movements", json!(self.movements)),
        ]
    }
}

fn rows(books: &[Book], all: Option<&Book>) -> Vec<Row> {
    let mut rows = Vec::new();
    for book in books.iter().chain(all) {
        let name = if book.name.is_empty() { ALL } else { book.name.as_str() };
        let row = |line: &str, movements: Option<u64>, amounts: Option<BookAmounts>| Row {
            name: name.to_owned(),
            line: line.to_owned(),
            movements,
            amounts: amounts.unwrap_or_default(),
        };
        rows.push(row("opening", None, book.opening));
        for line in &book.lines {
            rows.push(row(&columns::kind_name(line.kind()), Some(line.movements), line.amounts));
        }
        rows.push(row("closing", None, book.closing));
    }
    rows
}

fn print_tables(books: &GetBooksResponse) {
    let GetBooksResponse { first_day, last_day, zone, .. } = books;
    let heading = vec![
        ("period", json!(format!("{first_day} to {last_day}"))),
        ("zone", json!(zone)),
        ("ended", json!(books.ended)),
    ];
    output::print_record(Format::Table, heading);
    print_table("gateway", &rows(&books.gateways, books.all_gateways.as_ref()), columns::money);
    print_table("series", &rows(&books.series, books.all_series.as_ref()), columns::stamps);
}

fn print_table(title: &'static str, rows: &[Row], amounts: fn(&BookAmounts) -> Record) {
    let records = rows.iter().map(|row| [row.labels(title), amounts(&row.amounts)].concat());
    terminal::print_line("");
    print(Format::Table, records.collect());
}

/// Prints both books as one list. Each row names its period, so that files can be joined.
fn print_rows(format: Format, books: &GetBooksResponse) {
    let money = rows(&books.gateways, books.all_gateways.as_ref());
    let stamps = rows(&books.series, books.all_series.as_ref());
    let mut records = Vec::new();
    for (book, rows) in [("money", money), ("stamps", stamps)] {
        for row in rows {
            let mut record = vec![
                ("first_day", json!(books.first_day)),
                ("last_day", json!(books.last_day)),
                ("zone", json!(books.zone)),
                ("ended", json!(books.ended)),
                ("book", json!(book)),
            ];
            record.extend(row.labels("name"));
            record.extend(columns::money(&row.amounts));
            record.extend(columns::stamps(&row.amounts));
            records.push(record);
        }
    }
    print(format, records);
}

fn print(format: Format, records: Vec<Record>) {
    let names = records.first().map(columns::names).unwrap_or_default();
    output::print_records(format, &names, records);
}
