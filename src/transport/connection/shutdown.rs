//! Shutdown signal of a port.

use tokio::sync::watch;

/// Completes when the port is to close.
pub(crate) async fn stopped(mut stop: watch::Receiver<bool>) {
    // A sender that is gone closes nothing.
    if stop.wait_for(|stop| *stop).await.is_err() {
        std::future::pending::<()>().await;
    }
}
