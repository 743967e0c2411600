//! Calls to a node's drill controls.
//!
//! A test that needs the feature `drill-controls` is ignored without it. It still compiles, so that
//! the test runner lists it.

pub(crate) use self::calls::{arm_crash_point, set_clock};
use crate::harness::{CLUSTER_NAME, Cluster, until};

/// Sets every node's clock, and confirms the new date as an operator would.
pub(crate) fn jump_clocks(cluster: &Cluster, ahead_ms: i64) {
    let shown = cluster.nodes().into_iter().map(|node| set_clock(cluster, node, ahead_ms)).min();
    // The leader learns its followers' clocks from their next responses.
    until("the leader trusts the new date", || {
        let trusted = cluster.json(None, &["member", "trust-clocks", "--confirm", CLUSTER_NAME]);
        let clocks = chrono::DateTime::parse_from_rfc3339(trusted["clocks"].as_str().unwrap());
        Some(clocks.unwrap().timestamp().unsigned_abs()) >= shown.map(|shown_ms| shown_ms / 1_000)
    });
}

#[cfg(feature = "drill-controls")]
mod calls {
    use stampede_net::security::Connector;
    use stampede_proto::drill::drill_service_client::DrillServiceClient;
    use stampede_proto::drill::{ArmCrashPointRequest, SetClockRequest};
    use stampede_test_support::block_on;
    use tonic::transport::{Channel, Endpoint};

    use crate::harness::Cluster;

    /// Sets an offset in the node's clock reader, and returns the Unix time in milliseconds that it
    /// then shows. Certificates are still checked by the machine's clock.
    pub(crate) fn set_clock(cluster: &Cluster, node: u64, ahead_ms: i64) -> u64 {
        let request = SetClockRequest { ahead_ms, gain_ppm: 0 };
        let response = block_on(async { connect(cluster, node).await.set_clock(request).await });
        response.unwrap().into_inner().clock_ms
    }

    /// From now on the node aborts when it reaches this point.
    pub(crate) fn arm_crash_point(cluster: &Cluster, node: u64, point: &str) {
        let request = ArmCrashPointRequest { point: point.to_owned() };
        block_on(async { connect(cluster, node).await.arm_crash_point(request).await }).unwrap();
    }

    async fn connect(cluster: &Cluster, node: u64) -> DrillServiceClient<Channel> {
        if cluster.tls_dir.is_none() {
            let address = format!("http://{}", cluster.admin_address(node));
            return DrillServiceClient::connect(address).await.unwrap();
        }

        // The local socket needs no certificate.
        let socket = Connector::Local(cluster.data_dir(node).join("admin.sock"));
        let endpoint = Endpoint::from_static("http://localhost");
        DrillServiceClient::new(endpoint.connect_with_connector(socket).await.unwrap())
    }
}

#[cfg(not(feature = "drill-controls"))]
mod calls {
    use crate::harness::Cluster;

    pub(crate) fn set_clock(_: &Cluster, _node: u64, _ahead_ms: i64) -> u64 {
        panic!("this test needs the feature drill-controls");
    }

    pub(crate) fn arm_crash_point(_: &Cluster, _node: u64, _point: &str) {
        panic!("this test needs the feature drill-controls");
    }
}
