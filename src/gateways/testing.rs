//! Entry point for integration tests of SNAP notifications.

use std::sync::Arc;

use stampede_transport::handler::Handler;
use stampede_transport::ledger_node::LedgerNode;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::http::{WebhookServer, serve};
use super::{MidtransSettings, SharedSecrets, SharedSnapKeys, SnapKey, WebhookMetrics};

/// Serves webhooks, with the contents of a SNAP key file.
///
/// # Panics
/// The keys are invalid.
pub async fn serve_with_snap_keys<N: LedgerNode>(
    listener: TcpListener,
    handler: Handler<N>,
    (secrets, snap_pem): (SharedSecrets, String),
    midtrans: MidtransSettings,
    metrics: Arc<WebhookMetrics>,
    stop: watch::Receiver<bool>,
) {
    let snap_keys = SharedSnapKeys::new(
        Arc::new(SnapKey::from_pem(&snap_pem).expect("public RSA keys")).into(),
    );
    serve(
        listener,
        WebhookServer { handler, secrets, snap_keys, midtrans, links: None, metrics },
        stop,
    )
    .await;
}
