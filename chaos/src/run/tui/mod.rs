//! Full-screen terminal view of a run: leader, lag, partitions, throughput, and invariant
//! indicators.
//!
//! `watcher` polls the run a few times a second and builds a [`model`], `draw` renders it, and
//! `screen` owns the terminal. Nothing here is evidence: the view's calls are not in the history,
//! and a red indicator is only a hint. [`crate::progress`] takes over when there is no
//! terminal or the view ends early.

mod draw;
mod indicators;
pub(crate) mod model;
mod screen;
mod watcher;

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval};

use crate::progress::ProgressMode;
use screen::Screen;
use watcher::Watcher;

pub use screen::is_interactive;
pub use watcher::RunHandles;

/// Refresh interval of the view.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// Displays the run until the future is dropped, if the full-screen view is selected.
pub async fn show(run: &RunHandles<'_>) -> Infallible {
    if run.progress.live() == ProgressMode::Screen {
        match Screen::take() {
            Ok(screen) => {
                run.progress.is_on_screen(true);
                watch(run, screen).await;
                run.progress.is_on_screen(false);
            }
            Err(error) => run.progress.say(&format!("cannot open the full-screen view: {error}")),
        }
    }
    pending().await
}

/// Returns when the view has lost the terminal.
async fn watch(run: &RunHandles<'_>, screen: Screen) {
    let mut watcher = Watcher::new(run);
    let mut ticks = interval(REFRESH_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let model = watcher.poll().await;
        if screen.show(model).is_err() {
            return;
        }
    }
}
