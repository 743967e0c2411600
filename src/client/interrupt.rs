//! The signals that ask a command to clean up and stop: Ctrl-C, SIGTERM, and the SIGHUP of a closed
//! terminal.

use std::io;

use futures_util::future::select_all;
use procfs_core::FromRead as _;
use procfs_core::process::Status;
use signal_hook::consts::SIGHUP;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub struct Interrupt(Vec<Signal>);

impl Interrupt {
    /// Catches the signals from now on. Under `nohup`, SIGHUP stays ignored.
    pub fn listen() -> io::Result<Self> {
        let mut signals = vec![signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?];
        if !is_hangup_ignored() {
            signals.push(signal(SignalKind::hangup())?);
        }
        Ok(Self(signals))
    }

    pub async fn wait(&mut self) {
        select_all(self.0.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
    }
}

fn is_hangup_ignored() -> bool {
    let bit = 1 << (SIGHUP - 1);
    Status::from_file("/proc/self/status").is_ok_and(|status| status.sigign & bit != 0)
}
