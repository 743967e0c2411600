//! Shutdown signal of a port.

use tokio::sync::watch;

/// Completes when the port must close.
pub async fn stopped(mut stop: watch::Receiver<bool>) {
    // A dropped sender is not a stop signal.
    if stop.wait_for(|stop| *stop).await.is_err() {
        std::future::pending::<()>().await;
    }
}
