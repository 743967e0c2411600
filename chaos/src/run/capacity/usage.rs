//! The use of CPU and disks during a step, from the nodes' metrics and from `/proc/stat`.

use futures_util::future::join_all;
use stampede_chaos_client::channel;
use stampede_chaos_cluster::Node;
use stampede_chaos_history::capacity::{NodeUsage, Step};
use stampede_chaos_proto::admin::GetMetricsRequest;
use stampede_chaos_proto::admin::support_service_client::SupportServiceClient;
use stampede_chaos_util::metrics_text::samples_as;
use tokio::time::{Instant, timeout};

use crate::limits;

/// The counters at one time.
pub(super) struct Reading {
    /// The CPU time of the tool's machine in each state, as in proc_stat(5).
    ticks: Vec<u64>,
    nodes: Vec<Option<Page>>,
}

/// A node's metrics.
struct Page {
    node: u16,
    at: Instant,
    text: String,
}

impl Reading {
    pub(super) async fn take(nodes: &[&Node]) -> Self {
        let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        let ticks = stat.split_whitespace().skip(1).map_while(|word| word.parse().ok()).collect();
        Self { ticks, nodes: join_all(nodes.iter().map(|node| Page::fetch(node))).await }
    }

    /// The least free space above its floor that a node reports.
    pub(super) fn spare_disk_bytes(&self) -> Option<f64> {
        let spare = |page: &Page| {
            let value = |name| page.values(name, "").next().map(|(_, value)| value);
            Some(
                value("stampede_storage_disk_free_bytes")?
                    - value("stampede_storage_disk_floor_bytes")?,
            )
        };
        self.nodes.iter().flatten().filter_map(spare).min_by(f64::total_cmp)
    }

    /// Adds the use since the reading `before` to the step.
    pub(super) fn add_to(&self, step: Step, before: &Self) -> Step {
        let ticks = self.ticks.iter().zip(&before.ticks).map(|(now, was)| now.saturating_sub(*was));
        let machine_cpu_percent = match ticks.collect::<Vec<_>>()[..] {
            [user, nice, system, idle, iowait, irq, softirq, stolen, ..] => {
                let busy = user + nice + system + irq + softirq + stolen;
                100 * busy / (busy + idle + iowait).max(1)
            }
            _ => 0,
        };

        let pages = self.nodes.iter().zip(&before.nodes);
        let nodes = pages.filter_map(|(now, was)| now.as_ref()?.since(was.as_ref()?)).collect();
        Step { machine_cpu_percent, nodes, ..step }
    }
}

impl Page {
    async fn fetch(node: &Node) -> Option<Self> {
        let address = node.address();
        let mut support = SupportServiceClient::new(channel(&address.admin, &address.door));
        let response = timeout(limits::GUARD_INTERVAL, support.get_metrics(GetMetricsRequest {}));
        let text = response.await.ok()?.ok()?.into_inner().page;
        Some(Self { node: node.id(), at: Instant::now(), text })
    }

    /// The values of the metric `name`, each with its value of `label`.
    fn values<'a>(&'a self, name: &'a str, label: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
        let samples = samples_as(&self.text).filter(move |sample| sample.name == name);
        samples.map(move |sample| (sample.label(label).unwrap_or_default(), sample.value))
    }

    fn since(&self, before: &Self) -> Option<NodeUsage> {
        let increases = |name, label| {
            let pairs = self.values(name, label).zip(before.values(name, label));
            pairs.map(|((key, now), (_, was))| (key, now - was)).collect::<Vec<_>>()
        };
        let (_, cpu_s) = increases("process_cpu_seconds_total", "").pop()?;
        let mut runtimes = self.values("stampede_runtime_threads", "runtime");
        let (_, threads) = runtimes.find(|(runtime, _)| *runtime == "clients")?;

        // The buckets are cumulative, so a bucket with fewer syncs than the last one was exceeded.
        let buckets = increases("stampede_raft_log_sync_duration_seconds_bucket", "le");
        let (_, syncs) = buckets.last()?;
        let exceeded = buckets.iter().rfind(|(_, count)| count < syncs);
        let exceeded_s = exceeded.and_then(|(bound, _)| bound.parse().ok()).unwrap_or(0.0);

        Some(NodeUsage {
            node: self.node,
            cores_used: (100.0 * cpu_s / (self.at - before.at).as_secs_f64()).round() / 100.0,
            threads,
            slowest_sync_ms: 1_000.0 * exceeded_s,
        })
    }
}
