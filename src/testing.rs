//! Private parts of the crate that its integration tests and benchmarks need. The compatibility
//! promise does not cover this module.

pub use crate::consensus::node::repair::rebuild::may_discard;
pub use crate::consensus::node::repair::testing::Repairs;
pub use crate::consensus::repair::report::{CurrentRepair, RepairReport};
pub use crate::domain::invariants::seals::seals_only_grew;
pub use crate::domain::payment::approval::{Approval, ManualEntry};
pub use crate::domain::payment::failure::{FailedTransfer, FailedTransferOf};
pub use crate::domain::payment::key::{attempt_of_key, link_key, link_of_key, refund_key};
pub use crate::domain::payment::method::{PaymentMethod, RefundSupport};
pub use crate::domain::payment::obstacle::{Obstacle, Remedy};
pub use crate::domain::payment::payout::{Attempt, AttemptState, Channel, Claim, PaidPart, Payout};
pub use crate::domain::payment::refund_command::{
    PaidOut, RefundCommand, RefundOutcome, RefundStep,
};
pub use crate::domain::payment::refund_policy::{Payouts, RefundPolicy};
pub use crate::domain::payment::status::{Payer, RefundContext, RefundState, RefundStatus};
pub use crate::domain::payment::waits::Waits;
pub use crate::domain::portal::command::{DeliveryReport, EndpointChange, PortalCommand};
pub use crate::domain::portal::endpoint::{
    DeliveryProblem, DeliveryProgress, Endpoint, EndpointState, EndpointTarget, FailedDelivery,
    FeedPosition, SecretSeed,
};
pub use crate::domain::portal::name::PortalName;
pub use crate::domain::portal::quota::{Limit, Quota, QuotaHolder, QuotaSetting, QuotaTerms};
pub use crate::domain::recovery::{
    LeaseChange, LostSale, LostStamping, OpenRecovery, Recovery, RecoveryCommand, RecoveryCounts,
    RecoveryOutcome, RecoveryTerms, SaleEffects, SerialLeases,
};
pub use crate::domain::series::recovery::SeriesRecovery;
pub use crate::domain::stamping::command::{DocumentCommand, StampSource};
pub use crate::domain::stamping::recovery::{Origin, StampingRecovery};
pub use crate::domain::stamping::reference::DocumentRef;
pub use crate::domain::stamping::seal::{Seal, SealedFile, Seals};
use crate::domain::{Caller, Command, PaymentName};
pub use crate::input::metrics_page::MetricsPage;
pub use crate::storage::access::life_cycle::{LifeCycleChange, LifeCycles, RevokedName};
pub use crate::storage::access::node_keys::{NodeKeyChange, NodeKeys};
pub use crate::storage::log::integrity::RepairPolicy;
use crate::storage::{LedgerScan, StorageError};
pub use crate::transport::gateways::testing::serve_with_snap_keys;

/// The reads in flight that the client port's callers share.
pub const READ_CALLS_MAX: usize = crate::limits::READ_CALLS_MAX;

/// Returns the events of a drill's ledger or the real one, read in pages of `page_size`.
///
/// # Errors
/// A record could not be read.
pub fn portal_events(
    view: &crate::storage::RocksView,
    drill: Option<crate::domain::DrillId>,
    page_size: usize,
) -> Result<Vec<crate::proto::v1::Event>, StorageError> {
    let reader = crate::transport::portals::events::Reader {
        feed: std::sync::Arc::default(),
        view: view.of_ledger(drill),
        drill,
    };
    let mut events = Vec::new();
    let mut from = Some(FeedPosition::start_of(0));
    while let Some(page) = from.map(|from| reader.page(from, page_size, |_| true)).transpose()? {
        events.extend(page.events.iter().map(|(_, event)| event.message.clone()));
        from = page.has_more.then_some(page.next);
    }
    Ok(events)
}

/// Describes each index that differs from the records.
///
/// # Errors
/// A record could not be read.
pub fn index_faults(scan: &LedgerScan) -> Result<Vec<String>, StorageError> {
    Ok(scan.index_faults()?.iter().map(ToString::to_string).collect())
}

/// Drains or undrains a node, as a drill's call does.
///
/// # Errors
/// The reason for a refusal.
pub fn set_drained_by_drill<RT, L, S, P>(
    node: &crate::consensus::Node<RT, L, S, P>,
    drained: bool,
) -> Result<(), String>
where
    RT: crate::consensus::AsyncRuntime,
    L: crate::storage::LogStore,
    S: crate::storage::LedgerStore,
    P: crate::consensus::Peers,
    P::Link: crate::consensus::PeerLink<Snapshot = S::Snapshot>,
{
    node.set_drained_by_drill(drained)
}

/// Names the exact credential of a caller, as a node does from feature level 2.
#[must_use]
pub const fn with_credential_id(caller: Caller, id: [u8; 8]) -> Caller {
    caller.with_credential_id(Some(id))
}

/// Builds the command of a refund's step, as the crate does.
pub trait StepOf {
    fn of(self, payment: PaymentName) -> Command;
}

impl StepOf for RefundStep {
    fn of(self, payment: PaymentName) -> Command {
        RefundCommand::Of(payment, self).into()
    }
}
