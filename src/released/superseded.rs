//! Released functions and constants that the program no longer uses.

use std::sync::Arc;

use stampede_base::exit::{Code, Failure};
use stampede_consensus::proto::{Admitted, JoinToken};
use stampede_domain::{PaymentId, Rupiah};
use stampede_gateways::http::serve_with_shared_secrets;
use stampede_gateways::{Gateways, MidtransSettings, SharedSecrets, StatusClient, WebhookMetrics};
use stampede_operations::config::Config;
use stampede_operations::serial_key::{self, KeyFile};
use stampede_server::peer_service::{Peers, serve_peer_service};
use stampede_storage::StorageError;
use stampede_storage::codec::corrupt;
use stampede_transport::peers::contact::{AdvertisedAddresses, request_admission};
use stampede_transport::security::Dialer;
use stampede_transport::server::ServeError;
use stampede_transport::{
    CallMetrics, ClusterIdentity, ClusterNode, Handler, LedgerNode, Listener, OnStorageError,
};
use tokio::net::TcpListener;
use tokio::sync::watch;

pub const LEDGER_BLOCK_CACHE_BYTES: usize = 128 * 1024 * 1024;
pub const LEDGER_WRITE_BUFFERS: i32 = 3;
pub const LEDGER_WRITE_BUFFER_BLOOM_SHARE: f64 = 0.05;
pub const RECENT_GATEWAYS_MAX: usize = 8;
pub const RECENT_ORDERS_MAX: usize = 32_768;
pub const RECENT_PAYMENTS_MAX: usize = 32_768;

#[deprecated(since = "0.3.0", note = "use `read_keys`, which also reads `serials.more_key_files`")]
pub fn read_key(config: &Config) -> Result<KeyFile, Failure> {
    serial_key::read(&config.serials.key_file).map_err(|problem| {
        Failure::new(
            Code::Configuration,
            problem,
            "see docs/operate/deploy.md for how to generate a key",
        )
    })
}

#[deprecated(since = "0.3.0", note = "decode the payment's record, which has its id")]
pub fn decode_payment_id(key: &[u8]) -> Result<PaymentId, StorageError> {
    let id = key.splitn(2, |byte| *byte == b'/').nth(1).unwrap_or_default();
    PaymentId::new(&String::from_utf8_lossy(id))
        .map_err(|error| corrupt("payments", format_args!("the payment id in a key {error}")))
}

#[deprecated(since = "0.3.0", note = "use `serve_with_shared_secrets`")]
pub async fn serve_webhooks<N: LedgerNode>(
    listener: TcpListener,
    handler: Handler<N>,
    gateways: Gateways,
    metrics: Arc<WebhookMetrics>,
    stop: watch::Receiver<bool>,
) {
    let secrets = SharedSecrets::new(Arc::new(gateways.secrets).into());
    let status = gateways.midtrans_status.as_deref().map(StatusClient::through_proxy);
    let unconfirmed_fee_max =
        Rupiah::from_idr(stampede_gateways::limits::UNCONFIRMED_FEE_IDR_DEFAULT);
    let midtrans = MidtransSettings { status, unconfirmed_fee_max, polling: None };
    serve_with_shared_secrets(listener, handler, secrets, midtrans, metrics, stop).await;
}

#[deprecated(
    since = "0.3.0",
    note = "use `request_admission`, which supports TLS and compares the serial keys"
)]
pub async fn present_token(
    token: &JoinToken,
    joiner: [u8; 16],
    at: &AdvertisedAddresses,
) -> Result<Admitted, String> {
    request_admission(token, joiner, at, &[], &Dialer::Plaintext)
        .await
        .map_err(|refusal| refusal.message)
}

#[deprecated(since = "0.3.0", note = "use `serve_peer_service`")]
pub async fn serve_peers(
    listener: impl Into<Listener>,
    node: ClusterNode,
    identity: ClusterIdentity,
    calls: Arc<CallMetrics>,
    on_storage_error: OnStorageError,
    stop: watch::Receiver<bool>,
) -> Result<(), ServeError> {
    serve_peer_service(
        listener,
        Peers::new(node, identity, calls, on_storage_error, stop.clone()),
        stop,
    )
    .await
}
