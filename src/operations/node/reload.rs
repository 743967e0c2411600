//! Reload of the gateway secrets on SIGHUP.

use std::sync::Arc;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::read_gateway_secrets;
use crate::operations::config::{Config, Gateways};
use crate::operations::exit::{Code, Failure};
use crate::operations::gateway_secrets;
use crate::transport::gateways::SharedSecrets;

/// Reads the secrets, and reads them again on every SIGHUP for as long as the runtime lives.
pub(super) fn watch_gateway_secrets(config: &Config) -> Result<SharedSecrets, Failure> {
    // Listen first, so that no change falls between the read and the handler.
    let hangups = signal(SignalKind::hangup()).map_err(|error| {
        Failure::new(Code::Failed, format!("cannot handle SIGHUP: {error}"), "check the machine's resource limits")
    })?;
    let secrets = SharedSecrets::new(Arc::new(read_gateway_secrets(config)?).into());
    tokio::spawn(reload_on(hangups, config.gateways.clone(), secrets.clone()));
    Ok(secrets)
}

async fn reload_on(mut hangups: Signal, files: Gateways, secrets: SharedSecrets) {
    while hangups.recv().await.is_some() {
        let files = files.clone();
        let read = tokio::task::spawn_blocking(move || gateway_secrets::read(&files)).await;
        match read.unwrap_or_else(|panic| Err(panic.to_string())) {
            Ok(new) => {
                let (midtrans, xendit) = (new.midtrans.len(), new.xendit.len());
                secrets.store(Arc::new(new));
                tracing::info!(event = "reloaded", midtrans, xendit, "gateway secrets reloaded; other settings need a restart");
            }
            Err(error) => tracing::error!(
                event = "reload_failed",
                error,
                "the previous gateway secrets stay in use: correct the file and send SIGHUP again"
            ),
        }
    }
}
