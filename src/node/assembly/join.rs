//! Node identity at startup: taken from the configuration or the data directory, or assigned by the
//! cluster in exchange for a join token.
//!
//! Nothing is guessed. If the cluster already exists and only the configuration knows a node id,
//! that node has lost its disk.

use std::fs::OpenOptions;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use stampede_backup::volume::missing_mount;
use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use stampede_consensus::proto::JoinToken;
use stampede_domain::KeyCheck;
use stampede_net::security::{Dialer, KEY_REFUSED};
use stampede_peers::contact::{self, AdvertisedAddresses};
use stampede_peers::{Ban, token};
use stampede_storage::data_dir::{NodeIdentity, reject_unfinished_restore};
use stampede_storage::{DataDir, StorageError};

use super::fatal;

const HOW_TO_JOIN: &str = "create a token with `stampede member add` on a member, and start the \
                           node with `stampede node --join TOKEN`; for a cluster that `stampede \
                           init` creates, set node.id to this node's id in cluster.members";
/// This advice tells the operator to keep the data directory, which may hold the last copy of some
/// writes.
const KEEP_DATA: &str = "keep this data directory until `stampede health` reports a healthy \
                         cluster without it; to add this machine as a new node, create a token \
                         with `stampede member add`, and start it on another, new directory with \
                         `stampede node --join TOKEN`";
const RESTORE_ONE_NODE: &str = "a restore is run on one node only: keep the data directory that \
                                was restored last, move those of the other members aside, start \
                                all nodes, and run `stampede init` on the restored one";
const USE_NEW_DIRECTORY: &str =
    "set node.data_dir to a new directory, and retry with the same --join TOKEN";

/// Unsets `node.id` if the data directory belongs to another member, or if it belongs to no cluster
/// and there is a token. The node keeps the addresses that `cluster.members` has for that id.
///
/// # Errors
/// The directory was created for a founding member, so the token cannot be used with it.
pub fn prefer_stored_id(config: &mut Config, has_token: bool) -> Result<(), Failure> {
    let path = &config.node.data_dir;
    // The start reports a directory that cannot be read.
    let Ok(found) = DataDir::identity_at(path) else { return Ok(()) };

    let is_another_node = match found {
        Some(found) if !found.cluster_id.is_empty() => found.node_id != config.node.id,
        Some(found) if has_token && !DataDir::is_joining(path) => {
            let next = "if this node is to join with the token, give it an empty volume; if it is \
                        to found a cluster, remove the token";
            return Err(unfit_for_joining(path, &found, next));
        }
        _ => has_token,
    };

    if is_another_node {
        let own = advertised_addresses(config)?;
        config.advertise.peer = own.peer;
        config.advertise.client = own.client;
        config.node.id = 0;
    }
    Ok(())
}

/// Returns this node's data directory, bound to its cluster if it has one, and its advertised
/// addresses.
///
/// # Errors
/// The configuration, the token and the directory contradict each other, a member rejected the
/// token, or the disk failed.
pub(super) async fn resolve_identity(
    config: &Config,
    join: Option<&str>,
    key_checks: &[KeyCheck],
    dialer: &Dialer,
) -> Result<(Arc<DataDir>, AdvertisedAddresses), Failure> {
    let join = join
        .map(token::parse)
        .transpose()
        .map_err(|problem| Failure::new(Code::Usage, problem, HOW_TO_JOIN))?;
    let at = advertised_addresses(config)?;
    let path = config.node.data_dir.clone();
    check_owner(&path)?;
    reject_unfinished_restore(&path).map_err(fatal::from_open_error)?;
    let found = DataDir::identity_at(&path).map_err(|error| fatal::of_storage(&error))?;
    if let (Some(found), Some(join)) = (&found, &join)
        && !found.cluster_id.is_empty()
        && found.cluster_id != join.cluster_id
    {
        return Err(foreign_cluster(&path, found, join));
    }
    let is_bound = found.as_ref().is_some_and(|found| !found.cluster_id.is_empty());
    if !is_bound {
        check_mounted(&path)?;
    }
    match (config.node.id, found, join) {
        (0, Some(found), _) if is_bound => Ok((open(&path, found.node_id, None).await?, at)),
        // This directory cannot be used to join. Fail now, before the cluster assigns a node id
        // that would never be used.
        (0, Some(found), Some(_)) if !DataDir::is_joining(&path) => {
            Err(unfit_for_joining(&path, &found, USE_NEW_DIRECTORY))
        }
        (0, _, Some(join)) => join_with_token(config, &join, at, key_checks, dialer).await,
        (0, _, None) => {
            let message = format!(
                "the node id is unknown: neither node.id nor {} provides it",
                path.join("NODE").display()
            );
            Err(Failure::new(Code::Configuration, message, HOW_TO_JOIN))
        }
        (id, _, Some(_)) if !is_bound => {
            let message = format!(
                "node.id is {id}, but a node that joins with a token gets its id from the cluster"
            );
            Err(Failure::new(
                Code::Configuration,
                message,
                "remove node.id from this node's configuration",
            ))
        }
        (id, ..) => Ok((open(&path, id, None).await?, at)),
    }
}

/// Fails if the data volume is not mounted. A bare mount point would look like a new or wiped node.
fn check_mounted(path: &Path) -> Result<(), Failure> {
    let Some(point) = missing_mount(path) else { return Ok(()) };
    let message = format!(
        "the volume of {} is not mounted at {}, as fstab says",
        path.display(),
        point.display()
    );
    let next = "mount it, or remove its line from /etc/fstab; then restart the node";
    Err(Failure::new(Code::StorageIo, message, next))
}

/// Fails with the owner's id if another user owns the directory, as after a restore under `sudo`.
fn check_owner(path: &Path) -> Result<(), Failure> {
    let lock = path.join("LOCK");
    let is_denied = OpenOptions::new()
        .write(true)
        .open(&lock)
        .is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
    let Some(stat) = lock.metadata().or_else(|_| path.metadata()).ok().filter(|_| is_denied) else {
        return Ok(());
    };
    let message = format!(
        "failed to open {}: permission denied; it belongs to user {}",
        lock.display(),
        stat.uid()
    );
    let next = format!(
        "give the data directory to the node's user, with `chown -R USER {}`",
        path.display()
    );
    Err(Failure::new(Code::StorageIo, message, next))
}

fn unfit_for_joining(path: &Path, found: &NodeIdentity, next: &str) -> Failure {
    let message = format!(
        "{} was created for node {} and belongs to no cluster yet",
        path.display(),
        found.node_id
    );
    Failure::new(Code::StorageUnusable, message, next)
}

fn foreign_cluster(path: &Path, found: &NodeIdentity, join: &JoinToken) -> Failure {
    let message = format!(
        "{} belongs to node {} of cluster {} ({}), but the token is for cluster {} ({})",
        path.display(),
        found.node_id,
        found.cluster_id,
        found.cluster_name,
        join.cluster_id,
        join.cluster_name
    );
    Failure::new(Code::StorageUnusable, message, USE_NEW_DIRECTORY)
}

/// Requests an id from the cluster, and persists it before the node acts under that id.
async fn join_with_token(
    config: &Config,
    join: &JoinToken,
    at: AdvertisedAddresses,
    key_checks: &[KeyCheck],
    dialer: &Dialer,
) -> Result<(Arc<DataDir>, AdvertisedAddresses), Failure> {
    let path = config.node.data_dir.clone();
    let joiner = DataDir::joiner(&path, || *uuid::Uuid::now_v7().as_bytes())
        .map_err(|error| fatal::of_storage(&error))?;
    tracing::info!(
        event = "joining",
        cluster_name = join.cluster_name,
        "requesting a node id from the cluster"
    );
    let dial = super::settings::dial(config);
    let admitted = contact::request_admission(join, joiner, &at, key_checks, dialer, &dial)
        .await
        .map_err(|refused| {
        let next = if refused.is_about_serial_key {
            format!(
                "copy the cluster's serial key to {}, list any further keys in \
                     serials.more_key_files, and retry with the same --join TOKEN",
                config.serials.key_file.display()
            )
        } else if refused.message.contains(KEY_REFUSED) {
            "issue a certificate with a new key, as with `stampede cert create-node HOST \
                 --overwrite`, and retry with the same --join TOKEN"
                .to_owned()
        } else {
            "create a new token with `stampede member add`; a node whose disk was wiped is a \
                 new node and needs its own"
                .to_owned()
        };
        Failure::new(Code::RefusedForSafety, refused.message, next)
    })?;
    tracing::info!(
        event = "admitted",
        node = admitted.node_id,
        cluster_id = admitted.cluster_id,
        "joined the cluster as a learner"
    );
    let cluster = (admitted.cluster_id, admitted.cluster_name);
    Ok((open(&path, admitted.node_id, Some(cluster)).await?, at))
}

/// Opens the data directory on a blocking thread, because it waits for the disk.
async fn open(
    path: &Path,
    node_id: u64,
    cluster: Option<(String, String)>,
) -> Result<Arc<DataDir>, Failure> {
    let path = path.to_owned();
    let opened = tokio::task::spawn_blocking(move || {
        let data = DataDir::open(&path, node_id)?;
        cluster.map(|(id, name)| data.set_cluster(&id, &name)).transpose()?;
        Ok::<_, StorageError>(Arc::new(data))
    });
    let opened = opened.await.map_err(|panic| fatal::of_consensus(&panic.to_string(), None))?;
    opened.map_err(|error| fatal::of_storage(&error))
}

/// Returns this node's addresses from `cluster.members` if it is listed there, and otherwise the
/// advertised ones.
pub(super) fn advertised_addresses(config: &Config) -> Result<AdvertisedAddresses, Failure> {
    if let Some(me) = config.cluster.members.iter().find(|member| member.id == config.node.id) {
        return Ok(AdvertisedAddresses { peer: me.peer.clone(), client: me.client.clone() });
    }
    let address_for = |name: &str, advertised: &str, listens: std::net::SocketAddr| match advertised
    {
        "" if listens.ip().is_unspecified() => {
            let message = format!(
                "listen.{name} is {listens}, which is not an address that others can connect to"
            );
            Err(Failure::new(
                Code::Configuration,
                message,
                format!("set advertise.{name} = \"host:port\" to a reachable address"),
            ))
        }
        "" => Ok(listens.to_string()),
        advertised => Ok(advertised.to_owned()),
    };
    Ok(AdvertisedAddresses {
        peer: address_for("peer", &config.advertise.peer, config.listen.peer)?,
        client: address_for("client", &config.advertise.client, config.listen.client)?,
    })
}

/// Returns the failure that a permanently banned node exits with.
pub(super) fn banned(ban: Ban) -> Failure {
    match ban {
        Ban::Removed(message) => removed(message),
        Ban::Copied(message) | Ban::Foreign(message) => wrong_disk(message),
    }
}

/// Like [`banned`], with special advice for a restored node that awaits `init`. If its peers belong
/// to another cluster, the restore was run on more than one node.
pub(super) fn banned_at(ban: Ban, awaits_init: bool) -> Failure {
    match ban {
        Ban::Foreign(message) if awaits_init => {
            Failure { next: RESTORE_ONE_NODE.to_owned(), ..wrong_disk(message) }
        }
        ban => banned(ban),
    }
}

pub(super) fn removed(message: String) -> Failure {
    tracing::error!(event = "removed", "{message}");
    Failure::new(Code::Removed, message, KEEP_DATA)
}

pub(super) fn wrong_disk(message: String) -> Failure {
    tracing::error!(event = "wrong_disk", "{message}");
    Failure::new(Code::StorageUnusable, message, KEEP_DATA)
}
