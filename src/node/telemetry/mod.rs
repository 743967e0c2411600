//! Structured logging: one line per event, on standard error.
//!
//! Each line has an `event` field with a stable name that alerts and searches may depend on
//! (`cluster-config/monitoring/log.md` lists them). Account ids are not logged. Timestamps come
//! from the node's clock, like every other time that it reports.
//!
//! Libraries log from `warn` upwards, and openraft from `error` upwards (see [`LogFilter`]): at
//! `debug`, openraft alone would write hundreds of lines per entry. [`LogControl`] changes the
//! filter at run time. [`RecentLines`] keeps the newest lines in memory for debug bundles, because
//! the node does not know where its standard error goes.
//!
//! Control characters are escaped, so text from outside cannot start a line or drive a terminal.
//!
//! Logging never blocks: lines pass through a bounded queue to a thread that writes them.
//!
//! The same subscriber passes the spans of traced calls to [`traces`].

mod control;
mod filter;
mod notable;
mod panics;
mod queue;
mod recent;
mod traces;

use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, io};

use stampede_base::clock;
use stampede_base::escape::escape;
use stampede_base::metrics::publish::Page;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt as _;

pub use self::control::{LogControl, LogState};
pub use self::filter::LogFilter;
use self::notable::NotableEvents;
pub(crate) use self::notable::notable_events;
pub use self::panics::{last_panic, queue_panics};
use self::queue::LineQueue;
pub(crate) use self::recent::RecentLines;
pub(crate) use self::traces::set_node_id;
use stampede_config::{Log, LogFormat, Traces};

use crate::limits::LOG_FLUSH_TIMEOUT;

/// A process has one standard error, so it has one queue.
static QUEUE: LazyLock<LineQueue> = LazyLock::new(LineQueue::new);
/// Whether the writer thread runs. If it cannot be started, lines are written directly.
static HAS_WRITER: OnceLock<bool> = OnceLock::new();

/// Installs the subscriber. Call it once, before anything is logged.
#[must_use]
pub fn start(config: &Log, traces: Option<&Traces>) -> LogControl {
    HAS_WRITER.get_or_init(|| {
        std::thread::Builder::new().name("log".to_owned()).spawn(write_queued_lines).is_ok()
    });
    let configured = LogFilter::of_level(config.level);
    let (filter, handle) = reload::Layer::new(configured.targets());
    let recent = Arc::new(RecentLines::default());
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(Lines(recent.clone()))
        .with_ansi(false)
        .with_timer(Clock);
    let (spans, export_problem) = match traces.map_or(Ok(None), traces::start) {
        Ok(spans) => (spans, None),
        Err(problem) => (None, Some(problem)),
    };
    let registry = tracing_subscriber::registry().with(filter).with(NotableEvents).with(spans);
    // A second call in the same process keeps the first subscriber, which is harmless.
    let _ = match config.format {
        LogFormat::Json => registry.with(lines.json().flatten_event(true)).try_init(),
        LogFormat::Text => registry.with(lines).try_init(),
    };
    if let Some(problem) = export_problem {
        tracing::warn!(event = "configuration", "this node exports no traces: {problem}");
    }
    LogControl::new(configured, recent, move |filter| {
        handle.reload(filter.targets()).map_err(|error| error.to_string())
    })
}

fn write_queued_lines() {
    loop {
        let lines = QUEUE.write_next(&mut io::stderr());
        if lines > 0 {
            tracing::warn!(
                event = "log_lines_dropped",
                lines,
                "standard error was not read fast enough: check the log collector"
            );
        }
    }
}

/// Sends text to standard error, behind the lines logged so far.
pub fn write(text: &[u8]) {
    if HAS_WRITER.get() == Some(&true) {
        QUEUE.push(text);
    } else {
        // There is nowhere to report a failure.
        let _ = io::Write::write_all(&mut io::stderr(), text);
    }
}

/// Gives the queued spans and lines a bounded time to be written. Call it before the process exits.
pub fn flush() {
    traces::flush();
    QUEUE.flush(LOG_FLUSH_TIMEOUT);
}

/// Publishes the number of lines that never reached standard error.
pub(super) fn publish(page: &mut Page) {
    page.counter(
        "stampede_log_lines_dropped_total",
        "Log lines lost because standard error was not read or could not be written",
        QUEUE.dropped.get(),
    );
}

/// Writes each line to standard error and to the in-memory buffer.
struct Lines(Arc<RecentLines>);

impl<'a> MakeWriter<'a> for Lines {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> LineWriter<'a> {
        LineWriter(Some(&self.0))
    }

    fn make_writer_for(&'a self, line: &tracing::Metadata<'_>) -> LineWriter<'a> {
        LineWriter((line.target() != stampede_net::REQUEST_LOG_TARGET).then_some(&self.0))
    }
}

struct LineWriter<'a>(Option<&'a RecentLines>);

impl io::Write for LineWriter<'_> {
    /// Writes one whole line. The subscriber never splits a line across calls.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(line.strip_suffix(b"\n").unwrap_or(line));
        let escaped = format!("{}\n", escape(&text));
        self.0.inspect(|recent| recent.keep(escaped.as_bytes()));
        write(escaped.as_bytes());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// RFC 3339, in UTC.
struct Clock;

impl FormatTime for Clock {
    fn format_time(&self, line: &mut Writer<'_>) -> fmt::Result {
        let now = UNIX_EPOCH + Duration::from_millis(clock::unix_ms());
        write!(line, "{}", humantime::format_rfc3339_millis(now))
    }
}
