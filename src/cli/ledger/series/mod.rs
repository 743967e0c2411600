//! `series open|list|get|pause|resume|close`: series of serial numbers.

mod state;

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::values::parse_duration;
use stampede_client::{Global, note, terminal};
use stampede_input as input;
use stampede_input::typed;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{ListSeriesRequest, OpenSeriesRequest, Series};
use stampede_proto::v1::SeriesState;

use super::describe_commit_info;
use crate::help::examples;
use crate::limits::PAYMENT_WINDOW_USUAL_MIN;
use crate::output::{self, Record};

#[derive(Debug, Subcommand)]
pub(crate) enum SeriesCommand {
    /// Open a series of serial numbers to sell stamps from; repeating the command changes nothing
    #[command(after_help = examples!("stampede series open CPN --capacity 1000000 --payment-window 2h"))]
    Open(OpenArgs),
    /// List all series with their states and their issued, voided, reserved and free stamps
    List,
    /// Show the state and the stock of one series
    Get(SeriesArgs),
    /// Refuse new orders of a series until it is resumed
    ///
    /// Open orders can still be paid, and sold stamps stay valid. A payment for an order that has
    /// expired is refunded.
    #[command(after_help = examples!("stampede series pause CPN"))]
    Pause(SeriesArgs),
    /// Put a paused series on sale again
    Resume(SeriesArgs),
    /// Refuse new orders of a series for good; this cannot be undone
    ///
    /// Open orders can still be paid, and sold stamps stay valid. The other stamps are never sold,
    /// and the code cannot be used again.
    #[command(after_help = examples!("stampede series close CPN"))]
    Close(CloseArgs),
}

#[derive(Debug, Args)]
pub(crate) struct SeriesArgs {
    /// Series code
    #[arg(value_parser = typed::series)]
    code: String,
}

#[derive(Debug, Args)]
pub(crate) struct CloseArgs {
    #[command(flatten)]
    series: SeriesArgs,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct OpenArgs {
    /// Series code: three characters of 0-9 and A-Z, without I, L, O and U
    #[arg(value_parser = parse_new_code)]
    code: String,
    /// Number of stamps
    #[arg(long, value_parser = typed::count::<u64>)]
    capacity: u64,
    /// First serial number
    #[arg(long, default_value_t = 0, value_parser = typed::count::<u64>)]
    first_number: u64,
    /// Price of one stamp, in whole rupiah
    #[arg(long, value_name = "RUPIAH", default_value_t = STATUTORY_FACE_VALUE_IDR, value_parser = typed::rupiah)]
    face_value: i64,
    /// Time that an order has to be paid before it expires
    #[arg(long, value_name = "DURATION", default_value = "1day", value_parser = parse_duration)]
    payment_window: Duration,
    /// First number to issue. A restored cluster requires it: give a number above all that the lost
    /// history issued under this code, or the first number if the code is new
    #[arg(long, value_name = "NUMBER", value_parser = typed::count::<u64>)]
    floor: Option<u64>,
    /// Do not ask before opening a series with an unusual face value or a very short payment window
    #[arg(long)]
    yes: bool,
}

const STATUTORY_FACE_VALUE_IDR: i64 = 10_000;

/// Parses the code of a new series. Unlike the parser of existing codes, this does not read O as 0.
/// A code is permanent, so a refusal by the node is better than a guess.
fn parse_new_code(text: &str) -> Result<String, &'static str> {
    Ok(input::unquote(text).to_ascii_uppercase())
}

/// Asks at a terminal before opening a series with unusual terms, because its terms cannot be
/// changed.
fn confirm_unusual_terms(args: &OpenArgs) -> Result<(), Failure> {
    let is_usual = args.face_value == STATUTORY_FACE_VALUE_IDR
        && args.payment_window >= PAYMENT_WINDOW_USUAL_MIN;
    let question = format!(
        "A stamp of series {} would cost {}, and have to be paid within {}. This cannot be \
         changed. Open it?",
        args.code,
        output::rupiah(args.face_value),
        output::duration(u64::try_from(args.payment_window.as_millis()).unwrap_or(u64::MAX))
    );
    if is_usual || args.yes || !terminal::is_interactive() || terminal::agrees(&question) {
        return Ok(());
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        "nothing was changed",
        "check --face-value and --payment-window",
    ))
}

pub(crate) async fn run(global: &Global, command: SeriesCommand) -> Result<(), Failure> {
    match command {
        SeriesCommand::Open(args) => open(global, args).await,
        SeriesCommand::List => list(global).await,
        SeriesCommand::Get(args) => get(global, &args.code).await,
        SeriesCommand::Pause(args) => state::pause(global, &args.code).await,
        SeriesCommand::Resume(args) => state::resume(global, &args.code).await,
        SeriesCommand::Close(args) => state::close(global, &args.series.code, args.yes).await,
    }
}

async fn open(global: &Global, args: OpenArgs) -> Result<(), Failure> {
    confirm_unusual_terms(&args)?;
    let again = format!(
        "stampede series open {} --capacity {} --first-number {} --face-value {} --payment-window \
         {}{}",
        args.code,
        args.capacity,
        args.first_number,
        args.face_value,
        humantime::format_duration(args.payment_window).to_string().replace(' ', ""),
        args.floor.map(|floor| format!(" --floor {floor}")).unwrap_or_default()
    );
    let call = Call::write("opening the series", "stampede series list", again);
    let message = OpenSeriesRequest {
        series_code: args.code.clone(),
        first_number: args.first_number,
        capacity: args.capacity,
        face_value_idr: args.face_value,
        payment_window_ms: i64::try_from(args.payment_window.as_millis()).unwrap_or(i64::MAX),
        floor: args.floor,
    };
    let opened = global.admins().send(&call, Client::open_series, &message).await?;
    let mut record = vec![("series", json!(args.code)), ("capacity", json!(args.capacity))];
    record.extend(describe_commit_info(opened.receipt));
    output::print_record(global.output, record);

    if opened.receipt.is_some_and(|receipt| receipt.replayed)
        && let Ok(series) = fetch_one(global, &args.code).await
    {
        warn_unless_on_sale(&series);
    }
    Ok(())
}

/// Tells an operator who expects the series to sell why it does not.
fn warn_unless_on_sale(series: &Series) {
    let code = &series.series_code;
    if series.state() == SeriesState::Closed {
        note!("warning: series {code} is closed, and sells nothing: open one with a new code");
    } else if Stock::from_series(series).is_retired {
        note!(
            "warning: series {code} was retired by a restore, and sells nothing: open one with a \
             new code"
        );
    } else if series.state() == SeriesState::Paused {
        note!("warning: series {code} is paused: `stampede series resume {code}` puts it on sale");
    }
}

async fn fetch_one(global: &Global, code: &str) -> Result<Series, Failure> {
    let found = fetch(global).await?.into_iter().find(|series| series.series_code == code);
    found.ok_or_else(|| {
        let message = format!("there is no series {code}");
        Failure::new(Code::NotFound, message, "list the series with `stampede series list`")
    })
}

pub(super) async fn fetch(global: &Global) -> Result<Vec<Series>, Failure> {
    let call = Call::read("listing the series");
    Ok(global.admins().send(&call, Client::list_series, &ListSeriesRequest {}).await?.series)
}

/// The stock of a series, derived from its counters and gaps.
pub(super) struct Stock {
    skipped: u64,
    pub(super) free: u64,
    /// Whether a gap reaches the end of the series. The output calls this `sealed`.
    pub(super) is_retired: bool,
}

impl Stock {
    pub(super) fn from_series(series: &Series) -> Self {
        let skipped: u64 =
            series.gaps.iter().map(|gap| gap.end_number.saturating_sub(gap.first_number)).sum();
        let parts = [series.issued, series.voided, skipped, series.replacements, series.reserved];
        // A restored serial counts both as skipped and as issued or voided, so subtract it once.
        let taken = parts.into_iter().fold(0, u64::saturating_add).saturating_sub(series.restored);
        let end = series.first_number.saturating_add(series.capacity);
        let is_closed = series.state() == SeriesState::Closed;
        Self {
            skipped,
            free: if is_closed { 0 } else { series.capacity.saturating_sub(taken) },
            is_retired: series.gaps.iter().any(|gap| gap.end_number == end),
        }
    }
}

const COLUMNS: [&str; 15] = [
    "series",
    "first_number",
    "capacity",
    "issued",
    "voided",
    "reserved",
    "free",
    "face_value_idr",
    "payment_window_ms",
    "skipped",
    "sealed",
    "ceiling",
    "replacements",
    "restored",
    "state",
];

/// A node of the previous release reports no state, and all of its series are on sale.
pub(super) const fn state_name(state: SeriesState) -> &'static str {
    match state {
        SeriesState::Unspecified | SeriesState::OnSale => "on_sale",
        SeriesState::Paused => "paused",
        SeriesState::Closed => "closed",
    }
}

fn describe(series: &Series) -> Record {
    let stock = Stock::from_series(series);
    let values = [
        json!(series.series_code),
        json!(series.first_number),
        json!(series.capacity),
        json!(series.issued),
        json!(series.voided),
        json!(series.reserved),
        json!(stock.free),
        json!(series.face_value_idr),
        json!(series.payment_window_ms),
        json!(stock.skipped),
        json!(stock.is_retired),
        json!((series.ceiling > 0).then_some(series.ceiling)),
        json!(series.replacements),
        json!(series.restored),
        json!(state_name(series.state())),
    ];
    COLUMNS.into_iter().zip(values).collect()
}

async fn list(global: &Global) -> Result<(), Failure> {
    let rows = fetch(global).await?.iter().map(describe).collect();
    output::print_records(global.output, &COLUMNS, rows);
    Ok(())
}

async fn get(global: &Global, code: &str) -> Result<(), Failure> {
    let series = fetch_one(global, code).await?;
    output::print_record(global.output, describe(&series));
    Ok(())
}
