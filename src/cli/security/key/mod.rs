//! `key create|list|revoke`: API keys, and the listing and revocation of any credentials.

mod endpoint;
mod list;
mod new_certificate;
mod revoke;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_admin::limits::CERTIFICATE_LIFETIME_MAX;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::values::parse_duration;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_domain::access::life_cycle::EVERY_ROLE;
use stampede_domain::portal::PortalAccounts;
use stampede_domain::{Caller, Role};
use stampede_input::typed::time::{Time, Zone};
use stampede_net::security::api_key::SecretKey;
use stampede_proto::admin::credential_service_client::CredentialServiceClient;
use stampede_proto::admin::key_service_client::KeyServiceClient as Client;
use stampede_proto::admin::{
    CreateExpiringKeyRequest, CreateKeyRequest, KeyHolder, ListKeysRequest, ListKeysResponse,
    RevokedName,
};

pub(crate) use self::endpoint::{compare_with_keys, fetch_endpoints};
pub(super) use self::new_certificate::check_new_certificate;
use stampede_client::Global;
use stampede_client::connection::Call;
use stampede_client::values::parse_name;

use super::parse_role;
use crate::help::examples;
use crate::output::{self, Record};

#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// Create an API key and show it, this once; the cluster stores only its hash
    #[command(after_help = examples!("stampede key create portal shop --file shop.key --valid-for 90days"))]
    Create {
        /// portal, gateway, verifier, clerk, auditor, operator, admin, drill or sealer
        #[arg(value_parser = parse_role)]
        role: Role,
        /// Its name in the audit trail; a gateway records payments under this name only
        #[arg(value_parser = parse_name)]
        name: String,
        /// For a portal, the start of its account ids; "" matches all [default: its name and a dot]
        #[arg(long, value_name = "PREFIX")]
        accounts: Option<String>,
        /// Allow accounts that overlap another portal's
        #[arg(long)]
        share_accounts: bool,
        /// Write the key to this new file instead of showing it
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
        #[command(flatten)]
        expiry: ExpiryArgs,
    },
    /// List who has access: the API keys and client certificates, with their expiry and last use
    ///
    /// The cluster knows a certificate from its first use. Credentials may have been used for up to
    /// ten minutes after their last_used_at.
    #[command(after_help = examples!("stampede key list --dir prod.secrets/certs"))]
    List {
        /// Folder of the CA, to list also the certificates in it that were never used
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Revoke an API key, a certificate, or all credentials of a name, on all nodes and open
    /// streams
    ///
    /// The leader copies the revocation to the backup target, so that a restore cannot undo it. If
    /// that fails, the revocation is in effect all the same, and the command exits with 11.
    #[command(after_help = examples!("stampede key revoke --name leaver"))]
    Revoke {
        /// An API key's id from `key list`, or the key itself
        #[arg(required_unless_present_any = ["certificate", "name", "role"], conflicts_with_all = ["certificate", "name"])]
        id: Option<String>,
        /// A certificate's file, or a client's folder with all its certificates
        #[arg(long, value_name = "PATH")]
        certificate: Option<PathBuf>,
        /// Revoke --name only in this role [default: every role]
        #[arg(long, requires = "name", conflicts_with_all = ["id", "certificate"], value_parser = parse_role)]
        role: Option<Role>,
        /// Revoke every key and certificate of this name, and disable its webhook endpoint
        #[arg(long, conflicts_with = "certificate", value_parser = parse_name)]
        name: Option<String>,
        /// Do not ask before revoking the credentials that this command uses
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ExpiryArgs {
    /// Time until the key expires [default: it never does]
    #[arg(long, value_name = "DURATION", conflicts_with = "expires", value_parser = parse_duration)]
    valid_for: Option<Duration>,
    /// Time from which the key is refused: 2027-03-31 (its start, in UTC) or "2027-03-31 17:00 WIB"
    #[arg(long, value_name = "TIME", value_parser = Time::parse_typed)]
    expires: Option<Time>,
}

impl ExpiryArgs {
    fn unix_ms(&self) -> Result<Option<i64>, Failure> {
        let refused = |problem: String| {
            Failure::new(Code::Usage, problem, "correct --valid-for or --expires")
        };
        let now = i128::from(clock::unix_ms());
        let at = match (self.valid_for, self.expires) {
            (Some(duration), _) => now.saturating_add_unsigned(duration.as_millis()),
            (None, Some(time)) => {
                Zone::parse("UTC").and_then(|zone| time.unix_ms(zone)).map_err(refused)?.into()
            }
            (None, None) => return Ok(None),
        };
        let is_ahead =
            (1_000..=CERTIFICATE_LIFETIME_MAX.as_millis().cast_signed()).contains(&(at - now));
        let at = i64::try_from(at).ok().filter(|_| is_ahead);
        at.map(Some).ok_or_else(|| {
            refused("a key must expire between 1 second and 100 years from now".to_owned())
        })
    }
}

pub(crate) async fn run(global: &Global, command: KeyCommand) -> Result<(), Failure> {
    match command {
        KeyCommand::Create { role, name, accounts, share_accounts, file, expiry } => {
            let holder = KeyHolder { role: role.name().to_owned(), name, accounts };
            create(global, holder, share_accounts, expiry.unix_ms()?, file.as_deref()).await
        }
        KeyCommand::List { dir } => list::run(global, dir.as_deref()).await,
        KeyCommand::Revoke { certificate: Some(path), yes, .. } => {
            revoke::certificates(global, &path, yes).await
        }
        KeyCommand::Revoke { role, name: Some(name), yes, .. } => {
            revoke::name(global, role.map_or(EVERY_ROLE, Role::name), &name, yes).await
        }
        KeyCommand::Revoke { id, yes, .. } => {
            revoke::key(global, &id.unwrap_or_default(), yes).await
        }
    }
}

async fn create(
    global: &Global,
    holder: KeyHolder,
    share_accounts: bool,
    expires_at_ms: Option<i64>,
    file: Option<&Path>,
) -> Result<(), Failure> {
    let key = SecretKey::generate().map_err(|error| {
        Failure::new(Code::Failed, error.to_string(), "check the operating system")
    })?;
    let id = hex::encode(key.id);
    // Write the file first, so that a failed write cannot leave the cluster with a key that nobody
    // has.
    if let Some(file) = file {
        write_file(file, &format!("{}\n", key.reveal()), PRIVATE, false)?;
    }
    let message = CreateKeyRequest {
        key_id: key.id.to_vec(),
        secret_blake3: key.hash().as_bytes().to_vec(),
        holder: Some(holder.clone()),
        share_accounts,
    };
    let call = Call::write(
        "creating the key",
        "stampede key list",
        format!("stampede key revoke {id}, then create another"),
    );
    let created = match expires_at_ms {
        None => global.admins().send(&call, Client::create_key, &message).await,
        Some(expires_at_ms) => {
            let message = CreateExpiringKeyRequest { key: Some(message), expires_at_ms };
            global
                .admins()
                .send(&call, CredentialServiceClient::create_expiring_key, &message)
                .await
        }
    };
    if let (Err(failure), Some(file)) = (&created, file)
        && failure.code != Code::OutcomeUnknown
    {
        // Remove the unused key. An error here is ignored, because the failed call matters more.
        let _ = std::fs::remove_file(file);
    }
    created?;
    let mut record = describe(&id, "api_key", Some(holder));
    record.push(("expires_at_ms", json!(expires_at_ms)));
    record.push(file.map_or_else(
        || ("key", json!(key.reveal())),
        |file| ("file", json!(file.display().to_string())),
    ));
    output::print_record(global.output, record);
    Ok(())
}

/// Returns `None` unless the holder is a portal.
fn accounts_of(holder: &KeyHolder) -> Option<PortalAccounts> {
    let is_portal = holder.role == Role::Portal.name();
    is_portal.then(|| PortalAccounts::new(&holder.name, holder.accounts.as_deref()))
}

fn describe(id: &str, credential: &str, holder: Option<KeyHolder>) -> Record {
    let holder = holder.unwrap_or_default();
    let accounts = accounts_of(&holder).map(|accounts| format!("{}*", accounts.prefix));
    vec![
        ("id", json!(id)),
        ("credential", json!(credential)),
        ("role", json!(holder.role)),
        ("name", json!(holder.name)),
        ("accounts", json!(accounts)),
    ]
}

fn has_passed(unix_ms: Option<i64>) -> bool {
    unix_ms.is_some_and(|at| at.unsigned_abs() <= clock::unix_ms())
}

async fn listed(global: &Global) -> Result<ListKeysResponse, Failure> {
    global
        .admins()
        .send(&Call::read("listing the keys"), Client::list_keys, &ListKeysRequest {})
        .await
}

/// Returns the accounts of each valid API key of a portal.
fn accounts_of_keys(listed: &ListKeysResponse) -> impl Iterator<Item = PortalAccounts> {
    let keys = listed.keys.iter();
    let valid = keys.filter(|key| key.revoked_at_ms.is_none() && !has_passed(key.expires_at_ms));
    valid.filter_map(|key| accounts_of(key.holder.as_ref()?))
}

/// Whether revoking `role` and `name` ends the holder's access. `role` may be [`EVERY_ROLE`].
fn covers(role: &str, name: &str, holder: &KeyHolder) -> bool {
    holder.name == name && (role == EVERY_ROLE || holder.role == role)
}

/// Returns the revocation of the holder's name that has the latest cutoff, if any.
fn revocation_of<'a>(listed: &'a ListKeysResponse, holder: &KeyHolder) -> Option<&'a RevokedName> {
    let applying = listed.revoked_names.iter().filter(|revoked| {
        revoked.holder.as_ref().is_some_and(|named| covers(&named.role, &named.name, holder))
    });
    applying.max_by_key(|revoked| revoked.valid_from_until_ms)
}

fn holder_of(caller: &Caller) -> KeyHolder {
    let (role, name) = caller.role_and_name();
    KeyHolder { role: role.to_owned(), name: name.to_owned(), accounts: None }
}
