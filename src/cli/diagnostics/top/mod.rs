//! `top`: live statistics for all nodes in `--admin`. It draws a full screen on a terminal, and
//! otherwise prints a line or JSON object for each node and refresh.

mod draw;
mod stats;

use std::collections::VecDeque;
use std::io::{self, IsTerminal as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use clap::Args;
use futures_util::future::{join, join_all};
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyModifiers};
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::{Call, Servers, fail_if_denied};
use stampede_client::limits::HEALTH_POLL_TIMEOUT;
use stampede_client::status::status_within;
use stampede_client::{Format, Global, terminal};
use stampede_input::metrics_page::MetricsPage;
use stampede_input::typed;
use stampede_proto::admin::GetMetricsRequest;
use stampede_proto::admin::support_service_client::SupportServiceClient as Client;
use stats::{Sample, Stats, compute_stats};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::{output, values};

/// Number of rate samples kept for the graph: more than a screen is wide.
const RATE_HISTORY_MAX: usize = 500;
/// Interval at which the keyboard is polled.
const KEY_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub(crate) struct TopArgs {
    /// Refresh interval
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = values::interval)]
    every: Duration,
    /// Exit after this many refreshes
    #[arg(long, value_name = "NUMBER", value_parser = typed::count::<u64>)]
    looks: Option<u64>,
    /// Print plain lines, even on a terminal
    #[arg(long)]
    plain: bool,
}

pub(crate) async fn run(global: &Global, args: &TopArgs) -> Result<(), Failure> {
    // Check the credentials first, or nodes that deny the caller would be shown as unreachable.
    let within = global.timeout.min(HEALTH_POLL_TIMEOUT);
    let pages = join_all(global.admin.iter().map(|address| metrics(global, address, within))).await;
    if pages.iter().all(Result::is_err) {
        fail_if_denied(pages.iter().filter_map(|page| page.as_ref().err()))?;
    }
    let looks =
        Sampler { global, args, before: sample_all(global).await, rates: VecDeque::new(), done: 0 };
    let is_person = io::stdin().is_terminal()
        && io::stdout().is_terminal()
        && std::env::var_os("TERM").is_some_and(|t| t != "dumb");
    if is_person && !args.plain && global.output == Format::Table {
        run_full_screen(looks).await.map_err(|error| {
            Failure::new(
                Code::Failed,
                format!("cannot use the terminal: {error}"),
                "use `stampede top --plain`",
            )
        })
    } else {
        run_plain(looks).await;
        Ok(())
    }
}

/// Polls the nodes repeatedly, and computes rates between consecutive samples.
struct Sampler<'a> {
    global: &'a Global,
    args: &'a TopArgs,
    before: Vec<Sample>,
    /// Orders per second, oldest first.
    rates: VecDeque<u64>,
    done: u64,
}

impl Sampler<'_> {
    /// Waits one interval, then polls. Returns `None` after the requested number of refreshes.
    async fn next(&mut self) -> Option<Stats> {
        if self.args.looks.is_some_and(|looks| self.done >= looks) {
            return None;
        }
        sleep(self.args.every).await;
        let now = sample_all(self.global).await;
        let stats = compute_stats(&self.before, &now);
        self.before = now;
        self.done += 1;
        self.rates.push_back(rounded(stats.cluster.orders_per_second.unwrap_or(0.0)));
        if self.rates.len() > RATE_HISTORY_MAX {
            self.rates.pop_front();
        }
        Some(stats)
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a rate is non-negative and far below u64::MAX"
)]
fn rounded(speed: f64) -> u64 {
    speed.round() as u64
}

async fn run_plain(mut looks: Sampler<'_>) {
    let format = looks.global.output;
    while let Some(Stats { cluster, nodes }) = looks.next().await {
        let at =
            humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(clock::unix_ms()))
                .to_string();
        let shown = match format {
            Format::Table => {
                let lines: Vec<String> =
                    nodes.iter().map(|node| draw::line(&cluster, node, &at)).collect();
                terminal::write_line(&lines.join("\n"))
            }
            _ => output::print_refresh(
                format,
                &[],
                nodes.iter().map(|node| draw::record(&cluster, node, &at)).collect(),
            ),
        };
        // Standard output was closed.
        if shown.is_err() {
            return;
        }
    }
}

/// Runs until a key or a signal ends it. The terminal is restored on every exit, including a panic.
async fn run_full_screen(mut looks: Sampler<'_>) -> io::Result<()> {
    let mut terminated = signal(SignalKind::terminate())?;
    let mut hung_up = signal(SignalKind::hangup())?;
    let mut terminal = ratatui::try_init()?;
    let mut keys = Keys::watch();
    let mut shown = Stats::default();
    let ended = loop {
        let drawn = terminal.draw(|frame| draw::draw(frame, &shown, looks.rates.make_contiguous()));
        if let Err(error) = drawn {
            break Err(error);
        }
        tokio::select! {
            stats = looks.next() => match stats {
                Some(stats) => shown = stats,
                None => break Ok(()),
            },
            key = keys.next() => match key {
                Some(Key::Redraw) => {}
                Some(Key::Quit) | None => break Ok(()),
            },
            _ = terminated.recv() => break Ok(()),
            _ = hung_up.recv() => break Ok(()),
        }
    };
    drop(keys);
    ratatui::try_restore()?;
    ended
}

enum Key {
    Quit,
    /// The terminal was resized.
    Redraw,
}

/// Keyboard reader. It needs a thread, because a terminal read cannot be cancelled.
struct Keys {
    typed: mpsc::Receiver<Key>,
    is_over: Arc<AtomicBool>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Keys {
    fn watch() -> Self {
        let (keys, typed) = mpsc::channel(1);
        let is_over = Arc::new(AtomicBool::new(false));
        let over = is_over.clone();
        let thread = thread::spawn(move || {
            while !over.load(Ordering::Relaxed) {
                let key = match event::poll(KEY_INTERVAL)
                    .and_then(|is_there| is_there.then(event::read).transpose())
                {
                    Ok(None) => continue,
                    Ok(Some(event)) => key_for(&event),
                    // The terminal is gone.
                    Err(_) => Some(Key::Quit),
                };
                if key.is_some_and(|key| keys.blocking_send(key).is_err()) {
                    return;
                }
            }
        });
        Self { typed, is_over, thread: Some(thread) }
    }

    async fn next(&mut self) -> Option<Key> {
        self.typed.recv().await
    }
}

impl Drop for Keys {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        self.typed.close();
        // Join the thread so that later input goes to the shell.
        let _ended = self.thread.take().map(thread::JoinHandle::join);
    }
}

fn key_for(event: &Event) -> Option<Key> {
    match event {
        Event::Key(KeyEvent { code: KeyCode::Char('q') | KeyCode::Esc, .. }) => Some(Key::Quit),
        // In raw mode Ctrl-C arrives as an ordinary key.
        Event::Key(KeyEvent { code: KeyCode::Char('c'), modifiers, .. })
            if modifiers.contains(KeyModifiers::CONTROL) =>
        {
            Some(Key::Quit)
        }
        Event::Resize(..) => Some(Key::Redraw),
        _ => None,
    }
}

/// Polls all nodes concurrently, with a short timeout so that an unresponsive node delays no
/// others.
async fn sample_all(global: &Global) -> Vec<Sample> {
    let within = global.timeout.min(HEALTH_POLL_TIMEOUT);
    let asked = global.admin.iter().map(async |address| {
        let (status, page) =
            join(status_within(global, address, within), metrics(global, address, within)).await;
        Sample {
            address: address.clone(),
            response: status.ok().zip(page.ok()),
            at: Instant::now(),
        }
    });
    join_all(asked).await
}

async fn metrics(global: &Global, address: &str, within: Duration) -> Result<MetricsPage, Failure> {
    let servers = Servers { timeout: within, ..global.admin_at(address) };
    let call = Call::read("reading the metrics");
    let got = servers.send(&call, Client::get_metrics, &GetMetricsRequest {}).await?;
    Ok(MetricsPage::parse(&got.page))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_q_escape_and_ctrl_c_quit() {
        let quits = |code, modifiers| {
            matches!(key_for(&Event::Key(KeyEvent::new(code, modifiers))), Some(Key::Quit))
        };
        assert!(quits(KeyCode::Char('q'), KeyModifiers::NONE));
        assert!(quits(KeyCode::Esc, KeyModifiers::NONE));
        assert!(quits(KeyCode::Char('c'), KeyModifiers::CONTROL));
        assert!(!quits(KeyCode::Char('c'), KeyModifiers::NONE));
        assert!(matches!(key_for(&Event::Resize(80, 24)), Some(Key::Redraw)));
    }
}
