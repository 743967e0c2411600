//! Address of a lease log: a target's location, plus an identity that distinguishes the original
//! target from a copy.
//!
//! A restore must recognise a copy, because the old cluster reads only the original and would never
//! see a restore record in the copy. A folder is identified by its inode and birth time, which
//! survive a move or a remount but differ in a copy. A bucket is identified by a hash of its
//! endpoint. The hash is written like an inode, so release 0.3.0 accepts and ignores it.

use std::fmt;
use std::os::unix::fs::MetadataExt as _;
use std::str::FromStr;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use crate::location::Location;
use crate::s3;

/// As text, `s3://bucket/prefix#endpoint` or `/absolute/path#inode-birth`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct Address {
    pub(super) location: Location,
    /// A folder's inode, or the hash of a bucket's endpoint. It is unknown for a folder that could
    /// not be read, and for a bucket in a lease of release 0.3.0.
    id: Option<u64>,
    /// The folder's birth time since the Unix epoch. Some file systems do not report it, and NFS
    /// reports it only to some clients.
    born_at_ns: Option<u128>,
}

impl Address {
    /// Returns the address of the folder or bucket that is at `location` now.
    pub(super) async fn resolve(location: &Location) -> Self {
        let Location::Folder(path) = location else {
            return Self { location: location.clone(), id: s3::endpoint_id(), born_at_ns: None };
        };
        let path = std::path::absolute(path).unwrap_or_else(|_| path.clone());
        let stat = tokio::fs::metadata(&path).await.ok();
        let born =
            stat.as_ref().and_then(|stat| stat.created().ok()?.duration_since(UNIX_EPOCH).ok());
        Self {
            location: Location::Folder(path),
            id: stat.map(|stat| stat.ino()),
            born_at_ns: born.map(|born| born.as_nanos()).filter(|at_ns| *at_ns > 0),
        }
    }

    pub(super) const fn is_bucket(&self) -> bool {
        matches!(self.location, Location::S3 { .. })
    }

    /// Whether this names a bucket without its endpoint, and so matches the bucket's mirrors too.
    pub(super) const fn lacks_endpoint(&self) -> bool {
        self.is_bucket() && self.id.is_none()
    }

    /// Whether this names a folder that could not be read, and so fits any folder at its path.
    pub(super) const fn lacks_inode(&self) -> bool {
        !self.is_bucket() && self.id.is_none()
    }

    /// Whether `self` and `other` name the same target, even if it is mounted at different paths.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        match (self.id.zip(other.id), self.born_at_ns.zip(other.born_at_ns)) {
            (Some((a, b)), Some((born_a, born_b))) => a == b && born_a == born_b,
            // The id alone is not enough: inodes repeat across file systems, and one endpoint
            // serves many buckets.
            (Some((a, b)), None) => a == b && self.location == other.location,
            (None, _) => self.location == other.location,
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.location, self.id, self.born_at_ns) {
            (Location::S3 { .. }, None, _) => self.location.fmt(f),
            (location, None, _) => write!(f, "{location}#"),
            (location, Some(id), None) => write!(f, "{location}#{id}"),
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
        let (id, born) = identity.split_once('-').unwrap_or((identity, ""));
        let invalid = |_| format!("{identity} is not the identity of a target");
        Ok(Self {
            location: location.parse()?,
            id: (!id.is_empty()).then(|| id.parse()).transpose().map_err(invalid)?,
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
        for text in ["s3://b/x", "s3://b/x#7", "/a#b#", "/a#7", "/a-1#7-9"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        assert!("/a#x".parse::<Address>().is_err());
    }

    #[test]
    fn moved_folder_is_the_same_and_a_copy_is_not() {
        let is_same = |a: &str, b: &str| a.parse::<Address>().unwrap().is_same(&b.parse().unwrap());
        for (a, b) in [
            ("/a#7-9", "/b#7-9"),
            ("/a#7-9", "/a#7"),
            ("/a#7-9", "/a#"),
            ("s3://b/x", "s3://b/x/"),
            ("s3://b/x", "s3://b/x#7"),
        ] {
            assert!(is_same(a, b), "{a} {b}");
        }
        for (a, b) in [
            ("/a#7-9", "/a#8-9"),
            ("/a#7-9", "/a#7-10"),
            ("/a#2", "/b#2"),
            ("s3://b/x", "s3://c/x"),
            ("s3://b/x#7", "s3://b/x#8"),
            ("s3://b/x#7", "s3://b/y#7"),
        ] {
            assert!(!is_same(a, b), "{a} {b}");
        }
    }
}
