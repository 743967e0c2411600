//! Probe of one peer: measures the round trip, or finds out why the peer cannot be used.
//!
//! It calls `Identify`, which needs neither a disk nor a leader, on a connection of its own. So it
//! still works when the delay is too long for any heartbeat or vote.

use std::time::Duration;

use stampede_consensus::proto::{IdentifyResponse, SecretFingerprints, SummaryResponse};
use stampede_domain::access::PublicKeyHash;
use stampede_domain::{KeyCheck, LedgerTime};
use tokio::time::Instant;

use super::fault::{Cause, Fault};
use super::{ClusterIdentity, GrpcPeerLink};
use crate::limits;

pub struct PeerProbe {
    link: GrpcPeerLink,
    identity: ClusterIdentity,
    /// The address that is called.
    pub address: String,
}

/// Result of one probe. There is a round trip only if the peer responded.
#[derive(Debug)]
pub struct Probed {
    pub round_trip: Option<Duration>,
    pub fault: Option<Fault>,
    /// Empty if there is a fault, or if the peer's release sends none.
    pub gateway_secrets: Vec<SecretFingerprints>,
}

impl PeerProbe {
    pub(super) fn new(link: GrpcPeerLink, identity: ClusterIdentity, address: &str) -> Self {
        Self { link, identity, address: address.to_owned() }
    }

    pub async fn run(&self) -> Probed {
        let begun = Instant::now();
        match self.link.identify_or_fault(limits::PEER_PROBE_TIMEOUT).await {
            Ok(peer) => {
                let round_trip = Some(begun.elapsed());
                let fault = self.fault_in(&peer);
                let gateway_secrets =
                    if fault.is_none() { peer.gateway_secrets } else { Vec::new() };
                Probed { round_trip, fault, gateway_secrets }
            }
            Err(fault) => {
                Probed { round_trip: None, fault: Some(fault), gateway_secrets: Vec::new() }
            }
        }
    }

    /// Asks the peer which serial keys it holds.
    ///
    /// # Errors
    /// Says why that is not known.
    pub async fn serial_keys(&self, within: Duration) -> Result<Vec<KeyCheck>, String> {
        let peer = self.link.identify_or_fault(within).await.map_err(|fault| fault.to_string())?;
        if let Some(fault) = self.fault_in(&peer).filter(|fault| fault.cause != Cause::SerialKey) {
            return Err(fault.to_string());
        }
        Ok(peer.serial_key_checks.iter().filter_map(|check| check[..].try_into().ok()).collect())
    }

    /// Asks the peer for the key of its certificate, and the certificate's expiry.
    pub(super) async fn node_key(&self, within: Duration) -> Option<(PublicKeyHash, LedgerTime)> {
        let peer = self.link.identify_or_fault(within).await.ok()?;
        let public_key = peer.certificate_key_blake3[..].try_into().ok()?;
        (peer.cluster_id == self.identity.data().identity().cluster_id)
            .then_some((public_key, LedgerTime(peer.certificate_expires_at_ms)))
    }

    /// Asks the peer for its summary.
    pub async fn summary(&self, within: Duration) -> Result<SummaryResponse, Fault> {
        self.link.summary(within).await
    }

    fn fault_in(&self, peer: &IdentifyResponse) -> Option<Fault> {
        let IdentifyResponse { cluster_id, cluster_name, .. } = peer;
        if *cluster_id == self.identity.data().identity().cluster_id {
            let differs = self.identity.peer_has_other_serial_keys(&peer.serial_key_checks);
            return differs
                .then(|| Fault::new(Cause::SerialKey, "the two have different serial keys"));
        }
        self.link.reconnect();
        Some(match cluster_id.as_str() {
            "" => Fault::new(Cause::NoCluster, "its data directory belongs to no cluster"),
            _ => Fault::new(
                Cause::WrongPeer,
                format!("the node there belongs to cluster {cluster_id} ({cluster_name})"),
            ),
        })
    }
}
