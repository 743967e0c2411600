//! Record of the clusters that were initialised, kept on the administrator's machine.
//!
//! The folder from `generate cluster` and the file of contexts outlive the nodes' disks, so the
//! record is kept with both. It has one file for each serial key, which lists the ids of the
//! clusters that have held the key. A stamp's code depends on the key and on one of these ids.

use std::path::{Path, PathBuf};

use stampede_base::exit::Failure;
use stampede_config::tls_dir::files::{PRIVATE, write_file};

/// Name of the folder of records inside a cluster's folder. It is also the extension of the second
/// folder of records, which lies beside the file of contexts and is named after that file.
const RECORDS: &str = "initialised";

#[derive(Debug, Clone, Default)]
pub struct KnownClusters {
    /// The secrets from `generate cluster`, if the certificate in use lies among them.
    pub cluster_dir: Option<PathBuf>,
    /// The file of contexts, if one of them is selected.
    contexts_file: Option<PathBuf>,
}

impl KnownClusters {
    pub fn new(tls_dir: Option<&Path>, contexts_file: Option<PathBuf>) -> Self {
        Self { cluster_dir: tls_dir.and_then(cluster_dir_of), contexts_file }
    }

    fn folders(&self) -> impl Iterator<Item = PathBuf> {
        let in_cluster_dir = self.cluster_dir.as_ref().map(|dir| dir.join(RECORDS));
        let beside_contexts = self.contexts_file.as_ref().map(|file| file.with_extension(RECORDS));
        in_cluster_dir.into_iter().chain(beside_contexts)
    }

    /// Records an initialised cluster in each folder, even if an earlier folder cannot be written.
    pub fn remember(&self, key_checks: &[Vec<u8>], cluster: &str) -> Result<(), Failure> {
        let mut result = Ok(());
        for folder in self.folders() {
            let written = write_records(&folder, key_checks, cluster);
            result = result.and(written);
        }
        result
    }
}

/// Whether a folder from `generate cluster` records that its cluster was initialised.
pub fn was_initialized(cluster_dir: &Path) -> bool {
    cluster_dir.join(RECORDS).exists()
}

/// Records in a folder from `generate cluster` that its cluster was initialised.
pub fn record(
    cluster_dir: &Path,
    key_checks: &[impl AsRef<[u8]>],
    cluster: &str,
) -> Result<(), Failure> {
    write_records(&cluster_dir.join(RECORDS), key_checks, cluster)
}

/// Adds `cluster`, an id or a name, to the file of each serial key.
fn write_records(
    folder: &Path,
    key_checks: &[impl AsRef<[u8]>],
    cluster: &str,
) -> Result<(), Failure> {
    for check in key_checks {
        let file = folder.join(hex::encode(check));
        let listed = std::fs::read_to_string(&file).unwrap_or_default();
        if listed.lines().all(|line| line != cluster) {
            write_file(&file, &format!("{listed}{cluster}\n"), PRIVATE, true)?;
        }
    }
    Ok(())
}

/// Returns `DIR` for a certificate in `DIR/certs/NAME`, if `generate cluster` made that folder.
fn cluster_dir_of(tls_dir: &Path) -> Option<PathBuf> {
    let tls_dir = tls_dir.canonicalize().ok()?;
    let certs = tls_dir.ancestors().take(2).find(|folder| folder.ends_with("certs"))?;
    let dir = certs.parent()?;
    let is_generated = dir.join("machines").is_dir() || was_initialized(dir);
    is_generated.then(|| dir.to_owned())
}
