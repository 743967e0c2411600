//! Threads for background tasks that must not delay the node's other work.

use std::fmt::Display;

use stampede_base::exit::{Code, Failure};
use tokio::sync::watch;

/// Runs `work` on a thread and a runtime of its own, until the work ends or `closed` becomes true.
pub(super) fn spawn(
    name: &str,
    mut closed: watch::Receiver<bool>,
    work: impl AsyncFn() + Send + 'static,
) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .thread_name(name)
        .enable_all()
        .build()
        .map_err(start_failure)?;
    let run = move || {
        runtime.block_on(async {
            tokio::select! {
                () = work() => {}
                _ = closed.wait_for(|is_closed| *is_closed) => {}
            }
        });
        drop(work);
        runtime.shutdown_background();
    };
    std::thread::Builder::new().name(name.to_owned()).spawn(run).map_err(start_failure)?;
    Ok(())
}

pub(super) fn start_failure(error: impl Display) -> Failure {
    Failure::new(
        Code::Failed,
        format!("cannot start threads: {error}"),
        "check the machine's resource limits",
    )
}
