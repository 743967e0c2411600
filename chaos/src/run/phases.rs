//! The phases of a run, in order.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::future::{OptionFuture, join_all};
use serde_json::json;
use stampede_chaos_client::{Client, RestShare};
use stampede_chaos_cluster::{Cluster, Node, NodeUnavailable, Nodes};
use stampede_chaos_collect::{self as collect, LogFile};
use stampede_chaos_faults as faults;
use stampede_chaos_faults::plan::Plan;
use stampede_chaos_history::folder::RUN_SCHEMA;
use stampede_chaos_history::{
    BulkFacts, HistoryClosed, LiveFacts, Phase, Record, Recorder, RunFacts, RunFolder,
};
use stampede_chaos_host::limits::STOP_DEADLINE;
use stampede_chaos_model::serial_code::{SerialCodes, key_for_origin};
use stampede_chaos_scenario::limits::PAYMENT_WINDOW_MAX;
use stampede_chaos_scenario::{Disaster, Scenario, Share};
use stampede_chaos_traffic::balancer::{LoadBalancer, check_route};
use stampede_chaos_traffic::documents::{DocumentTraffic, Endpoints};
use stampede_chaos_traffic::portals::PortalTraffic;
use stampede_chaos_traffic::prefill::Prefill;
use stampede_chaos_traffic::refunds::RefundProvider;
use stampede_chaos_traffic::settle::{
    place_fresh_orders, resolve_unknowns, wait_out_abandoned_calls,
};
use stampede_chaos_traffic::steps::Buyers;
use stampede_chaos_traffic::{Gauges, Workload, operator};
use tokio::time::Instant;

use super::actors::BackgroundActors;
use super::capacity::{Goal, Searcher};
use super::collectors::Collectors;
use super::disaster::Rehearsal;
use super::load::Load;
use super::monitoring::AlertWatch;
use super::outage::OutageWatch;
use super::reconcile::{applied_index, reconcile};
use super::retry::patiently;
use super::settle::{converge, dead_end, revisit_earlier_runs, rotate_serial_key, serial_keys};
use super::sizing::{provoked, size_load};
use super::{Options, RunEnd, RunProblems, balancer};
use crate::limits;
use crate::progress::Progress;

/// Polling interval for nodes that exited unexpectedly. They are restarted, as by a supervisor.
const SUPERVISE_INTERVAL: Duration = Duration::from_millis(500);

/// Runs every phase, unless a guard forbids a fault.
///
/// # Errors
/// The tool or its environment failed.
pub(crate) async fn run_phases(
    options: &Options,
    folder: &RunFolder,
    (cluster, gauges, alerts): (&Arc<Cluster>, &Arc<Gauges>, Option<&AlertWatch>),
    recorder: Recorder,
    epoch_ms: u64,
    progress: &Progress,
    revision: &str,
) -> anyhow::Result<RunEnd> {
    let scenario = &options.scenario;
    let planned = faults::plan::plan(scenario, options.seed);
    let mut facts = initial_facts(
        options,
        epoch_ms,
        cluster,
        options.nodes.version(cluster).await,
        &planned,
        revision,
    );
    if let Nodes::Started(binaries) = &options.nodes
        && scenario.faults.upgrade()
        && let Some(version) = binaries.previous_version().await
    {
        facts.versions.insert("stampede-previous".to_owned(), version);
    }
    let mut facts = form_cluster(options, cluster, facts, folder).await?;
    if let Some(live) = cluster.live() {
        progress
            .say(&format!("live drill {}: its orders go to a ledger of its own", live.drill_id));
    }

    let workload = start_workload(options, cluster, &facts, folder, gauges, &recorder).await?;
    let portals = PortalTraffic::start(
        &workload,
        scenario,
        &cluster.addresses(),
        folder,
        (options.seed, epoch_ms),
    )
    .await?;
    let refunds = RefundProvider::start(
        &workload,
        scenario,
        (&cluster.addresses(), cluster.provider_listener()),
        options.seed,
    )
    .await?;
    let documents = start_sealers(options, cluster, &workload, folder, epoch_ms)
        .await
        .context("starting the sealers")?;
    let (mut collectors, log) = Collectors::start(scenario, cluster, &recorder, folder)?;
    if workload.client.has_balancer() {
        check_route(&workload, scenario, options.seed, epoch_ms).await?;
    }
    if scenario.traffic.prefill > 0 {
        progress.enter("prefill");
        Prefill::new(&workload, scenario, options.seed, epoch_ms)
            .fill()
            .await
            .context("prefilling the ledger")?;
        cluster.flush_ledgers().await?;
    }
    let scenario = &size_load(options, &workload, &mut facts, progress)
        .await
        .context("measuring the cluster's capacity")?;
    facts.write(folder).context("writing run.json")?;
    let mut aftermath = RunProblems::default();
    let outage = OutageWatch::new(scenario.disaster.is_some());
    let balancer = balancer::settings(scenario, cluster).map(|_| Arc::<LoadBalancer>::default());
    let _save = balancer.as_deref().map(|balancer| balancer::SaveOnDrop { balancer, folder });
    let phases = Phases {
        options,
        folder,
        scenario,
        cluster,
        recorder: &recorder,
        workload: &workload,
        progress,
        planned: &planned,
        alerts,
        outage: &outage,
        refunds: refunds.as_deref(),
        documents: documents.as_ref(),
        portals: portals.as_ref(),
        balancer: balancer.as_ref(),
    };
    let refused = tokio::select! {
        result = phases.run(epoch_ms, log, &mut collectors, &mut aftermath) => result?,
        () = progress.print(cluster, gauges), if options.capacity.is_none() => unreachable!("progress prints until it is dropped"),
        result = supervise(cluster) => match result? {},
        result = outage.watch(cluster, &recorder, folder) => match result? {},
    };
    if let Some(reason) = refused {
        return Ok(RunEnd::Guard(reason));
    }

    phases.scan(collectors, &mut facts, &mut aftermath).await?;
    aftermath.problems.extend(cluster.started_by_others().await);
    progress.enter("stop");
    aftermath.problems.extend(cluster.stop(STOP_DEADLINE).await);
    aftermath.problems.extend(cluster.nodes().iter().flat_map(Node::unexpected_exit_reports));
    aftermath.problems.extend(workload.client.oddities());
    aftermath.problems.extend(
        scenario
            .bounds
            .failed_calls
            .and_then(|allowed| workload.client.failed_calls.above(allowed)),
    );
    aftermath.problems.extend(describe_shed_arrivals(gauges, scenario));
    facts.problems.clone_from(&aftermath.problems);
    facts.reconciliations.iter_mut().for_each(|runs| runs.clone_from(&aftermath.reconciliations));
    facts.write(folder).context("writing run.json")?;
    ensure!(!workload.history_is_closed(), HistoryClosed);
    phases.enter("end", Phase::End)?;
    Ok(RunEnd::Complete(aftermath))
}

/// Forms the cluster, and writes `run.json`.
async fn form_cluster(
    options: &Options,
    cluster: &Cluster,
    mut facts: RunFacts,
    folder: &RunFolder,
) -> anyhow::Result<RunFacts> {
    // The serial key of an external cluster could be a real secret. It is stored only after `form`
    // has checked the cluster.
    let serial_key = if matches!(options.nodes, Nodes::Found { .. }) {
        String::new()
    } else {
        facts.serial_key.clone()
    };
    RunFacts { serial_key, ..facts.clone() }.write(folder).context("writing run.json")?;
    cluster.form(&options.scenario).await.context("forming the cluster")?;
    if let Nodes::Found { .. } = options.nodes {
        // External nodes report their version only now that they have been contacted.
        facts.versions.insert("stampede".to_owned(), options.nodes.version(cluster).await);
    }
    // The series of a drill ledger have no origin.
    if cluster.live().is_none() {
        let origin = patiently(|| serial_keys(cluster)).await?.origin;
        if !origin.is_empty() {
            let key = key_for_origin(&facts.serial_key, &origin);
            facts.serial_key = key.with_context(|| format!("the origin {origin:?} is no UUID"))?;
        }
    }
    facts.write(folder).context("writing run.json")?;
    Ok(facts)
}

/// Connects the clients, and opens the series.
async fn start_workload(
    Options { scenario, seed, capacity, .. }: &Options,
    cluster: &Cluster,
    facts: &RunFacts,
    folder: &RunFolder,
    gauges: &Arc<Gauges>,
    recorder: &Recorder,
) -> anyhow::Result<Arc<Workload>> {
    let mut client =
        Client::new(&cluster.addresses(), cluster.gateways(), recorder, &scenario.clients);
    client.rest_share = RestShare { share: scenario.traffic.shares.through_rest, seed: *seed };
    if let Some(portals) = scenario.portals {
        client
            .connect_portals(&cluster.addresses(), &cluster.admit_portals(portals.names()).await?);
    }
    let balancer = cluster.open_balancer(scenario, folder).await;
    let balancer = balancer.context("starting the load balancer")?;
    if let Some(address) = balancer.or_else(|| capacity.and(cluster.external_balancer.clone())) {
        client.connect_balancer(&address, cluster.gateways());
    }
    let codes =
        SerialCodes::from_hex(&facts.serial_key).context("parsing the drill's serial key")?;
    let workload = Workload::new(client, scenario, Arc::clone(gauges), codes);
    for series in &scenario.traffic.series {
        operator::open_series(&workload, series, scenario.traffic.payment_window).await?;
    }
    if let Some(series) = scenario.traffic.bulk_series() {
        // With the longest payment window, no outage or clock fault can make a bulk order expire.
        operator::open_series(&workload, &series, PAYMENT_WINDOW_MAX.into()).await?;
    }
    if rotates_serial_key(scenario, cluster) {
        // The second key is added only now, because a cluster must have a single key when it opens
        // its first series.
        cluster.nodes().iter().try_for_each(|node| node.add_serial_key(!*seed))?;
    }
    Ok(workload)
}

fn rotates_serial_key(scenario: &Scenario, cluster: &Cluster) -> bool {
    scenario.calls.rotate_serial_key && cluster.nodes().iter().all(Node::is_local)
}

/// Returns the traffic for the sealers, if the scenario has any.
async fn start_sealers(
    Options { scenario, seed, .. }: &Options,
    cluster: &Cluster,
    workload: &Arc<Workload>,
    folder: &RunFolder,
    epoch_ms: u64,
) -> anyhow::Result<Option<Arc<DocumentTraffic>>> {
    let Some(documents) = scenario.documents else { return Ok(None) };
    let key = cluster.start_sealers(documents.sealers, folder).await?;
    let sealers = cluster.sealers().iter().map(|sealer| Arc::clone(&sealer.client)).collect();
    let endpoints = Endpoints { nodes: cluster.addresses(), sealers, key };
    DocumentTraffic::new(workload, scenario, endpoints, folder, (*seed, epoch_ms)).map(Some)
}

fn describe_shed_arrivals(gauges: &Gauges, scenario: &Scenario) -> Option<String> {
    let shed = gauges.shed.load(Ordering::Relaxed);
    let max = scenario.clients.buyers_in_flight_max;
    (shed > 0).then(|| {
        format!(
            "the tool shed {shed} arrivals because it reached clients.buyers_in_flight_max ({max})"
        )
    })
}

/// The initial contents of `run.json`.
fn initial_facts(
    options: &Options,
    epoch_ms: u64,
    cluster: &Cluster,
    node_version: String,
    planned: &Plan,
    revision: &str,
) -> RunFacts {
    let scenario = &options.scenario;
    let tool_version = format!("version {} revision {revision}", env!("CARGO_PKG_VERSION"));
    RunFacts {
        schema: RUN_SCHEMA,
        scenario: scenario.name.clone(),
        seed: options.seed,
        nodes: cluster.nodes().iter().map(Node::id).collect(),
        absent_nodes: cluster.absent().to_vec(),
        serial_key: cluster.serial_key().to_owned(),
        live: cluster.live().map(|live| LiveFacts {
            skips_webhooks: scenario.traffic.shares.through_webhook == Share::default()
                && options.capacity.and(cluster.external_balancer.as_ref()).is_none(),
            ..live
        }),
        bounds: scenario.checker_bounds(),
        required_faults: [scenario.required_faults(), planned.required_by_conditions()].concat(),
        requires_rest: scenario.traffic.uses_rest(),
        distrusts_restarts: scenario.cluster.distrusts_restarts(),
        provoked: provoked(scenario),
        payments_shed: BTreeMap::new(),
        problems: Vec::new(),
        started_at_ms: epoch_ms,
        exit: None,
        stopped_by: None,
        command: options.command.clone(),
        versions: [
            ("stampede-chaos".to_owned(), tool_version),
            ("stampede".to_owned(), node_version),
        ]
        .into(),
        sizing: None,
        bulk: scenario.traffic.bulk.as_ref().map(|bulk| BulkFacts {
            series: bulk.series.clone(),
            orders: bulk.orders.into(),
            within_ms: bulk.within.ms(),
        }),
        reconciliations: scenario.traffic.loses_notices().then(Vec::new),
        required_refunds: scenario.required_refunds(),
        required_documents: scenario.required_documents(),
        required_portals: scenario.required_portals(),
        plan: json!({
            "hypothesis": scenario.hypothesis,
            "buyers": scenario.buyers(),
            "traffic": scenario.traffic_length().as_millis().to_string() + " ms",
            "faults": planned.faults,
            "when": planned.when,
            "surge": scenario.surge,
            "balancer": balancer::settings(scenario, cluster),
        }),
    }
}

impl RunProblems {
    /// Records an error as a problem, and returns `None` for it.
    pub(crate) fn note<T>(&mut self, result: anyhow::Result<T>) -> Option<T> {
        result.map_err(|error| self.problems.push(format!("{error:#}"))).ok()
    }

    /// Like [`Self::note`], but only for an unavailable node.
    ///
    /// # Errors
    /// Any other error: the tool left a fault half done, so the run cannot go on.
    fn note_unavailable_node<T>(&mut self, result: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
        match result {
            Err(error) if !error.is::<NodeUnavailable>() => Err(error),
            result => Ok(self.note(result)),
        }
    }
}

struct Phases<'a> {
    options: &'a Options,
    folder: &'a RunFolder,
    /// The scenario, scaled to this run's rate.
    scenario: &'a Scenario,
    cluster: &'a Arc<Cluster>,
    recorder: &'a Recorder,
    workload: &'a Arc<Workload>,
    progress: &'a Progress,
    planned: &'a Plan,
    alerts: Option<&'a AlertWatch>,
    outage: &'a OutageWatch,
    refunds: Option<&'a RefundProvider>,
    documents: Option<&'a Arc<DocumentTraffic>>,
    portals: Option<&'a Arc<PortalTraffic>>,
    balancer: Option<&'a Arc<LoadBalancer>>,
}

impl Phases<'_> {
    fn enter(&self, name: &'static str, phase: Phase) -> Result<(), HistoryClosed> {
        self.progress.enter(name);
        self.recorder.record(Record::Phase { at_ns: self.recorder.now_ns(), phase })
    }

    fn rehearsal<'a>(&'a self, disaster: &'a Disaster, epoch_ms: u64) -> Rehearsal<'a> {
        let Self { options, folder, scenario, cluster, workload, planned, .. } = *self;
        let fault = planned.all_faults().map(|fault| fault.number).max().unwrap_or(0) + 1;
        Rehearsal {
            disaster,
            fault,
            seed: options.seed,
            epoch_ms,
            scenario,
            folder,
            cluster,
            workload,
            portals: self.portals.map(Arc::as_ref),
        }
    }

    /// Runs the phases from warm-up to drain. Failures of the system are only recorded, because the
    /// checker finds them in the history. Returns early with the reason if a guard forbids a fault.
    async fn run(
        &self,
        epoch_ms: u64,
        log: LogFile,
        collectors: &mut Collectors,
        aftermath: &mut RunProblems,
    ) -> anyhow::Result<Option<String>> {
        let scenario = self.scenario;
        self.enter("warm-up", Phase::WarmUp)?;
        if let Some(goal) = self.options.capacity {
            drop(log);
            return self.search(goal, epoch_ms, aftermath).await;
        }

        let start = Instant::now();
        let load = Load::start(
            self.workload,
            self.documents,
            self.portals,
            self.cluster,
            scenario,
            self.options.seed,
            epoch_ms,
        );
        let actors = BackgroundActors::start(self.workload, scenario, self.options.seed, epoch_ms);
        let mut balancing = balancer::start(
            self.balancer,
            self.cluster,
            self.workload,
            scenario,
            self.options.seed,
            epoch_ms,
        );
        let faults_from = start + scenario.phases.warm_up.get();
        tokio::time::sleep_until(faults_from).await;
        self.enter("faults", Phase::Faults)?;
        self.workload.client.failed_calls.reset();
        let on_effect = |_| {
            self.progress.faults_landed.fetch_add(1, Ordering::Relaxed);
        };
        let context = faults::InjectionContext {
            cluster: self.cluster,
            provider: &self.workload.provider,
            recorder: self.recorder,
            log: &log,
        };
        let plan = (self.planned, scenario.required.snapshot_installs > 0);
        let injected = faults::inject(
            load.wait_bulk_done(),
            context,
            plan,
            &scenario.guards,
            faults_from,
            on_effect,
        )
        .await;
        let injected = aftermath.note_unavailable_node(injected)?.unwrap_or_default();
        aftermath.problems.extend(injected.problems);
        if injected.refused.is_some() {
            return Ok(injected.refused);
        }
        drop(log);
        if let Some(disaster) = &scenario.disaster {
            tokio::time::sleep_until(faults_from + disaster.at.get()).await;
            let rehearsed = self.rehearsal(disaster, epoch_ms).run(collectors, aftermath).await;
            rehearsed.with_context(|| format!("rehearsing {}", disaster.kind.name()))?;
            self.progress.faults_landed.fetch_add(1, Ordering::Relaxed);
        }
        let _ends_either_way = tokio::time::timeout_at(
            faults_from + scenario.phases.faults.get(),
            load.wait_bulk_done(),
        )
        .await;

        balancing.shutdown().await;
        aftermath.note_unavailable_node(self.cluster.heal().await)?;
        self.enter("heal", Phase::Heal)?;
        self.outage.note_heal();
        load.finish(scenario.phases.settle.get(), aftermath).await?;
        self.finish_calls(actors, epoch_ms, aftermath).await.map(|()| None)
    }

    /// Like [`Self::run`], with a capacity search as the fault phase.
    async fn search(
        &self,
        goal: Goal,
        epoch_ms: u64,
        aftermath: &mut RunProblems,
    ) -> anyhow::Result<Option<String>> {
        let Self { options, folder, scenario, cluster, workload, progress, .. } = *self;
        let Options { seed, ref nodes, .. } = *options;
        let actors = BackgroundActors::start(workload, scenario, seed, epoch_ms);
        let buyers = Buyers { workload, scenario, seed, epoch_ms, arrived: 0 };

        self.enter("faults", Phase::Faults)?;
        let searched = Searcher { goal, nodes, cluster, buyers, folder, progress }.run().await;
        if let Some(refused) = aftermath.note_unavailable_node(searched)?.flatten() {
            return Ok(Some(refused));
        }

        self.enter("heal", Phase::Heal)?;
        self.outage.note_heal();
        self.finish_calls(actors, epoch_ms, aftermath).await.map(|()| None)
    }

    /// Lets the clients finish, and settles what they leave open.
    async fn finish_calls(
        &self,
        actors: BackgroundActors,
        epoch_ms: u64,
        aftermath: &mut RunProblems,
    ) -> anyhow::Result<()> {
        let scenario = self.scenario;
        if let Some(problem) = self.lasting_outage().await {
            // Skip the remaining waits. Each would time out, until a guard stopped the run and hid
            // the violation.
            aftermath.problems.push(problem);
            actors.stop(Duration::ZERO).await?;
            self.workload.close().await;
            return Ok(());
        }
        // A clerk may be waiting for a call to expire that the longest fault could have delayed.
        let wait = scenario.stay_max() + scenario.faults.longest().get() + limits::FINISH_DEADLINE;
        aftermath.problems.extend(actors.stop(wait).await?);
        if !self.workload.wait_finished(wait).await {
            // Stop the remaining clients, or their writes could arrive after the scan.
            self.workload.close().await;
            let waited_s = wait.as_secs();
            aftermath.problems.push(format!(
                "buyers or notifications were still waiting for a response {waited_s} s after the \
                 heal"
            ));
        }
        if rotates_serial_key(scenario, self.cluster) {
            aftermath.note(rotate_serial_key(self.workload, self.cluster).await);
        }
        // The order of these steps matters. First no node may be processing a call, and then a
        // fresh write must commit. Only then does a call's absence from the ledger prove that it
        // never took effect.
        wait_out_abandoned_calls(self.workload).await;
        aftermath
            .note(place_fresh_orders(self.workload, scenario, self.options.seed, epoch_ms).await);
        self.settle(epoch_ms, aftermath).await
    }

    /// Waits for the healed cluster to serve. Returns the problem if it does not.
    async fn lasting_outage(&self) -> Option<String> {
        if let Some(problem) = dead_end(self.cluster).await {
            return Some(problem);
        }
        let problem = "the cluster did not come back, so unknown outcomes were not looked up";
        self.outage.is_service_lost().await.then(|| problem.to_owned())
    }

    /// Resolves what the traffic left open, and waits for the replicas.
    async fn settle(&self, epoch_ms: u64, aftermath: &mut RunProblems) -> anyhow::Result<()> {
        let scenario = self.scenario;
        if scenario.traffic.loses_notices() {
            reconcile(
                &scenario.traffic,
                self.workload,
                self.cluster,
                self.folder,
                epoch_ms,
                aftermath,
            )
            .await?;
        }
        if let Some(refunds) = self.refunds {
            self.progress.enter("refunds");
            aftermath.note(refunds.wait_paid().await);
        }
        self.enter("ask", Phase::Ask)?;
        resolve_unknowns(self.workload, scenario.bounds.known.get()).await?;
        self.enter("drain", Phase::Drain)?;
        self.workload.client.wait_silent().await;
        aftermath.note(converge(self.cluster, scenario.traffic.payment_window.get()).await);
        if let Some(documents) = self.documents {
            aftermath.note(documents.audit().await);
        }
        if let Some(portals) = self.portals {
            let applied = applied_index(self.cluster).await;
            aftermath.note(portals.audit(applied).await);
            aftermath.note(converge(self.cluster, Duration::ZERO).await);
        }
        if let Some(live) = self.cluster.live() {
            aftermath.note(
                revisit_earlier_runs(self.cluster, live, self.options.seed, self.folder).await,
            );
        }
        OptionFuture::from(self.alerts.map(AlertWatch::wait_complete)).await;
        Ok(())
    }

    /// Saves each replica's ledger and the rest of the log and its events. If the cluster has
    /// settled, it then reads the records back.
    async fn scan(
        &self,
        mut collectors: Collectors,
        facts: &mut RunFacts,
        aftermath: &mut RunProblems,
    ) -> anyhow::Result<()> {
        OptionFuture::from(self.refunds.map(RefundProvider::close)).await;
        self.documents.map_or(Ok(()), |documents| documents.close())?;
        self.portals.map_or(Ok(()), |portals| portals.close())?;
        if let Some(balancer) = self.balancer {
            balancer.log.lock().write(self.folder).context("writing balancer.json")?;
        }
        self.enter("scan", Phase::Scan)?;
        let (log, events) = collectors.stop().await?;
        let mut applied = 0;
        for node in self.cluster.nodes() {
            collect::sample_status(node, self.recorder).await?;
            aftermath.note(collect::scan(node, self.folder).await);
            // Skip the books in a live drill, whose ledger has none. Skip them after a problem too,
            // because the cluster may then have no leader.
            if facts.live.is_none() && aftermath.problems.is_empty() {
                aftermath.note(collect::save_books(node, self.folder).await);
            }
            // The log of a live cluster keeps growing. The export must reach at least the index of
            // every node's scan.
            applied =
                applied.max(node.status_patiently().await.map_or(0, |status| status.applied_index));
            if self.scenario.is_overload() {
                let shed = aftermath.note(collect::payments_shed(node).await).flatten();
                facts.payments_shed.extend(shed.map(|shed| (node.id(), shed)));
            }
        }
        aftermath.note(log.finish(self.cluster, applied).await);
        aftermath.note(events.finish(self.cluster, applied).await);
        if aftermath.problems.is_empty() {
            let reads = self.cluster.nodes().iter().map(|node| self.read_back(node));
            for result in join_all(reads).await {
                aftermath.note(result);
            }
        }
        Ok(())
    }

    /// Reads a scanned replica's records back, and has the product check them too.
    async fn read_back(&self, node: &Node) -> anyhow::Result<()> {
        let mut report = collect::read_back(node, self.folder).await?;
        report.write(self.folder, node.id()).context("writing the read-back")?;
        // `check invariants` is not run on a live cluster, where it would replay the whole history
        // of the real ledger.
        if node.is_local() && self.cluster.live().is_none() {
            report.self_check = Some(node.check_invariants().await?);
            report.write(self.folder, node.id()).context("writing the read-back")?;
        }
        Ok(())
    }
}

/// Restarts nodes that exit unexpectedly. Returns only on an error.
async fn supervise(cluster: &Cluster) -> anyhow::Result<Infallible> {
    loop {
        tokio::time::sleep(SUPERVISE_INTERVAL).await;
        for node in cluster.nodes() {
            if node.ended_by_itself()
                && node.unexpected_exits().len() <= limits::SUPERVISED_RESTARTS_MAX
            {
                node.start().await?;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn unavailable_node_is_a_problem_but_a_failed_injection_is_an_error() {
        let mut aftermath = RunProblems::default();
        let not_there = Err(NodeUnavailable("node 2 ended".into())).context("after fault 7");
        assert!(matches!(aftermath.note_unavailable_node::<()>(not_there), Ok(None)));
        assert_eq!(aftermath.problems, ["after fault 7: node 2 ended"]);
        let busy = Err(anyhow!("umount: target is busy")).context("after fault 7");
        assert!(aftermath.note_unavailable_node::<()>(busy).is_err());
        assert!(matches!(aftermath.note_unavailable_node(Ok(3)), Ok(Some(3))));
    }
}
