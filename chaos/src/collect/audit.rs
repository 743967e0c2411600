//! Reading of audit records, to obtain the entries that a restore wrote. The new cluster has
//! already purged those entries from its log, so no other export has their commands.

use std::collections::BTreeMap;

use anyhow::{Context, bail};
use futures_util::future::BoxFuture;
use prost::Message;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_cluster::Node;
use stampede_chaos_proto::admin::logged_command::Command as Logged;
use stampede_chaos_proto::admin::recovery_command::Command as LoggedRecovery;
use stampede_chaos_proto::admin::{
    self, ExportAuditRequest, ExportAuditResponse, ExportLogResponse,
};
use stampede_chaos_proto::storage::audit_record::Body;
use stampede_chaos_proto::storage::command::Command as Stored;
use stampede_chaos_proto::storage::recovery_command::Command as StoredRecovery;
use stampede_chaos_proto::storage::{self, AuditRecord, CommandBatch};
use stampede_chaos_util::slowdown::timeout;

/// The hash of each audit record from `from_index` on, in hexadecimal.
pub fn hashes(
    node: &Node,
    from_index: u64,
) -> BoxFuture<'_, anyhow::Result<BTreeMap<u64, String>>> {
    Box::pin(async move {
        let mut hashes = BTreeMap::new();
        let mut records = Export::open(node, from_index).await?;
        while let Some(exported) = records.next().await? {
            hashes.insert(exported.log_index, hash(&exported));
        }
        Ok(hashes)
    })
}

/// Returns the hash of the audit record at `kept_through`, and the log entries that the restore
/// wrote after that record. A restore's last entry is the new membership.
pub fn restore_entries(
    node: &Node,
    kept_through: u64,
) -> BoxFuture<'_, anyhow::Result<(String, Vec<ExportLogResponse>)>> {
    Box::pin(async move {
        let mut records = Export::open(node, kept_through).await?;
        let head = records
            .next()
            .await?
            .filter(|first| first.log_index == kept_through)
            .context("the last kept record is missing")?;
        let mut entries = Vec::new();
        while let Some(exported) = records.next().await? {
            let record = AuditRecord::decode(exported.record.as_slice())
                .context("decoding an audit record")?;
            let term = record.position.map_or(0, |position| position.term);
            let mut entry = ExportLogResponse {
                log_index: exported.log_index,
                term,
                ..ExportLogResponse::default()
            };
            if let Some(Body::Commands(audited)) = &record.body {
                let batch = CommandBatch::decode(audited.batch.as_slice())
                    .context("decoding the commands of an audit record")?;
                entry.proposed_at_ms = i64::try_from(batch.proposed_at_ms)?;
                entry.commands =
                    batch.commands.into_iter().map(logged).collect::<anyhow::Result<_>>()?;
            }
            entries.push(entry);
            if matches!(record.body, Some(Body::Membership(_))) {
                return Ok((hash(&head), entries));
            }
        }
        bail!("no membership follows the kept history")
    })
}

fn hash(exported: &ExportAuditResponse) -> String {
    blake3::hash(&exported.record).to_hex().to_string()
}

/// Converts a command that a restore wrote. `OpenSeries` is not handled, because a drill opens its
/// series long before the disaster, and the restore therefore never has to open one.
fn logged(stored: storage::Command) -> anyhow::Result<admin::LoggedCommand> {
    let command = match stored.command {
        Some(Stored::RecordRestore(restore)) => Logged::RecordRestore(admin::RecordRestore {
            old_cluster_id: uuid::Uuid::from_slice(&restore.old_cluster_id)
                .context("old_cluster_id")?
                .to_string(),
            restored_at_ms: i64::try_from(restore.restored_at_ms)?,
        }),
        Some(Stored::SkipSerials(storage::SkipSerials { series_code, floor })) => {
            Logged::SkipSerials(admin::SkipSerials { series_code, floor })
        }
        Some(Stored::Recovery(command)) => Logged::Recovery(admin::RecoveryCommand {
            command: Some(recovery_start(command.command)?),
        }),
        other => bail!("an unexpected command follows the kept history: {other:?}"),
    };
    Ok(admin::LoggedCommand { command: Some(command) })
}

fn recovery_start(stored: Option<StoredRecovery>) -> anyhow::Result<LoggedRecovery> {
    Ok(match stored {
        Some(StoredRecovery::Begin(storage::RecoveryTerms {
            holds_traffic,
            is_rehearsal,
            knows_all_series,
            needs_new_key,
        })) => LoggedRecovery::Begin(admin::RecoveryTerms {
            holds_traffic,
            is_rehearsal,
            knows_all_series,
            needs_new_key,
        }),
        Some(StoredRecovery::SetLeases(change)) => {
            let storage::SerialLeases { revision, target, record } =
                change.leases.unwrap_or_default();
            let ceiling = |storage::SeriesCeiling { series_code, ceiling }| admin::SeriesCeiling {
                series_code,
                ceiling,
            };
            let ceilings = change.ceilings.into_iter().map(ceiling).collect();
            LoggedRecovery::SetLeases(admin::LeaseChange {
                revision,
                target: target.unwrap_or_default(),
                record,
                ceilings,
            })
        }
        other => bail!("an unexpected command of a recovery follows the kept history: {other:?}"),
    })
}

/// One node's stream of audit records.
struct Export(tonic::Streaming<ExportAuditResponse>);

impl Export {
    async fn open(node: &Node, from_index: u64) -> anyhow::Result<Self> {
        let opened = timeout(
            ADMIN_DEADLINE,
            node.admin_api().export_audit(ExportAuditRequest { from_index }),
        )
        .await??;
        Ok(Self(opened.into_inner()))
    }

    async fn next(&mut self) -> anyhow::Result<Option<ExportAuditResponse>> {
        Ok(timeout(ADMIN_DEADLINE, self.0.message()).await??)
    }
}
