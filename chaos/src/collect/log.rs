//! Export of the committed log into `log.bin`.
//!
//! During the run, entries are read from whichever node responds, before they are purged. At the
//! end, every node exports all that it still holds. An index then appears more than once in the
//! file, and the checker requires its entries to be equal.
//!
//! A live drill exports only the entries that were written while it ran, and no node purges those.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_history::{DelimitedReader, DelimitedWriter, RunFolder};
use stampede_chaos_proto::admin::{ExportLogRequest, ExportLogResponse};
use stampede_chaos_scenario::limits::EXPORT_INTERVAL;
use stampede_chaos_util::slowdown::timeout;
use tokio::sync::watch;
use tonic_types::StatusExt;

use super::{interval, stopped};
use crate::limits;

/// A shared writer of `log.bin`.
#[derive(Clone)]
pub struct LogFile(Arc<Mutex<DelimitedWriter>>);

impl LogFile {
    /// # Errors
    /// The file cannot be created.
    pub fn create(folder: &RunFolder) -> std::io::Result<Self> {
        Ok(Self(Arc::new(Mutex::new(DelimitedWriter::create(&folder.log())?))))
    }

    fn add(&self, entry: &ExportLogResponse) -> Result<(), ReadError> {
        self.0.lock().write(entry).map_err(ReadError::File)
    }

    /// Appends every entry that the node has not purged.
    pub(crate) async fn add_all_of(&self, node: &Node) -> Result<(), ReadError> {
        skip_purged(|from_index| self.add_range_of(node, from_index..=u64::MAX)).await
    }

    async fn add_range_of(
        &self,
        node: &Node,
        indexes: RangeInclusive<u64>,
    ) -> Result<(), ReadError> {
        let mut entries = Export::open(node, *indexes.start(), ADMIN_DEADLINE).await?;
        while let Some(entry) =
            entries.next().await?.filter(|entry| entry.log_index <= *indexes.end())
        {
            self.add(&entry)?;
        }
        Ok(())
    }

    fn finish(self) -> anyhow::Result<()> {
        let writer = Arc::into_inner(self.0).context("the file still has other writers")?;
        Ok(writer.into_inner().finish()?)
    }
}

/// The exported log so far.
pub struct LogTail {
    file: LogFile,
    next_index: u64,
    /// No later entry is exported.
    last_index: u64,
    /// The error of the last failed read.
    last_error: Option<String>,
}

impl LogTail {
    #[must_use]
    pub const fn new(file: LogFile) -> Self {
        Self { file, next_index: 0, last_index: u64::MAX, last_error: None }
    }

    /// Skips the entries before `next_index`.
    pub fn starting_at(self, next_index: u64) -> Self {
        Self { next_index, ..self }
    }

    /// Starts the log of a restored cluster: the old log through `kept_through`, then the entries
    /// that the restore wrote.
    pub fn after_restore(
        folder: &RunFolder,
        kept_through: u64,
        written: &[ExportLogResponse],
    ) -> anyhow::Result<Self> {
        let mut writer = DelimitedWriter::create(&folder.log())?;
        for entry in DelimitedReader::<ExportLogResponse>::open(&folder.old_log())? {
            let entry = entry?;
            if entry.log_index <= kept_through {
                writer.write(&entry)?;
            }
        }
        written.iter().try_for_each(|entry| writer.write(entry))?;
        let next_index = written.last().map_or(kept_through, |last| last.log_index) + 1;
        Ok(Self { next_index, ..Self::new(LogFile(Arc::new(Mutex::new(writer)))) })
    }

    /// Reads what a node has committed, and closes the file while the cluster still takes writes.
    /// Returns the last index in the file.
    ///
    /// # Errors
    /// The log does not reach `index`, or the file cannot be written.
    pub fn finish_early(mut self, node: &Node, index: u64) -> BoxFuture<'_, anyhow::Result<u64>> {
        Box::pin(async move {
            if let Some(error) = node_error(self.read_from(node, ADMIN_DEADLINE).await)? {
                bail!(error);
            }
            let next = self.next_index;
            ensure!(
                next > index,
                "the exported log ends before index {next}, but must reach {index}"
            );
            self.file.finish().context("closing log.bin")?;
            Ok(self.next_index - 1)
        })
    }

    /// Reads until `stop`, from the first node that has new entries. A node without any may be
    /// lagging. A silent node is soon left, because the others may purge the entries meanwhile.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn follow(
        mut self,
        cluster: Arc<Cluster>,
        mut stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, anyhow::Result<Self>> {
        Box::pin(async move {
            let mut ticks = interval(EXPORT_INTERVAL);
            let mut turn = 0;
            let mut deadline = limits::TAIL_DEADLINE_MIN;
            loop {
                tokio::select! {
                    () = stopped(&mut stop) => return Ok(self),
                    _ = ticks.tick() => {}
                }

                let mut has_response = false;
                for _ in cluster.nodes() {
                    let node = &cluster.nodes()[turn % cluster.nodes().len()];
                    let next_index = self.next_index;
                    let read = tokio::select! {
                        () = stopped(&mut stop) => return Ok(self),
                        read = self.read_from(node, deadline) => read,
                    };
                    has_response |= read.is_ok();
                    match node_error(read)? {
                        None if self.next_index > next_index => break,
                        None => {}
                        // Try the next node, which may be up, or may not have purged these entries
                        // yet.
                        Some(error) => self.last_error = Some(error),
                    }
                    turn += 1;
                }

                // If no node responded, they may all be slow.
                deadline = if has_response {
                    limits::TAIL_DEADLINE_MIN
                } else {
                    (deadline * 2).min(ADMIN_DEADLINE)
                };
            }
        })
    }

    /// Reads up to `index` at least, then from every node what it still holds, and closes the file.
    ///
    /// # Errors
    /// No node has the next entries, a node fails to export its log, or the file cannot be written.
    pub fn finish(mut self, cluster: &Cluster, index: u64) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            if cluster.live().is_some() {
                // A live cluster's log keeps growing. Stop at `index`, because the events were
                // collected only that far.
                self.last_index = index;
            }
            for node in cluster.nodes() {
                if self.next_index > index {
                    break;
                }
                if let Some(error) = node_error(self.read_from(node, ADMIN_DEADLINE).await)? {
                    self.last_error = Some(error);
                }
            }
            let mut errors = Vec::new();
            if self.next_index <= index {
                let next = self.next_index;
                let error = self.last_error.take().unwrap_or_default();
                errors.push(format!(
                    "the exported log ends before index {next}, but must reach {index}: {error}"
                ));
            }
            for node in cluster.nodes() {
                let added = match cluster.live() {
                    Some(live) => self.file.add_range_of(node, live.first_index..=index).await,
                    None => self.file.add_all_of(node).await,
                };
                if let Some(error) = node_error(added)? {
                    errors.push(format!("failed to export a node's log for comparison: {error}"));
                }
            }
            self.file.finish().context("closing log.bin")?;
            if errors.is_empty() { Ok(()) } else { bail!(errors.join("; ")) }
        })
    }

    /// Resumes where the last read ended.
    async fn read_from(&mut self, node: &Node, deadline: Duration) -> Result<(), ReadError> {
        let mut entries = Export::open(node, self.next_index, deadline).await?;
        while let Some(entry) =
            entries.next().await?.filter(|entry| entry.log_index <= self.last_index)
        {
            // Accept only the next index: a node must not hide a gap by starting later.
            if entry.log_index > self.next_index && self.next_index > 0 {
                return Err(ReadError::Node(format!(
                    "node {}: log index {} followed {}",
                    node.id(),
                    entry.log_index,
                    self.next_index - 1
                )));
            }
            self.next_index = entry.log_index + 1;
            self.file.add(&entry)?;
        }
        Ok(())
    }
}

/// Exports from the start of a node's log. The node may purge entries before or during an export,
/// which then goes on from the new first index. The tail has the skipped entries, or reports a gap.
async fn skip_purged<F>(export_from: impl Fn(u64) -> F) -> Result<(), ReadError>
where
    F: Future<Output = Result<(), ReadError>>,
{
    let mut from_index = 0;
    loop {
        match export_from(from_index).await {
            Err(ReadError::Purged { first_index, .. }) if first_index > from_index => {
                from_index = first_index;
            }
            result => return result,
        }
    }
}

/// One node's stream of log entries.
struct Export {
    node: u16,
    /// The time for each message.
    deadline: Duration,
    entries: tonic::Streaming<ExportLogResponse>,
}

impl Export {
    async fn open(node: &Node, from_index: u64, deadline: Duration) -> Result<Self, ReadError> {
        let mut admin = node.admin_api();
        let id = node.id();
        let opening = admin.export_log(ExportLogRequest { from_index });
        let opened = timeout(deadline, opening).await.map_err(|_| no_response(id))?;
        let entries = opened.map_err(|status| refused(id, &status))?.into_inner();
        Ok(Self { node: id, deadline, entries })
    }

    async fn next(&mut self) -> Result<Option<ExportLogResponse>, ReadError> {
        let next = timeout(self.deadline, self.entries.message()).await;
        next.map_err(|_| no_response(self.node))?.map_err(|status| refused(self.node, &status))
    }
}

/// Returns the error of a read if the node caused it. Fails if the file cannot be written.
pub(crate) fn node_error(read: Result<(), ReadError>) -> anyhow::Result<Option<String>> {
    match read {
        Ok(()) => Ok(None),
        Err(ReadError::Node(error) | ReadError::Purged { error, .. }) => Ok(Some(error)),
        Err(ReadError::File(error)) => Err(error).context("writing log.bin"),
    }
}

fn no_response(node: u16) -> ReadError {
    ReadError::Node(format!("node {node}: no response"))
}

fn refused(node: u16, status: &tonic::Status) -> ReadError {
    let error = format!("node {node}: {}", status.message());
    let purge = status.get_details_error_info().filter(|info| info.reason == "LOG_PURGED");

    match purge.and_then(|info| info.metadata.get("first_index")?.parse().ok()) {
        Some(first_index) => ReadError::Purged { error: format!("{error} (purged)"), first_index },
        None => ReadError::Node(error),
    }
}

pub(crate) enum ReadError {
    Node(String),
    /// The node's log now begins at `first_index`, after the entry that was due.
    Purged {
        error: String,
        first_index: u64,
    },
    File(std::io::Error),
}

#[cfg(test)]
mod tests {
    use tonic::{Code, Status};
    use tonic_types::ErrorDetails;

    use super::*;

    fn purged(first_index: u64) -> Status {
        let metadata = [("first_index".to_owned(), first_index.to_string())];
        let details = ErrorDetails::with_error_info("LOG_PURGED", "stampede", metadata);
        Status::with_error_details(Code::OutOfRange, "the log is purged", details)
    }

    /// Exports from a node that first fails with each of `errors`. Returns the start of each
    /// export, and whether the last one succeeded.
    async fn export(errors: Vec<Status>) -> (Vec<u64>, bool) {
        let errors = Mutex::new(errors.into_iter());
        let starts = Mutex::new(Vec::new());

        let result = skip_purged(|from_index| {
            starts.lock().push(from_index);
            let error = errors.lock().next();
            async move { error.map_or(Ok(()), |status| Err(refused(1, &status))) }
        })
        .await;
        (starts.into_inner(), result.is_ok())
    }

    #[tokio::test]
    async fn comparison_goes_on_after_a_snapshot_at_the_end_of_the_run() {
        assert_eq!(export(vec![purged(100), purged(300)]).await, (vec![0, 100, 300], true));
    }

    #[tokio::test]
    async fn comparison_fails_for_any_other_error() {
        let too_large = Status::out_of_range("the message is too large");
        assert_eq!(export(vec![purged(100), too_large]).await, (vec![0, 100], false));
        assert_eq!(export(vec![purged(100), purged(100)]).await, (vec![0, 100], false));
    }
}
