//! `key list`: the API keys, the client certificates and the revoked names, in one table.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;
use stampede_api::wire;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Global, terminal};
use stampede_config::tls_dir::{self, AUTHORITIES};
use stampede_net::security::{Certificate, Holder, Identity};
use stampede_proto::admin::{KeyHolder, ListKeysResponse};

use super::revoke::{found_in_folder, paths_in};
use super::{describe, has_passed, holder_of, listed, revocation_of};
use crate::output::{self, Record};

const COLUMNS: [&str; 10] = [
    "id",
    "credential",
    "role",
    "name",
    "accounts",
    "created_at_ms",
    "revoked",
    "expires_at_ms",
    "expired",
    "last_used_at_ms",
];

#[derive(Default)]
struct Row {
    holder: Option<KeyHolder>,
    created_at_ms: Option<i64>,
    is_revoked: bool,
    expires_at_ms: Option<i64>,
    last_used_at_ms: Option<i64>,
}

impl Row {
    fn into_record(self, id: &str, credential: &str) -> Record {
        let mut record = describe(id, credential, self.holder);
        record.extend([
            ("created_at_ms", json!(self.created_at_ms)),
            ("revoked", json!(self.is_revoked)),
            ("expires_at_ms", json!(self.expires_at_ms)),
            ("expired", json!(has_passed(self.expires_at_ms))),
            ("last_used_at_ms", json!(self.last_used_at_ms)),
        ]);
        record
    }
}

pub(super) async fn run(global: &Global, ca_folder: Option<&Path>) -> Result<(), Failure> {
    let issued = ca_folder.map(issued_in).transpose().map_err(|problem| {
        Failure::new(
            Code::Usage,
            problem,
            "pass the CA's folder in --dir, such as prod.secrets/certs",
        )
    })?;
    let listed = listed(global).await?;

    let mut records = Vec::new();
    for key in &listed.keys {
        let row = Row {
            holder: key.holder.clone(),
            created_at_ms: Some(key.created_at_ms),
            is_revoked: key.revoked_at_ms.is_some(),
            expires_at_ms: key.expires_at_ms,
            last_used_at_ms: key.last_used_at_ms,
        };
        records.push(row.into_record(&hex::encode(&key.key_id), "api_key"));
    }
    for (id, row) in certificates(&listed, &issued.unwrap_or_default()) {
        records.push(row.into_record(&id, "certificate"));
    }
    for revoked in listed.revoked_names {
        let until = terminal::date(revoked.valid_from_until_ms.unsigned_abs()).unwrap_or_default();
        let row = Row { holder: revoked.holder, is_revoked: true, ..Row::default() };
        records.push(row.into_record(&format!("valid from {until} or earlier"), "certificate"));
    }

    output::print_records(global.output, &COLUMNS, records);
    Ok(())
}

/// Returns the certificates in the folders that `stampede cert` has created beside a CA.
fn issued_in(ca_folder: &Path) -> Result<Vec<Certificate>, String> {
    // Any other folder would seem to have issued nothing.
    tls_dir::certificates(&ca_folder.join(AUTHORITIES))?;

    let mut issued = Vec::new();
    for folder in paths_in(ca_folder)?.into_iter().filter(|path| path.is_dir()) {
        issued.extend(found_in_folder(&folder)?.into_iter().map(|found| found.certificate));
    }
    Ok(issued)
}

/// Merges the issued, the seen and the revoked client certificates by the hash of the public key.
fn certificates(listed: &ListKeysResponse, issued: &[Certificate]) -> BTreeMap<String, Row> {
    let new_row = |holder: KeyHolder, valid_from_ms: i64, expires_at_ms: i64| Row {
        is_revoked: revocation_of(listed, &holder)
            .is_some_and(|revoked| valid_from_ms <= revoked.valid_from_until_ms),
        holder: Some(holder),
        expires_at_ms: Some(expires_at_ms),
        ..Row::default()
    };
    let to_ms = |seconds: u64| wire::ms(seconds.saturating_mul(1_000));

    let mut rows = BTreeMap::new();
    for Certificate { identity, public_key, not_before, not_after, .. } in issued {
        if let Some(Identity { holder: Holder::Client(caller), .. }) = identity {
            let row = new_row(holder_of(caller), to_ms(*not_before), to_ms(*not_after));
            rows.insert(hex::encode(public_key), row);
        }
    }
    for seen in &listed.certificates {
        let holder = seen.holder.clone().unwrap_or_default();
        let mut row = new_row(holder, seen.valid_from_ms, seen.expires_at_ms);
        row.last_used_at_ms = Some(seen.last_used_at_ms);
        rows.insert(hex::encode(&seen.public_key_blake3), row);
    }
    for revoked in &listed.revoked_certificates {
        let row = rows.entry(hex::encode(&revoked.public_key_blake3)).or_default();
        row.holder.clone_from(&revoked.holder);
        row.is_revoked = true;
        row.expires_at_ms = Some(revoked.expires_at_ms);
    }
    rows
}
