//! Reports on the state in which a run left the cluster: the read-back of each replica, and an
//! outage that never ended. Runs of older tools have neither.

use std::io;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::folder::RunFolder;

/// The result of reading one replica's records through its lists and indexes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadBack {
    /// The lists and look-ups that were compared with the replica's scan.
    pub compared: u64,
    /// One sentence for each list or look-up that differed from the scan.
    pub differences: Vec<String>,
    /// The methods that were not called, because the tool's role does not allow them.
    pub skipped: Vec<String>,
    /// Absent unless `stampede check invariants` gave a result.
    pub self_check: Option<SelfCheck>,
}

/// The result of `stampede check invariants`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SelfCheck {
    Passed,
    /// The check failed with this message.
    Failed(String),
}

impl ReadBack {
    fn path(folder: &RunFolder, node: u16) -> PathBuf {
        folder.scans().join(format!("read-back-{node}.json"))
    }

    pub fn write(&self, folder: &RunFolder, node: u16) -> io::Result<()> {
        std::fs::write(Self::path(folder, node), serde_json::to_vec_pretty(self)?)
    }

    pub fn read(folder: &RunFolder, node: u16) -> io::Result<Option<Self>> {
        read_if_present(&Self::path(folder, node))
    }
}

/// An outage that no active fault explains. The file `outage.json` exists only while the outage
/// lasts. If a guard stops the run, the file therefore shows that the cluster was still down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    /// The time of the first poll that found the outage, by the run's clock.
    pub since_ns: u64,
    /// One sentence for each node, which quotes the node's own message if there is one. The most
    /// informative sentences come first.
    pub reasons: Vec<String>,
}

impl Outage {
    fn path(folder: &RunFolder) -> PathBuf {
        folder.root().join("outage.json")
    }

    pub fn write(&self, folder: &RunFolder) -> io::Result<()> {
        std::fs::write(Self::path(folder), serde_json::to_vec_pretty(self)?)
    }

    pub fn read(folder: &RunFolder) -> io::Result<Option<Self>> {
        read_if_present(&Self::path(folder))
    }

    /// Deletes the report, if there is one.
    pub fn remove(folder: &RunFolder) -> io::Result<()> {
        match std::fs::remove_file(Self::path(folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
}

pub(crate) fn read_if_present<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    if !path.try_exists()? {
        return Ok(None);
    }
    Ok(Some(serde_json::from_slice(&std::fs::read(path)?)?))
}
