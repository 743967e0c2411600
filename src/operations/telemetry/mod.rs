//! Structured logging: one line per event, on standard error.
//!
//! Each line has an `event` field with a stable name that alerts and searches may depend on
//! (`cluster-config/monitoring/log.md` lists them). Ids of orders, accounts and payments are not
//! logged; their history is in the ledger. Timestamps come from the node's clock, like every other
//! time that it reports.
//!
//! Libraries log from `warn` upwards, and openraft from `error` upwards (see [`LogFilter`]): at
//! `debug`, openraft alone would write hundreds of lines per entry. [`LogControl`] changes the
//! filter at run time. [`RecentLines`] keeps the newest lines in memory for debug bundles, because
//! the node does not know where its standard error goes.

mod control;
mod filter;
mod recent;

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, io};

use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt as _;

pub use self::control::{LogControl, LogState};
pub use self::filter::LogFilter;
pub use self::recent::RecentLines;
use super::config::{Log, LogFormat};
use crate::clock;

/// Installs the subscriber. Call it once, before anything is logged.
#[must_use]
pub fn start(config: &Log) -> LogControl {
    let configured = LogFilter::of_level(config.level);
    let (filter, handle) = reload::Layer::new(configured.targets());
    let recent = Arc::new(RecentLines::default());
    let lines = tracing_subscriber::fmt::layer().with_writer(Lines(recent.clone())).with_ansi(false).with_timer(Clock);
    let registry = tracing_subscriber::registry().with(filter);
    // A second call in the same process keeps the first subscriber, which is harmless.
    let _ = match config.format {
        LogFormat::Json => registry.with(lines.json().flatten_event(true)).try_init(),
        LogFormat::Text => registry.with(lines).try_init(),
    };
    LogControl::new(configured, recent, move |filter| handle.reload(filter.targets()).map_err(|error| error.to_string()))
}

/// Writes each line to standard error and to the in-memory buffer.
struct Lines(Arc<RecentLines>);

impl<'a> MakeWriter<'a> for Lines {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> LineWriter<'a> {
        LineWriter(&self.0)
    }
}

struct LineWriter<'a>(&'a RecentLines);

impl io::Write for LineWriter<'_> {
    /// The subscriber gives each line whole.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.keep(line);
        io::stderr().write_all(line)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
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
