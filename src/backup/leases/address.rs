//! Address of a lease log: a target's location, and the identity that tells it from a copy.
//!
//! A mark in a copy does not reach the cluster that renews its lease in the original. A folder is
//! identified by its inode and birth time, which a move or another mount keeps and a copy does not.

use std::fmt;
use std::os::unix::fs::MetadataExt as _;
use std::str::FromStr;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use crate::location::Location;

/// As text, `s3://bucket/prefix` or `/absolute/path#inode-birth`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct Address {
    pub(super) location: Location,
    /// Unknown for a folder that could not be read.
    inode: Option<u64>,
    /// Unix time. Some file systems do not report it, and NFS does only to some clients.
    born_at_ns: Option<u128>,
}

impl Address {
    /// Looks at what is at `location` now.
    pub(super) async fn of(location: &Location) -> Self {
        let Location::Folder(path) = location else {
            return Self { location: location.clone(), inode: None, born_at_ns: None };
        };
        let path = std::path::absolute(path).unwrap_or_else(|_| path.clone());
        let stat = tokio::fs::metadata(&path).await.ok();
        let born =
            stat.as_ref().and_then(|stat| stat.created().ok()?.duration_since(UNIX_EPOCH).ok());
        Self {
            location: Location::Folder(path),
            inode: stat.map(|stat| stat.ino()),
            born_at_ns: born.map(|born| born.as_nanos()).filter(|at_ns| *at_ns > 0),
        }
    }

    /// Whether both name one target, wherever it is mounted.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        match (self.inode.zip(other.inode), self.born_at_ns.zip(other.born_at_ns)) {
            (Some((a, b)), Some((born_a, born_b))) => a == b && born_a == born_b,
            // An inode alone repeats across file systems.
            (Some((a, b)), None) => a == b && self.location == other.location,
            (None, _) => self.location == other.location,
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.location, self.inode, self.born_at_ns) {
            (Location::S3 { .. }, ..) => self.location.fmt(f),
            (location, None, _) => write!(f, "{location}#"),
            (location, Some(inode), None) => write!(f, "{location}#{inode}"),
            (location, Some(inode), Some(born_at_ns)) => {
                write!(f, "{location}#{inode}-{born_at_ns}")
            }
        }
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (location, identity) = text.rsplit_once('#').unwrap_or((text, ""));
        let (inode, born) = identity.split_once('-').unwrap_or((identity, ""));
        let invalid = |_| format!("{identity} is not the identity of a folder");
        Ok(Self {
            location: location.parse()?,
            inode: (!inode.is_empty()).then(|| inode.parse()).transpose().map_err(invalid)?,
            born_at_ns: (!born.is_empty()).then(|| born.parse()).transpose().map_err(invalid)?,
        })
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        address.to_string()
    }
}

impl TryFrom<String> for Address {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        for text in ["s3://b/x", "/a#b#", "/a#7", "/a-1#7-9"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        assert!("/a#x".parse::<Address>().is_err());
    }

    #[test]
    fn moved_folder_is_the_same_and_a_copy_is_not() {
        let is_same = |a: &str, b: &str| a.parse::<Address>().unwrap().is_same(&b.parse().unwrap());
        for (a, b) in
            [("/a#7-9", "/b#7-9"), ("/a#7-9", "/a#7"), ("/a#7-9", "/a#"), ("s3://b/x", "s3://b/x/")]
        {
            assert!(is_same(a, b), "{a} {b}");
        }
        for (a, b) in [
            ("/a#7-9", "/a#8-9"),
            ("/a#7-9", "/a#7-10"),
            ("/a#2", "/b#2"),
            ("s3://b/x", "s3://c/x"),
        ] {
            assert!(!is_same(a, b), "{a} {b}");
        }
    }
}
