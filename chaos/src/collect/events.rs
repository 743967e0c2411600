//! Capture of the ledger's event stream during the run.
//!
//! One reader watches whichever node is up, and resumes where it left off. The checker compares the
//! events with the log: each must appear once and in order, and none may be invented.

use std::sync::Arc;

use anyhow::{Context, bail};
use futures_util::future::BoxFuture;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_history::{DelimitedWriter, RunFolder};
use stampede_chaos_proto::admin::{WatchLedgerRequest, WatchLedgerResponse};
use stampede_chaos_scenario::limits::EXPORT_INTERVAL;
use stampede_chaos_util::slowdown::timeout;
use tokio::sync::watch;
use tokio::time::sleep;

use super::stopped;
use crate::limits;

/// The event file, and the position at which to resume.
pub struct EventTail {
    writer: DelimitedWriter,
    next: WatchLedgerRequest,
}

impl EventTail {
    /// # Errors
    /// The file cannot be created.
    pub fn create(folder: &RunFolder) -> std::io::Result<Self> {
        Ok(Self {
            writer: DelimitedWriter::create(&folder.events())?,
            next: WatchLedgerRequest::default(),
        })
    }

    /// Skips the events before `from_index`.
    pub fn starting_at(self, from_index: u64) -> Self {
        Self { next: WatchLedgerRequest { from_index, after: Vec::new() }, ..self }
    }

    /// The request that resumes after the events so far.
    pub fn cursor(&self) -> WatchLedgerRequest {
        self.next.clone()
    }

    /// Reads until `stop`, moving to the next node whenever a stream breaks.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn follow(
        mut self,
        cluster: Arc<Cluster>,
        mut stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        Box::pin(async move {
            for node in cluster.nodes().iter().cycle() {
                tokio::select! {
                    () = stopped(&mut stop) => break,
                    read = self.read_from(node, u64::MAX) => read?,
                }
                tokio::select! {
                    () = stopped(&mut stop) => break,
                    () = sleep(EXPORT_INTERVAL) => {}
                }
            }
            Ok(self)
        })
    }

    /// Reads up to `index` at least, and closes the file.
    ///
    /// # Errors
    /// No node delivers the events up to `index`, or the file cannot be written.
    pub fn finish(mut self, cluster: &Cluster, index: u64) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            for node in cluster.nodes() {
                // The reader may be far behind, so keep reading from one node while that makes
                // progress.
                let mut before = None;
                while self.next.from_index <= index
                    && before.replace(self.next.from_index) < Some(self.next.from_index)
                {
                    timeout(ADMIN_DEADLINE, self.read_from(node, index)).await.unwrap_or(Ok(()))?;
                }
            }
            self.writer.finish().context("closing events.bin")?;
            if self.next.from_index <= index {
                bail!(
                    "the event stream ends at log index {}, but must reach {index}",
                    self.next.from_index
                );
            }
            Ok(())
        })
    }

    /// Reads until the stream breaks or has reached `index`.
    async fn read_from(&mut self, node: &Node, index: u64) -> anyhow::Result<()> {
        let mut admin = node.admin_api();
        let opening = admin.watch_ledger(self.next.clone());
        let Ok(Ok(answers)) = timeout(ADMIN_DEADLINE, opening).await else { return Ok(()) };
        let mut answers = answers.into_inner();
        // A healthy node sends a progress message every few seconds. If none arrives, the node is
        // paused or partitioned.
        while self.next.from_index <= index
            && let Ok(Ok(Some(answer))) =
                timeout(limits::WATCH_IDLE_TIMEOUT, answers.message()).await
        {
            self.append(&answer)?;
        }
        Ok(())
    }

    fn append(&mut self, answer: &WatchLedgerResponse) -> anyhow::Result<()> {
        if answer.entry.is_some() {
            self.writer.write(answer).context("writing events.bin")?;
        }
        if answer.next_index != self.next.from_index {
            self.next = WatchLedgerRequest {
                from_index: answer.next_index,
                after: answer.next_after.clone(),
            };
        }
        Ok(())
    }
}
