//! The tasks that read from the nodes while a run goes on.

use std::sync::Arc;

use anyhow::Context;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::Cluster;
use stampede_chaos_collect::{self as collect, EventTail, LogFile, LogTail};
use stampede_chaos_history::{HistoryClosed, Recorder, RunFolder};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::slowdown::timeout;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Tasks that collect the nodes' status, log and events during the run.
pub(crate) struct Collectors {
    stop: watch::Sender<bool>,
    samples: Vec<JoinHandle<Result<(), HistoryClosed>>>,
    log: JoinHandle<anyhow::Result<LogTail>>,
    events: JoinHandle<anyhow::Result<EventTail>>,
}

impl Collectors {
    /// Starts the collectors, and returns them with a handle for appending to the log file. Every
    /// clone of the handle must be dropped before the file is finished.
    pub(crate) fn start(
        scenario: &Scenario,
        cluster: &Arc<Cluster>,
        recorder: &Recorder,
        folder: &RunFolder,
    ) -> anyhow::Result<(Self, LogFile)> {
        let file = LogFile::create(folder).context("creating log.bin")?;
        let log = LogTail::new(file.clone()).starting_at(first_index(cluster));
        Ok((Self::following(log, scenario, cluster, recorder, folder)?, file))
    }

    /// Starts collectors that continue reading the log where `log` stands, and read the events from
    /// the beginning.
    pub(crate) fn following(
        log: LogTail,
        scenario: &Scenario,
        cluster: &Arc<Cluster>,
        recorder: &Recorder,
        folder: &RunFolder,
    ) -> anyhow::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let watch = |node: u16| {
            tokio::spawn(collect::watch_node(
                Arc::clone(cluster),
                node,
                recorder.clone(),
                stopped.clone(),
            ))
        };
        let mut samples: Vec<_> = cluster.nodes().iter().map(|node| watch(node.id())).collect();
        if scenario.bounds.need_footprints() {
            samples.push(tokio::spawn(collect::watch_footprints(
                Arc::clone(cluster),
                recorder.clone(),
                stopped.clone(),
            )));
        }
        let log = tokio::spawn(log.follow(Arc::clone(cluster), stopped.clone()));
        let tail = EventTail::create(folder)
            .context("creating events.bin")?
            .starting_at(first_index(cluster));
        let events = tokio::spawn(tail.follow(Arc::clone(cluster), stopped));
        Ok(Self { stop, samples, log, events })
    }

    /// Must be called only once.
    pub(crate) async fn stop(&mut self) -> anyhow::Result<(LogTail, EventTail)> {
        self.stop.send_replace(true);
        for sample in self.samples.drain(..) {
            sample.await.context("a status watcher panicked")??;
        }
        let readers = async {
            Ok((
                join_reader(&mut self.log, "log").await?,
                join_reader(&mut self.events, "events").await?,
            ))
        };
        timeout(ADMIN_DEADLINE, readers)
            .await
            .context("the log or event reader did not stop in time")?
    }
}

/// The index from which the log and its events are collected.
fn first_index(cluster: &Cluster) -> u64 {
    cluster.live().map_or(0, |live| live.first_index)
}

async fn join_reader<T>(
    reader: &mut JoinHandle<anyhow::Result<T>>,
    what: &str,
) -> anyhow::Result<T> {
    reader.await.with_context(|| format!("the reader of the {what} panicked"))?
}
