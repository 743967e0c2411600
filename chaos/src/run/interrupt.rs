//! Handling of SIGINT, SIGTERM (a cancelled job) and SIGHUP (a closed terminal) in any part of a
//! drill.
//!
//! A signal handler cannot be uninstalled, so one thread listens for the life of the process, and
//! every part of a drill consults it.

use std::io;
use std::thread;
use std::time::Duration;

use anyhow::Context;
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

#[derive(Debug, Clone)]
pub struct Interrupt(watch::Receiver<bool>);

impl Interrupt {
    /// # Errors
    /// A signal cannot be caught, or the thread cannot be started.
    pub fn listen() -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_io().build()?;
        let (mut interrupts, mut terminations, mut hang_ups) = {
            let _within = runtime.enter();
            (
                signal(SignalKind::interrupt())?,
                signal(SignalKind::terminate())?,
                signal(SignalKind::hangup())?,
            )
        };
        let (sender, receiver) = watch::channel(false);
        thread::Builder::new().name("interrupt".into()).spawn(move || {
            runtime.block_on(async {
                loop {
                    // These streams stay open for as long as the runtime exists.
                    tokio::select! {
                        _ = interrupts.recv() => {}
                        _ = terminations.recv() => {}
                        _ = hang_ups.recv() => {}
                    }
                    sender.send_replace(true);
                }
            });
        })?;
        Ok(Self(receiver))
    }

    /// An interrupt that never fires.
    #[must_use]
    pub fn never() -> Self {
        Self(watch::channel(false).1)
    }

    /// Waits for a signal. Returns at once if one has already arrived.
    pub async fn wait(&self) {
        if self.0.clone().wait_for(|is_interrupted| *is_interrupted).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Whether a signal has arrived, or arrives within `deadline`.
    #[must_use]
    pub fn comes_within(&self, deadline: Duration) -> bool {
        matches!(self.unless(move || thread::sleep(deadline)), Ok(None))
    }

    /// Runs `work` on its own thread. If a signal arrives first, abandons it and returns `None`.
    ///
    /// # Errors
    /// The work panicked, or no thread could be started for it.
    pub fn unless<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> anyhow::Result<Option<T>> {
        let runtime = Builder::new_current_thread().build().context("starting a runtime")?;
        let done = runtime.block_on(async {
            tokio::select! {
                biased;
                () = self.wait() => Ok(None),
                done = tokio::task::spawn_blocking(work) => done.map(Some).context("the task panicked"),
            }
        });
        runtime.shutdown_background();
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_in_the_work_becomes_an_error() {
        let worked = Interrupt::never().unless(|| {
            if true {
                panic!("on purpose")
            }
        });
        assert!(format!("{:#}", worked.unwrap_err()).contains("panicked"));
        assert_eq!(Interrupt::never().unless(|| 5).unwrap(), Some(5));
    }

    #[test]
    fn interrupt_abandons_the_work() {
        let (sender, receiver) = watch::channel(false);
        let (started, has_started) = std::sync::mpsc::channel();
        let (end, may_end) = std::sync::mpsc::channel::<()>();
        let teller = thread::spawn(move || {
            has_started.recv().unwrap();
            sender.send_replace(true);
            sender
        });
        let done = Interrupt(receiver).unless(move || {
            started.send(()).unwrap();
            // Only the interrupt can end the wait for this work.
            let _ended = may_end.recv();
        });
        assert_eq!(done.unwrap(), None);
        drop((teller.join().unwrap(), end));
    }
}
