//! Metrics of API keys, and of exports that the audit trail lacks.

use std::fmt;

use stampede_domain::LedgerTime;
use stampede_storage::access::AccessState;
use stampede_transport::security::Denials;

use super::page::{Page, as_f64};

pub(super) fn encode(
    page: &mut Page<'_>,
    access: &AccessState,
    denials: &Denials,
    now: LedgerTime,
) -> fmt::Result {
    // The page needs no credentials, so it leaves out the holder's name, which may be a person's.
    let keys: Vec<_> = access
        .expiring_keys(now)
        .map(|(id, key, expires_at)| (hex::encode(id), key, expires_at))
        .collect();
    let labelled = || {
        keys.iter().map(|(id, key, expires_at)| {
            (
                [("key_id", id.as_str()), ("role", key.holder.role.name())],
                key.created_at.0 / 1_000,
                expires_at.0 / 1_000,
            )
        })
    };
    page.gauges(
        "stampede_api_key_expiry_timestamp_seconds",
        "Unix time at which a valid API key expires, for each that does",
        labelled().map(|(labels, _, end)| (labels, as_f64(end))),
    )?;
    page.gauges(
        "stampede_api_key_lifetime_seconds",
        "Time from the creation of that key to its expiry",
        labelled().map(|(labels, start, end)| (labels, as_f64(end.saturating_sub(start)))),
    )?;
    page.counter(
        "stampede_exports_not_recorded",
        "Exports and backups that were served although no leader recorded them in the audit trail",
        denials.unrecorded_exports.get(),
    )
}
