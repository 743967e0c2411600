//! `key revoke`: one key, the certificates in a file or folder, or all credentials of a name.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use hex::FromHex as _;
use serde_json::json;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::{Global, note, terminal};
use stampede_config::limits::CERTIFICATE_BACKDATE;
use stampede_config::tls_dir;
use stampede_domain::Role;
use stampede_domain::access::KeyId;
use stampede_domain::access::life_cycle::EVERY_ROLE;
use stampede_input as input;
use stampede_net::security::{Certificate, Holder, Identity, api_key};
use stampede_proto::admin::credential_service_client::CredentialServiceClient;
use stampede_proto::admin::key_service_client::KeyServiceClient as Client;
use stampede_proto::admin::{
    ApiKey, Intermediates, KeyHolder, ListKeysResponse, RevocationBackup, RevokeCertificateRequest,
    RevokeKeyRequest, RevokeNameRequest, RevokedName,
};

use super::{covers, endpoint, holder_of, listed};
use crate::output;

/// Revokes an API key. `text` is its id or the key itself, so errors never quote `text`.
pub(super) async fn key(global: &Global, text: &str, is_confirmed: bool) -> Result<(), Failure> {
    let text = input::unquote(text);
    let id =
        text.strip_prefix(api_key::PREFIX).and_then(|rest| rest.split('_').next()).unwrap_or(text);
    let id = KeyId::from_hex(id).map_err(|_| {
        Failure::new(
            Code::Usage,
            "an API key's id has 16 hexadecimal digits",
            "see `stampede key list`; for a certificate, pass --certificate or --name",
        )
    })?;
    let is_own = global.credentials.key_id() == Some(id);
    if !is_confirmed && is_own {
        confirm_own(global)?;
    }
    let call = Call::write(
        "revoking the key",
        "stampede key list",
        format!("stampede key revoke {}", hex::encode(id)),
    );
    let message = RevokeKeyRequest { key_id: id.to_vec() };
    let revoked = global.admins().send(&call, Client::revoke_key, &message).await?;
    let backup = revoked.backup.unwrap_or_default();
    output::print_record(
        global.output,
        vec![
            ("id", json!(hex::encode(id))),
            ("revoked", json!(true)),
            ("backed_up", json!(backup.backed_up)),
        ],
    );
    // After revoking the caller's own key, do not look for a webhook endpoint. The look-up would be
    // denied. Besides, only portals have endpoints, and a portal cannot revoke keys.
    if !is_own {
        warn_of_endpoint(global, id).await;
    }
    check_backed_up(&backup)
}

/// Fails if the cluster's archive lacks the revocation. Only warns if the cluster keeps no archive,
/// because waiting would not help then.
fn check_backed_up(
    RevocationBackup { backed_up, problem }: &RevocationBackup,
) -> Result<(), Failure> {
    if *backed_up {
        return Ok(());
    }
    if problem.is_empty() {
        note!(
            "warning: no archive has this revocation, so a restore of an earlier backup would undo \
             it; take a new backup"
        );
        return Ok(());
    }
    Err(Failure::new(
        Code::Degraded,
        format!("the revocation is in effect, but is not yet backed up: {problem}"),
        "see `stampede health`, and repeat the command until it succeeds; if the cluster is \
         restored before then, revoke again",
    ))
}

async fn warn_of_endpoint(global: &Global, id: KeyId) {
    match listed(global).await {
        Ok(listed) => {
            let key = listed.keys.into_iter().find(|key| key.key_id == id);
            if let Some(holder) = key.and_then(|key| key.holder) {
                endpoint::warn_if_active(global, &holder.role, &holder.name).await;
            }
        }
        Err(failure) => note!("warning: its holder may still get webhooks: {}", failure.message),
    }
}

/// Asks before callers revoke their own credentials, and refuses if there is no terminal. The local
/// socket needs no credentials, so its callers lose nothing.
fn confirm_own(global: &Global) -> Result<(), Failure> {
    const OWN: &str = "this revokes the credentials that you are using";
    if global.admin.iter().all(|address| address.starts_with("unix:"))
        || terminal::prompt(&format!("Warning: {OWN}. Type yes to go on:")).as_deref()
            == Some("yes")
    {
        return Ok(());
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        format!("{OWN}: nothing was revoked"),
        "add --yes if you mean it",
    ))
}

pub(super) struct Found {
    file: PathBuf,
    pub(super) certificate: Certificate,
    der: Vec<u8>,
}

fn unusable(problem: String) -> Failure {
    Failure::new(
        Code::Usage,
        problem,
        "nothing was revoked: pass a certificate's file or one client's folder",
    )
}

fn found_in(file: &Path) -> Result<Vec<Found>, String> {
    let found = |der: Vec<u8>| {
        Ok(Found { file: file.to_owned(), certificate: Certificate::parse(&der)?, der })
    };
    tls_dir::certificates(file)?.into_iter().map(|der| found(der.to_vec())).collect()
}

pub(super) fn paths_in(folder: &Path) -> Result<BTreeSet<PathBuf>, String> {
    let paths = folder.read_dir().and_then(|entries| {
        entries.map(|entry| Ok(entry?.path())).collect::<Result<BTreeSet<_>, _>>()
    });
    paths.map_err(|error| format!("cannot read {}: {error}", folder.display()))
}

/// Returns the certificates in the folder's tls.crt, followed by the usable ones in its other
/// files.
pub(super) fn found_in_folder(folder: &Path) -> Result<Vec<Found>, String> {
    let current = folder.join(tls_dir::CERTIFICATE);
    let mut found = if current.exists() { found_in(&current)? } else { Vec::new() };
    for file in paths_in(folder)?.into_iter().filter(|file| *file != current && file.is_file()) {
        let earlier = match found_in(&file) {
            Err(problem) if file.extension().is_some_and(|extension| extension == "crt") => {
                return Err(problem);
            }
            // Every file is tried, because a copy of a certificate may have any name, such as
            // tls.crt.bak. Files that are not certificates are ignored.
            earlier => earlier.unwrap_or_default(),
        };
        let is_usable = |it: &Certificate| {
            (it.is_ca || it.identity.is_some()) && it.not_after >= clock::unix_ms() / 1_000
        };
        found.extend(earlier.into_iter().filter(|it| is_usable(&it.certificate)));
    }
    Ok(found)
}

/// Returns the certificates in `path`, which must all have one holder, and the CAs in `path`.
fn find(path: &Path) -> Result<(Vec<Found>, Vec<Found>), String> {
    let all = if path.is_dir() { found_in_folder(path) } else { found_in(path) }?;
    let (authorities, found): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| it.certificate.is_ca);
    let first =
        found.first().ok_or_else(|| format!("{} holds no client's certificate", path.display()))?;
    if let Some(other) =
        found.iter().find(|other| other.certificate.identity != first.certificate.identity)
    {
        return Err(format!(
            "{} and {} hold certificates of different holders",
            first.file.display(),
            other.file.display()
        ));
    }
    // Refuse to revoke several certificates of a node at once. One of them is the renewed
    // certificate, which the node still needs.
    if found.len() > 1
        && matches!(first.certificate.identity, Some(Identity { holder: Holder::Node, .. }))
    {
        let files: Vec<_> = found.iter().map(|it| it.file.display().to_string()).collect();
        return Err(format!(
            "a node's certificates are revoked one at a time, and there are several: {}",
            files.join(", ")
        ));
    }
    Ok((found, authorities))
}

/// Builds the request to revoke a certificate. The CAs are sent only if they include its issuer,
/// because the cluster cannot check an incomplete chain.
fn request(found: &Found, authorities: &[Found]) -> RevokeCertificateRequest {
    let has_issuer =
        authorities.iter().any(|it| it.certificate.subject == found.certificate.issuer);
    let intermediates = has_issuer.then(|| Intermediates {
        certificates: authorities.iter().map(|it| it.der.clone()).collect(),
    });
    RevokeCertificateRequest { certificate: found.der.clone(), intermediates }
}

pub(super) async fn certificates(
    global: &Global,
    path: &Path,
    is_confirmed: bool,
) -> Result<(), Failure> {
    let (found, authorities) = find(path).map_err(unusable)?;
    let own = global.credentials.certificate().map(|own| own.public_key);
    let is_own = |it: &Found| Some(it.certificate.public_key) == own;
    if !is_confirmed && found.iter().any(is_own) {
        confirm_own(global)?;
    }
    // Every call fails once the caller's own public key is revoked, so that key comes last. If
    // several certificates have that key, only the one with the latest expiry is sent.
    let current = &found[0];
    let mut in_order = Vec::from_iter(found.iter().filter(|it| !is_own(it)));
    in_order.extend(found.iter().filter(|it| is_own(it)).max_by_key(|it| it.certificate.not_after));
    let call = Call::write("revoking", "stampede key list", "repeat the command");
    let mut files = Vec::new();
    // The archive is written in order, so the last revocation's result holds for all of them.
    let mut backup = RevocationBackup::default();
    for it in in_order {
        let file = it.file.display().to_string();
        match global
            .admins()
            .send(&call, Client::revoke_certificate, &request(it, &authorities))
            .await
        {
            Ok(revoked) => {
                files.push(file);
                backup = revoked.backup.unwrap_or_default();
            }
            // The folder may hold an older certificate from a CA that has been replaced. The
            // cluster does not accept that certificate anyway, so a warning is enough.
            Err(Failure { code: Code::Usage, message, .. })
                if it.der != current.der && (!files.is_empty() || is_own(current)) =>
            {
                note!(
                    "warning: {file} is not revoked, because this cluster does not accept it; \
                     {message}"
                );
            }
            Err(Failure { code, message, next }) => {
                let next = if code == Code::Usage {
                    "check the file, --context and --admin".to_owned()
                } else {
                    next
                };
                let done = if files.is_empty() { "none".to_owned() } else { files.join(", ") };
                return Err(Failure::new(
                    code,
                    format!("{file}: {message}; revoked before it: {done}"),
                    next,
                ));
            }
        }
    }
    files.dedup();
    let file = current.file.display().to_string();
    output::print_record(
        global.output,
        vec![
            ("file", json!(file)),
            ("revoked", json!(true)),
            ("backed_up", json!(backup.backed_up)),
            ("files", json!(files)),
        ],
    );
    if let Some(Identity { holder: Holder::Client(holder), .. }) = &current.certificate.identity {
        let (role, name) = holder.role_and_name();
        note!("any other credentials of {holder} stay valid; to end all, use --name {name}");
        endpoint::warn_if_active(global, role, name).await;
    }
    check_backed_up(&backup)
}

/// The time from which `cert create-client` issues certificates that the cluster accepts again.
pub(super) fn reusable_at_ms(revoked: &RevokedName) -> u64 {
    // Round up, because a certificate's validity begins at a whole second. Then add the time by
    // which new certificates are backdated.
    let next_second = revoked.valid_from_until_ms.unsigned_abs() / 1_000 + 1;
    (next_second + CERTIFICATE_BACKDATE.as_secs()) * 1_000
}

/// Revokes all credentials of a name. `role` may be [`EVERY_ROLE`].
pub(super) async fn name(
    global: &Global,
    role: &str,
    name: &str,
    is_confirmed: bool,
) -> Result<(), Failure> {
    let before = listed(global).await?;
    if !is_confirmed && own_holder(global, &before).is_some_and(|own| covers(role, name, &own)) {
        confirm_own(global)?;
    }

    let call = Call::write("revoking the name", "stampede key list", "repeat the command");
    let message = RevokeNameRequest { role: role.to_owned(), name: name.to_owned() };
    let revoked = global.admins().send(&call, CredentialServiceClient::revoke_name, &message).await;
    let revoked = revoked.map_err(|failure| {
        // A leader of the previous release takes the role for an invalid one.
        let needs_role = failure.message.contains("LEVEL_TOO_LOW") || failure.code == Code::Usage;
        if role != EVERY_ROLE || !needs_role {
            return failure;
        }
        let next = "nothing was revoked: repeat it with --role for each role of that name";
        Failure::new(failure.code, failure.message, next)
    })?;

    let is_covered = |key: &&ApiKey| key.holder.as_ref().is_some_and(|it| covers(role, name, it));
    let keys = before.keys.iter().filter(is_covered);
    let keys: Vec<_> = keys.map(|key| hex::encode(&key.key_id)).collect();
    let reusable_at = reusable_at_ms(&revoked);
    let backup = revoked.backup.unwrap_or_default();
    let record = vec![
        ("role", json!(role)),
        ("name", json!(name)),
        ("revoked", json!(true)),
        ("backed_up", json!(backup.backed_up)),
        ("keys", json!(keys)),
        ("webhook_disabled", json!(revoked.endpoint_disabled)),
        ("new_certificates_at_ms", json!(reusable_at)),
    ];
    output::print_record(global.output, record);

    warn_of_remaining_access(&before, role, name);
    let date = terminal::date(reusable_at).unwrap_or_default();
    note!("a new API key of {name} works at once, but a certificate only if issued from {date} on");
    if !revoked.endpoint_problem.is_empty() {
        let problem = revoked.endpoint_problem;
        return Err(Failure::new(
            Code::Degraded,
            format!("the credentials are revoked, but {name} may still get webhooks: {problem}"),
            "see `stampede health`, and repeat the command until it succeeds",
        ));
    }
    // A leader of the previous release disables no endpoint.
    endpoint::warn_if_active(global, role, name).await;
    check_backed_up(&backup)
}

/// Returns the holder of the credentials that this command uses.
fn own_holder(global: &Global, listed: &ListKeysResponse) -> Option<KeyHolder> {
    if let Some(id) = global.credentials.key_id() {
        return listed.keys.iter().find(|key| key.key_id == id)?.holder.clone();
    }
    match global.credentials.certificate()?.identity.as_ref()?.holder {
        Holder::Client(caller) => Some(holder_of(&caller)),
        Holder::Node => None,
    }
}

/// Warns of a name that may be misspelt, and of the access that its revocation does not end.
fn warn_of_remaining_access(listed: &ListKeysResponse, role: &str, name: &str) {
    let keys = listed.keys.iter().map(|key| &key.holder);
    let seen = listed.certificates.iter().map(|certificate| &certificate.holder);
    let revoked = listed.revoked_certificates.iter().map(|certificate| &certificate.holder);
    let namesakes = keys.chain(seen).chain(revoked).flatten().filter(|it| it.name == name);
    let (ended, others): (BTreeSet<&str>, BTreeSet<&str>) = namesakes
        .map(|holder| holder.role.as_str())
        .partition(|known| role == EVERY_ROLE || *known == role);

    if ended.is_empty() {
        let holder = if role == EVERY_ROLE { name.to_owned() } else { format!("{role} {name}") };
        note!("warning: the cluster knows no credentials of {holder}, so check the spelling");
    }
    for other in others {
        note!("warning: {other} {name} is another holder; to revoke it too, leave out --role");
    }
    let gateway = Role::Gateway.name();
    if role == gateway || ended.contains(gateway) {
        note!("warning: the gateway's webhook secret stays valid until you replace it");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chain_is_sent_only_if_the_issuer_lies_with_the_certificate() {
        let found = |subject: &str, issuer: &str| {
            let der = rcgen::generate_simple_self_signed([]).unwrap().cert.der().to_vec();
            let certificate = Certificate {
                subject: subject.into(),
                issuer: issuer.into(),
                ..Certificate::parse(&der).unwrap()
            };
            Found { file: PathBuf::new(), certificate, der }
        };
        let leaf = found("leaf", "issuing");
        let authorities = [found("root", "root"), found("issuing", "root")];
        let sent = |count| {
            request(&leaf, &authorities[..count])
                .intermediates
                .map(|chain| chain.certificates.len())
        };
        assert_eq!([sent(0), sent(1), sent(2)], [None, None, Some(2)]);
    }
}
