//! Fsync probe of the disk under the run's folder, which also holds the nodes' data or disk images.
//!
//! A disk that stalls for half a second makes any system late. The probe runs throughout the drill,
//! so that V14 does not blame the system for a noisy neighbour.

use std::convert::Infallible;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use stampede_chaos_checks::limits::MACHINE_SYNC_BYTES;
use stampede_chaos_history::{MachineSync, Record, Recorder};
use tokio::time::MissedTickBehavior;

use crate::limits;

/// Returns only on an error: the disk failed, or the history is closed.
pub(crate) async fn watch(folder: &Path, recorder: &Recorder) -> anyhow::Error {
    let Err(error) = watch_until_it_fails(folder, recorder).await;
    error
}

async fn watch_until_it_fails(folder: &Path, recorder: &Recorder) -> anyhow::Result<Infallible> {
    // The file is private, and disappears with the run.
    let file = Arc::new(tempfile::tempfile_in(folder)?);
    let mut ticks = tokio::time::interval(limits::MACHINE_SYNC_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let file = file.clone();
        let at_ns = recorder.now_ns();
        tokio::task::spawn_blocking(move || write_and_sync(&file)).await??;
        let took_ns = recorder.now_ns().saturating_sub(at_ns);
        recorder.record(Record::MachineSync(MachineSync { at_ns, took_ns }))?;
    }
}

fn write_and_sync(file: &File) -> io::Result<()> {
    file.write_all_at(&[0x5a; MACHINE_SYNC_BYTES], 0)?;
    file.sync_data()
}
