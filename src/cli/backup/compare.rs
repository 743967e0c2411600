//! `recover compare`: the histories in the data directories of stopped nodes, and their events.

use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};
use stampede_api::limits::PAGE_SIZE_MAX;
use stampede_base::escape::escape_lines;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Format, note, terminal};
use stampede_restore::compare::{Comparison, Listed};
use stampede_restore::events::Serials;
use stampede_restore::survivors::Survivor;
use stampede_restore::trail::Relation;

use super::loss::floor_flags;
use super::recover;
use crate::output::pages::{self, ListPage};
use crate::output::progress::Progress;
use crate::output::{self, Record};

const DIRECTORY_COLUMNS: [&str; 5] =
    ["history", "data_dir", "node", "committed_index", "last_index"];
const EVENT_COLUMNS: [&str; 18] = [
    "history",
    "log_index",
    "term",
    "committed",
    "recorded_at_ms",
    "event",
    "series",
    "first_number",
    "stamps",
    "sold_twice",
    "order_id",
    "account_id",
    "payment",
    "amount_idr",
    "other_orders",
    "document_sha256",
    "document_ref",
    "sealed_sha256",
];

#[derive(Debug, Args)]
pub(crate) struct CompareArgs {
    /// Data directory of a stopped node, or a copy of it; give at least two
    #[arg(long = "from", value_name = "DIR", required = true)]
    dirs: Vec<PathBuf>,
}

pub(super) async fn run(format: Format, args: &CompareArgs) -> Result<(), Failure> {
    let progress = Progress::for_step("comparing the data directories");
    let comparison = Comparison::open(&args.dirs).await?;
    progress.finish();

    recover::warn_of_damage(&comparison.directories);
    print(format, &comparison).await?;
    terminal::check_written()?;
    if let Some((dir, fork)) = comparison.directories.recorded_fork()
        && comparison.relation != Relation::Fork
    {
        let dir = dir.display();
        let nodes = format!("nodes {} and {}", fork.node_id, fork.other_node_id);
        note!(
            "warning: {dir} records a fork between {nodes}, which these directories do not show; \
             add those of all other nodes"
        );
    }
    let after = comparison
        .common_index
        .map_or("from the start".to_owned(), |index| format!("after log index {index}"));
    let (message, next) = match comparison.relation {
        Relation::OneHistory => {
            note!("These directories have one history.");
            return Ok(());
        }
        Relation::Divergence => (
            format!(
                "the ledgers have diverged: the entries are the same, but their outcomes differ \
                 {after}"
            ),
            "this is no fork: replace the nodes that disagree with a majority, or without one, \
             run `stampede recover plan` with --from for a directory that passes `stampede audit \
             verify`, and --discard for the others",
        ),
        Relation::Fork => (
            format!("the history has forked: these directories have different entries {after}"),
            "choose the history to keep, and run `stampede recover plan` with --from for its \
             directories, and --discard for the others",
        ),
    };
    if let Some(flags) = floor_flags(&comparison.floors) {
        note!(
            "These floors lie above the serials of these directories, but a missing node may have \
             sold more: {flags}"
        );
    }
    Err(Failure::new(Code::VerificationFailed, message, next))
}

/// Prints the summary, and then streams the events, which may be too many to fit in memory.
async fn print(format: Format, comparison: &Comparison) -> Result<(), Failure> {
    let result = match comparison.relation {
        Relation::OneHistory => "one_history",
        Relation::Divergence => "divergence",
        Relation::Fork => "fork",
    };
    let mut summary = vec![
        ("result", json!(result)),
        ("common_index", json!(comparison.common_index)),
        ("floor_flags", json!(floor_flags(&comparison.floors))),
    ];
    let mut directories: Vec<_> = comparison.histories().collect();
    directories.sort_by_key(|(history, _)| *history);
    let rows = directories
        .iter()
        .map(|(history, survivor)| describe_directory(*history, survivor))
        .collect();
    match format {
        Format::Table => {
            output::print_records(format, &DIRECTORY_COLUMNS, rows);
            terminal::print_line("");
            output::print_record(format, summary);
            if comparison.relation == Relation::OneHistory {
                return Ok(());
            }
            terminal::print_line("");
        }
        // A CSV file holds only one table, so the directories are listed on standard error.
        Format::Csv => directories
            .iter()
            .for_each(|(history, it)| note!("{} has history {history}.", it.dir.display())),
        Format::Json | Format::Yaml => {
            summary.push(("directories", output::array(rows)));
            if comparison.events().next().is_none() {
                summary.push(("events", json!([])));
                output::print_record(format, summary);
                return Ok(());
            }
            terminal::print(&open_document(format, output::object(summary)));
        }
    }
    print_events(format, comparison).await?;
    if format == Format::Json {
        terminal::print_line("}");
    }
    Ok(())
}

/// Renders the summary as the start of a document whose last key is `events`.
fn open_document(format: Format, summary: Value) -> String {
    if format == Format::Yaml {
        return format!("{}events:\n", output::yaml(&summary));
    }
    let whole = escape_lines(&format!("{summary:#}"));
    format!(
        "{},\n  \"events\": ",
        whole.strip_suffix("\n}").expect("the summary is an object with keys")
    )
}

async fn print_events(format: Format, comparison: &Comparison) -> Result<(), Failure> {
    let mut events = comparison.events().peekable();
    let mut unreadable = None;
    let page = async |_token| {
        let records =
            events.by_ref().take(PAGE_SIZE_MAX as usize).map(|listed| listed.map(describe_event));
        let records = records
            .collect::<Result<_, _>>()
            .inspect_err(|failure| unreadable = Some(failure.clone()))?;
        Ok(ListPage {
            records,
            next_page_token: events.peek().map(|_| "more".to_owned()).unwrap_or_default(),
        })
    };
    let printed = pages::print(format, &EVENT_COLUMNS, None, page).await;
    // After a failed page, `pages::print` suggests a next step that assumes a list from a node.
    // This list comes from disk, so use the next step of the read error instead.
    printed.map(drop).map_err(|failure| Failure {
        next: unreadable.map_or(failure.next, |cause| cause.next),
        ..failure
    })
}

fn describe_directory(history: usize, survivor: &Survivor) -> Record {
    [vec![("history", json!(history))], recover::describe_directory(survivor)].concat()
}

fn describe_event(
    Listed { history, position, time, is_committed, event, sold_twice, other_orders }: Listed,
) -> Record {
    let range = |Serials { series, numbers }: &Serials| {
        format!("{series}:{}-{}", numbers.start, numbers.end - 1)
    };
    let serials = event.serials.as_ref();
    let values: [Value; EVENT_COLUMNS.len()] = [
        json!(history),
        json!(position.index),
        json!(position.term),
        json!(is_committed),
        json!(time.0),
        json!(event.name),
        json!(serials.map(|serials| serials.series.as_str())),
        json!(serials.map(|serials| serials.numbers.start)),
        json!(serials.map(|serials| serials.numbers.end - serials.numbers.start)),
        sold_twice.iter().map(range).collect(),
        json!(event.order.map(|order| order.to_string())),
        json!(event.account.as_ref().map(|account| account.as_str())),
        json!(event.payment.map(|payment| payment.to_string())),
        json!(event.amount.map(|amount| amount.as_idr())),
        other_orders.iter().map(ToString::to_string).collect(),
        json!(event.document.map(|document| document.to_string())),
        json!(event.reference.map(|reference| reference.to_string())),
        json!(event.seal.map(|seal| seal.file.to_string())),
    ];
    EVENT_COLUMNS.into_iter().zip(values).collect()
}
