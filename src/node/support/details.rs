//! Details of this node for the console: its disk, certificates, backups and notable events.

use std::sync::atomic::Ordering::Relaxed;

use stampede_api::wire;
use stampede_peers::ClusterNode;
use stampede_proto::admin::{BackupDetails, CertificateExpiry, DiskSpace, NodeDetails};

use crate::metrics::Metrics;
use crate::telemetry::notable_events;

/// Collects the details from memory, without touching the disk.
pub(super) fn node_details(metrics: &Metrics<ClusterNode>) -> NodeDetails {
    let disk = metrics.figures.last().disk;
    let floor_bytes = metrics.disk_floor_bytes;
    let backups = &metrics.backups;
    let target = metrics.lifecycle.backup_problems();
    let is_restorable = backups.backup_at_ms.load(Relaxed) > 0;
    let failing = metrics.readiness().into_iter().filter(|check| !check.is_ok);
    NodeDetails {
        disk: (disk.size_bytes > 0).then_some(DiskSpace {
            size_bytes: disk.size_bytes,
            free_bytes: disk.free_bytes,
            floor_bytes,
        }),
        certificates: certificates(metrics),
        backup: Some(BackupDetails {
            verified_at_ms: if is_restorable {
                wire::ms(target.verified_at_ms.load(Relaxed))
            } else {
                0
            },
            archive_interval_ms: i64::try_from(backups.archive_interval.as_millis())
                .unwrap_or(i64::MAX),
            archived_at_ms: wire::ms(backups.archived_at_ms.load(Relaxed)),
            has_problem: target.first().is_some(),
        }),
        events: notable_events(),
        failing_checks: failing.map(|check| check.name.to_owned()).collect(),
        ..NodeDetails::default()
    }
}

fn certificates(metrics: &Metrics<ClusterNode>) -> Vec<CertificateExpiry> {
    let periods = metrics.security.validity_periods();
    let ms = |seconds: u64| wire::ms(seconds.saturating_mul(1_000));
    let in_use = periods.into_iter().filter_map(|(name, period)| Some((name.to_owned(), period?)));
    in_use
        .map(|(name, it)| CertificateExpiry {
            name,
            valid_from_ms: ms(it.not_before),
            expires_at_ms: ms(it.not_after),
        })
        .collect()
}
