//! Start of a node's automatic refunds, with the gateways' APIs that it is configured for.

use std::sync::Arc;

use stampede_api::Handler;
use stampede_base::exit::{Code, Failure};
use stampede_config::{Config, gateway_secrets};
use stampede_gateways::endpoint::Endpoint;
use stampede_peers::ClusterNode;
use stampede_refunds::{Apis, Refunder, Settings};
use stampede_storage::LedgerStore as _;
use tokio::runtime::Handle;

use super::protection::read_gateway_keys;
use super::{RunningNode, Secrets};

/// Checks the gateway files that no other check reads: Xendit's API key and CAs, and the SNAP keys.
pub fn check_gateway_files(config: &Config) -> Result<(), Failure> {
    read_gateway_keys(config).and_then(|_| xendit_api(config)).map(drop)
}

pub(super) fn xendit_api(config: &Config) -> Result<Option<Endpoint>, Failure> {
    gateway_secrets::endpoint(config.gateways.xendit_api()).map_err(|problem| {
        Failure::new(
            Code::Configuration,
            problem,
            "set gateways.xendit_ca_file to a PEM file of CA certificates",
        )
    })
}

pub(super) fn apis(secrets: &Secrets) -> Apis {
    let protection = &secrets.protection;
    Apis {
        midtrans: secrets
            .midtrans_status
            .as_ref()
            .map(|it| (it.endpoint.clone(), protection.gateway_secrets.clone())),
        xendit: secrets
            .xendit_api
            .clone()
            .map(|endpoint| (endpoint, protection.xendit_api_key.clone())),
    }
}

/// Runs the leader's refund task until `closed` completes. The task uses the client runtime, so
/// that a rush of refunds does not take threads from consensus.
pub(super) fn start(
    config: &Config,
    running: &RunningNode,
    handler: Handler<ClusterNode>,
    apis: Apis,
    clients: &Handle,
    closed: impl Future<Output = ()> + Send + 'static,
) -> Arc<Refunder<ClusterNode>> {
    let node = running.node.clone();
    let keys = &config.refunds;
    let settings = Settings {
        request_timeout: keys.request_timeout,
        status_lag: keys.status_lag,
        retry_interval: keys.retry_interval,
        per_second: keys.per_second,
    };
    let metrics = running.lifecycle.tasks.refunds.clone();
    let refunder = Refunder::new(handler, apis, settings, metrics);
    let state = move || {
        let status = node.status();
        (node.ledger().view(), status.leads().then_some(status.term))
    };
    let task = Arc::clone(&refunder).run(state, |view, from| view.outlived_refunds_page(from));
    clients.spawn(async {
        tokio::select! {
            () = task => {}
            () = closed => {}
        }
    });
    refunder
}
