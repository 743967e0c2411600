//! Stubs for the test doubles of `LedgerNode`.
//!
//! The trait has no default methods, so that the real node cannot forget one.

/// Implements the methods of `LedgerNode` that no test double varies. The node then has no drills,
/// indexes or metrics, accepts new orders, and submits a stream's batches like any others.
///
/// The calling crate must depend on the crates api, consensus, domain and peers.
#[macro_export]
macro_rules! stub_ledger_node {
    () => {
        async fn submit_on(
            &self,
            _: &::stampede_consensus::StreamOrder,
            commands: Vec<::stampede_domain::Command>,
            within: ::std::time::Duration,
        ) -> Result<::stampede_consensus::Submitted, ::stampede_consensus::SubmitError> {
            self.submit(commands, within).await
        }

        fn view_of_drill(_: &Self::View, _: ::stampede_domain::DrillId) -> Option<Self::View> {
            None
        }

        fn indexed(
            _: &Self::View,
        ) -> Option<&<::stampede_peers::ClusterNode as ::stampede_api::LedgerNode>::View> {
            None
        }

        fn memory_only(_: &Self::View) -> Option<Self::View> {
            None
        }

        fn applied_index(&self) -> Option<u64> {
            None
        }

        fn suspect_gateway(&self, _: &str) {}

        fn shed(&self, _: ::stampede_consensus::admission::PriorityClass) {}

        fn refuses_new_orders(&self) -> bool {
            false
        }

        fn disk_low(&self) {}
    };
}
