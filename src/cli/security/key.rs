//! `key create|list|revoke`: API keys, and the revocation of client certificates.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use hex::FromHex as _;
use serde_json::{Value, json};

use super::{parse_name, parse_role};
use crate::cli::Global;
use crate::cli::connection::Call;
use crate::cli::help::examples;
use crate::cli::output::{self, Record};
use crate::domain::Role;
use crate::input;
use crate::operations::exit::{Code, Failure};
use crate::operations::tls_dir;
use crate::operations::tls_dir::files::{PRIVATE, write_file};
use crate::proto::admin::key_service_client::KeyServiceClient as Client;
use crate::proto::admin::{CreateKeyRequest, KeyHolder, ListKeysRequest, RevokeCertificateRequest, RevokeKeyRequest};
use crate::storage::access::KeyId;
use crate::transport::security::api_key::{self, SecretKey};

#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// Create an API key and show it, this once; the cluster stores only its hash
    #[command(after_help = examples!("stampede key create portal shop --file shop.key"))]
    Create {
        /// portal, gateway, verifier, clerk, auditor, operator or admin
        #[arg(value_parser = parse_role)]
        role: Role,
        /// Its name in the audit trail; a gateway records payments under this name only
        #[arg(value_parser = parse_name)]
        name: String,
        /// For a portal, the start of its account ids; "" matches all [default: its name and a dot]
        #[arg(long, value_name = "PREFIX")]
        accounts: Option<String>,
        /// Write the key to this new file instead of showing it
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
    },
    /// List the API keys and the revoked certificates
    List,
    /// Revoke an API key or a client certificate for good, on all nodes and open streams
    Revoke {
        /// Id from `key list`, or the key itself
        #[arg(required_unless_present = "certificate", conflicts_with = "certificate")]
        id: Option<String>,
        /// A client's tls.crt, or its folder
        #[arg(long, value_name = "PATH")]
        certificate: Option<PathBuf>,
    },
}

pub(crate) async fn run(global: &Global, command: KeyCommand) -> Result<(), Failure> {
    match command {
        KeyCommand::Create { role, name, accounts, file } => {
            create(global, KeyHolder { role: role.name().to_owned(), name, accounts }, file.as_deref()).await
        }
        KeyCommand::List => list(global).await,
        KeyCommand::Revoke { certificate: Some(path), .. } => revoke_certificate(global, &path).await,
        KeyCommand::Revoke { id, .. } => revoke(global, &id.unwrap_or_default()).await,
    }
}

async fn create(global: &Global, holder: KeyHolder, file: Option<&Path>) -> Result<(), Failure> {
    let key =
        SecretKey::generate().map_err(|error| Failure::new(Code::Failed, error.to_string(), "check the operating system"))?;
    let id = hex::encode(key.id);
    // Written first, so that the cluster never has a key that nobody knows.
    file.map(|file| write_file(file, &format!("{}\n", key.reveal()), PRIVATE, false)).transpose()?;
    let message = CreateKeyRequest {
        key_id: key.id.to_vec(),
        secret_blake3: key.hash().as_bytes().to_vec(),
        holder: Some(holder.clone()),
    };
    let call = Call::write("creating the key", "stampede key list", format!("stampede key revoke {id}, then create another"));
    let created = global.admins().send(&call, Client::create_key, &message).await;
    if let (Err(failure), Some(file)) = (&created, file)
        && failure.code != Code::OutcomeUnknown
    {
        // The failure of the call is the one to report.
        let _ = std::fs::remove_file(file);
    }
    created?;
    let mut record = describe(&id, "api_key", Some(holder));
    record.push(file.map_or_else(|| ("key", json!(key.reveal())), |file| ("file", json!(file.display().to_string()))));
    output::print_record(global.output, record);
    Ok(())
}

fn describe(id: &str, credential: &str, holder: Option<KeyHolder>) -> Record {
    let KeyHolder { role, name, accounts } = holder.unwrap_or_default();
    let accounts = (role == Role::Portal.name()).then(|| format!("{}*", accounts.unwrap_or_else(|| format!("{name}."))));
    vec![
        ("id", json!(id)),
        ("credential", json!(credential)),
        ("role", json!(role)),
        ("name", json!(name)),
        ("accounts", json!(accounts)),
    ]
}

async fn list(global: &Global) -> Result<(), Failure> {
    let (servers, call) = (global.admins(), Call::read("listing the keys"));
    let listed = servers.send(&call, Client::list_keys, &ListKeysRequest {}).await?;
    let with_state = |mut record: Record, created: Value, is_revoked: bool| {
        record.extend([("created_at_ms", created), ("revoked", json!(is_revoked))]);
        record
    };
    let keys = listed.keys.into_iter().map(|key| {
        with_state(
            describe(&hex::encode(key.key_id), "api_key", key.holder),
            json!(key.created_at_ms),
            key.revoked_at_ms.is_some(),
        )
    });
    let certificates = listed.revoked_certificates.into_iter();
    let certificates = certificates
        .map(|it| with_state(describe(&hex::encode(it.public_key_blake3), "certificate", it.holder), Value::Null, true));
    let columns = ["id", "credential", "role", "name", "accounts", "created_at_ms", "revoked"];
    output::print_records(global.output, &columns, keys.chain(certificates).collect());
    Ok(())
}

/// The error does not repeat `text`, which may be a key.
async fn revoke(global: &Global, text: &str) -> Result<(), Failure> {
    let text = input::unquote(text);
    let id = text.strip_prefix(api_key::PREFIX).and_then(|rest| rest.split('_').next()).unwrap_or(text);
    let id = KeyId::from_hex(id)
        .map_err(|_| Failure::new(Code::Usage, "a key's id has 16 hexadecimal digits", "see `stampede key list`"))?;
    let call = Call::write("revoking the key", "stampede key list", format!("stampede key revoke {}", hex::encode(id)));
    let message = RevokeKeyRequest { key_id: id.to_vec() };
    global.admins().send(&call, Client::revoke_key, &message).await?;
    output::print_record(global.output, vec![("id", json!(hex::encode(id))), ("revoked", json!(true))]);
    Ok(())
}

async fn revoke_certificate(global: &Global, path: &Path) -> Result<(), Failure> {
    let file = if path.is_dir() { path.join(tls_dir::CERTIFICATE) } else { path.to_owned() };
    let chain =
        tls_dir::certificates(&file).map_err(|problem| Failure::new(Code::Usage, problem, "pass the client's tls.crt"))?;
    let call = Call::write("revoking the certificate", "stampede key list", "repeat the command");
    let message = RevokeCertificateRequest { certificate: chain[0].to_vec() };
    global.admins().send(&call, Client::revoke_certificate, &message).await?;
    output::print_record(global.output, vec![("file", json!(file.display().to_string())), ("revoked", json!(true))]);
    Ok(())
}
