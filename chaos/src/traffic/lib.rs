//! The load generator: buyers, the payment provider, the refund clerk, the auditor and the
//! operator.
//!
//! The load is open-loop: buyers arrive on schedule whatever the cluster does, and latency counts
//! from the intended time. The only bound is `clients.buyers_in_flight_max`. The tool sheds
//! arrivals above it, and counts each one. A scenario can add a closed-loop `bulk` load.

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod auditor;
pub mod balancer;
pub mod bulk;
mod buyer;
pub mod capacity_probe;
mod charge;
pub mod clerk;
pub mod documents;
mod gauges;
mod http_server;
pub mod incidents;
pub mod limits;
mod method;
pub mod operator;
mod overtime;
pub mod plan;
pub mod portals;
pub mod prefill;
pub mod provider;
mod refundable;
pub mod refunds;
pub mod restore;
pub mod retry;
pub mod settle;
mod statement;
pub mod steps;
mod surge;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt};
use stampede_chaos_client::Client;
use stampede_chaos_history::{HistoryClosed, Request};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_scenario::{Clients, Scenario};
use stampede_chaos_util::slowdown;
use stampede_chaos_util::task_group::TaskGroup;

use documents::accounts::OpenReports;
use overtime::Overtime;
use prefill::OldRequests;
use provider::Provider;
use restore::ClientRecords;
use retry::RetryBudget;

pub use gauges::Gauges;

/// The state that buyers and the provider share, including the client.
pub struct Workload {
    pub client: Client,
    pub provider: Provider,
    pub codes: SerialCodes,
    pub(crate) gauges: Arc<Gauges>,
    pub clients: Clients,
    pub overtime: Overtime,
    /// Requests that were abandoned while their outcome was unknown.
    pub left_unknown: parking_lot::Mutex<Vec<Request>>,
    /// The nodes that are known to be down. Like a real portal, the steps of a capacity search and
    /// the provider do not call them.
    pub avoided_nodes: parking_lot::Mutex<Vec<u16>>,
    /// The clients' own records. They are kept only in a scenario with a disaster.
    pub records: Option<ClientRecords>,
    /// A sample of the requests before the warm-up. It is kept only in a scenario with a prefill.
    old_requests: Option<OldRequests>,
    retry_budget: RetryBudget,
    open_reports: OpenReports,
    buyers: TaskGroup,
    history_closed: AtomicBool,
}

impl Workload {
    #[must_use]
    pub fn new(
        client: Client,
        scenario: &Scenario,
        gauges: Arc<Gauges>,
        codes: SerialCodes,
    ) -> Arc<Self> {
        if scenario.disaster.is_some() {
            client.receipts.start_keeping();
        }
        Arc::new(Self {
            client,
            provider: Provider::for_scenario(scenario),
            codes,
            gauges,
            clients: scenario.clients,
            overtime: Overtime::default(),
            left_unknown: parking_lot::Mutex::default(),
            avoided_nodes: parking_lot::Mutex::default(),
            records: scenario.disaster.as_ref().map(|_| ClientRecords::default()),
            old_requests: (scenario.traffic.prefill > 0).then(OldRequests::default),
            retry_budget: RetryBudget::for_scenario(scenario),
            open_reports: OpenReports::default(),
            buyers: TaskGroup::new(scenario.clients.buyers_in_flight_max),
            history_closed: AtomicBool::new(false),
        })
    }

    /// Whether the history can no longer be written, so that the run must end.
    #[must_use]
    pub fn history_is_closed(&self) -> bool {
        self.history_closed.load(Ordering::Relaxed)
    }

    /// The time on the run's clock.
    fn now_ns(&self) -> u64 {
        self.client.recorder().now_ns()
    }

    /// The Unix time now, given that of the run's start.
    fn now_ms(&self, epoch_ms: u64) -> u64 {
        epoch_ms + self.now_ns() / 1_000_000
    }

    fn nodes_in_use(&self) -> Vec<u16> {
        let avoided = self.avoided_nodes.lock();
        self.client.node_ids().filter(|node| !avoided.contains(node)).collect()
    }

    fn is_after_disaster(&self) -> bool {
        self.records.as_ref().is_some_and(|records| !records.is_before_disaster())
    }

    /// Starts a buyer's session, or counts the buyer as shed by the tool.
    fn admit_buyer(&self, session: impl Future<Output = ()> + Send + 'static) {
        if !self.buyers.admit(session) {
            self.gauges.shed.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn note_closed(&self, result: Result<(), HistoryClosed>) {
        if result.is_err() {
            self.history_closed.store(true, Ordering::Relaxed);
        }
    }

    /// Waits until all buyers have left and the provider has delivered every notification. Returns
    /// false if that takes longer than `wait`.
    pub async fn wait_finished(&self, wait: Duration) -> bool {
        let finished = async {
            self.buyers.wait_empty().await;
            self.provider.wait_delivered().await;
        };
        slowdown::timeout(wait, finished).await.is_ok()
    }

    /// Cancels all remaining buyers and deliveries, so that nothing more is written. Their calls in
    /// flight become unknown.
    pub async fn close(&self) {
        self.buyers.send_away().await;
        self.provider.give_up().await;
    }
}

/// Starts the scenario's buyers on schedule, from now. `epoch_ms` is the Unix time of the start.
pub fn run_arrivals<'a>(
    workload: &'a Arc<Workload>,
    scenario: &'a Scenario,
    seed: u64,
    epoch_ms: u64,
) -> BoxFuture<'a, ()> {
    let ordinary = async move {
        let arrived_by = scenario.arrived_by();
        let length = scenario.traffic_length();
        let length_ms = u64::try_from(length.as_millis()).expect("bounded by the scenario's check");
        let start = Instant::now();
        let scenario = Arc::new(scenario.clone());
        let mut ticks = tokio::time::interval(limits::ARRIVAL_TICK);
        let mut arrived = 0;
        let mut last_tick = Duration::ZERO;
        while last_tick < length && !workload.history_is_closed() {
            ticks.tick().await;
            let now = start.elapsed();
            let count = arrived_by(now).saturating_sub(arrived);
            for nth in 1..=count {
                // Spread the intended times evenly over the tick.
                let intended = start + last_tick + (now - last_tick) * nth / count;
                let intended_ms =
                    epoch_ms + u64::try_from((intended - start).as_millis()).unwrap_or_default();
                spawn_buyer(workload, &scenario, seed, arrived + nth, intended, intended_ms);
            }
            arrived += count;
            last_tick = now;
        }
        overtime::run_arrivals(workload, &scenario, seed, epoch_ms + length_ms).await;
    };

    Box::pin(async move {
        tokio::join!(ordinary, surge::run_arrivals(workload, scenario, seed, epoch_ms));
    })
}

fn spawn_buyer(
    workload: &Arc<Workload>,
    scenario: &Arc<Scenario>,
    seed: u64,
    number: u32,
    intended: Instant,
    intended_ms: u64,
) {
    let its_workload = Arc::clone(workload);
    let scenario = Arc::clone(scenario);
    workload.admit_buyer(async move {
        let plan =
            its_workload.with_current_series(plan::buyer(&scenario, seed, number, intended_ms));
        let intended_ns = its_workload.client.recorder().clock().ns_of(intended);
        let bought = buyer::buy(&its_workload, plan, intended_ns).await;
        its_workload.note_closed(bought);
    });
}

/// Runs the `tasks`, at most `limit` at a time, and stops at the first error.
async fn run_concurrently<E>(
    limit: usize,
    tasks: impl Iterator<Item = impl Future<Output = Result<(), E>>>,
) -> Result<(), E> {
    futures_util::stream::iter(tasks).buffer_unordered(limit).try_collect().await
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use stampede_chaos_client::{GatewaySecrets, NodeAddress};
    use stampede_chaos_history::{
        HistoryReader, HistoryWriter, Invoke, Outcome, ProviderEvent, Record, RunClock,
    };
    use stampede_chaos_network::Dialer;
    use stampede_chaos_scenario::Span;

    use super::*;

    /// The history of a test's traffic, to be read once the traffic has been dropped.
    pub(crate) struct TestHistory {
        folder: tempfile::TempDir,
        writer: HistoryWriter,
    }

    #[derive(Default)]
    pub(crate) struct Recorded {
        pub(crate) invokes: Vec<Invoke>,
        pub(crate) outcomes: Vec<Outcome>,
        pub(crate) provider: Vec<ProviderEvent>,
    }

    /// Traffic state for the smoke scenario, with nodes at these local ports.
    pub(crate) fn test_workload(
        ports: &[u16],
        change: impl FnOnce(&mut Clients),
    ) -> (Arc<Workload>, TestHistory) {
        let folder = tempfile::tempdir().unwrap();
        let (writer, recorder) =
            HistoryWriter::create(&folder.path().join("history.bin"), RunClock::start()).unwrap();
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        change(&mut scenario.clients);
        let address = |(port, node): (&u16, u16)| {
            let address = || format!("127.0.0.1:{port}");
            NodeAddress {
                node,
                client: address(),
                admin: address(),
                webhook: address(),
                door: Dialer::default(),
            }
        };
        let addresses: Vec<_> = ports.iter().zip(1..).map(address).collect();
        let client =
            Client::new(&addresses, &GatewaySecrets::default(), &recorder, &scenario.clients);
        let workload = Workload::new(client, &scenario, Arc::default(), SerialCodes::new([0; 32]));
        (workload, TestHistory { folder, writer })
    }

    /// Nothing listens on this port, and no test is assigned it by chance.
    pub(crate) const UNUSED_PORT: u16 = 1;

    /// Returns a listener that accepts connections and never responds, and its port.
    pub(crate) fn silent_node() -> (TcpListener, u16) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        (listener, port)
    }

    pub(crate) fn time_out_soon(clients: &mut Clients) {
        clients.attempt_deadline = Span::from_millis(5);
    }

    /// Polls `task` until the history has this many calls. The task must not finish meanwhile.
    pub(crate) async fn poll_until_sent(
        task: &mut (impl Future + Unpin),
        workload: &Workload,
        calls: u64,
    ) {
        while workload.client.recorder().ops_so_far() < calls {
            assert!(futures_util::poll!(&mut *task).is_pending());
            tokio::task::yield_now().await;
        }
    }

    /// The first buyers of a built-in scenario, with numbers below `end`.
    pub(crate) fn planned_buyers(scenario: &str, end: u32) -> Vec<plan::Buyer> {
        let (scenario, _) = Scenario::load(scenario).unwrap();
        (1..end).map(|number| plan::buyer(&scenario, 7, number, 0)).collect()
    }

    impl TestHistory {
        /// Consumes the last reference to the workload, because the history is complete only when
        /// all its writers are dropped.
        pub(crate) async fn read(self, workload: Arc<Workload>) -> Recorded {
            drop(Arc::into_inner(workload).expect("this is the last reference"));
            let Self { folder, writer } = self;
            tokio::task::spawn_blocking(|| writer.finish()).await.unwrap().unwrap();
            let mut recorded = Recorded::default();
            for record in HistoryReader::open(&folder.path().join("history.bin")).unwrap() {
                match record.unwrap() {
                    Record::Invoke(invoke) => recorded.invokes.push(invoke),
                    Record::Return(answer) => recorded.outcomes.push(answer.outcome),
                    Record::Provider(event) => recorded.provider.push(event),
                    _ => {}
                }
            }
            recorded
        }
    }

    #[tokio::test]
    async fn close_cancels_waiting_buyers_and_leaves_requests_unknown() {
        let (silent, port) = silent_node();
        let (workload, recorded) = test_workload(&[port], |_| {});
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let scenario = Arc::new(scenario);
        let is_unary = |number: &u32| !plan::buyer(&scenario, 1, *number, 0).through_stream;
        for number in (1..).filter(is_unary).take(3) {
            spawn_buyer(&workload, &scenario, 1, number, Instant::now(), 0);
        }
        while workload.client.recorder().ops_so_far() < 3 {
            tokio::task::yield_now().await;
        }
        assert!(!workload.wait_finished(Duration::ZERO).await);
        workload.close().await;
        assert!(workload.wait_finished(Duration::ZERO).await, "all have left");
        assert_eq!(workload.left_unknown.lock().len(), 3);
        drop(silent);
        let Recorded { invokes, outcomes, .. } = recorded.read(workload).await;
        assert_eq!(invokes.len(), outcomes.len(), "each call has an outcome");
        assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Unknown { .. })));
    }
}
