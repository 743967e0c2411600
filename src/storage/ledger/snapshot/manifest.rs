//! Stored form of a snapshot's manifest.
//!
//! The manifest starts with a checksum, so that a damaged hash in the manifest is not mistaken for
//! a damaged table of the ledger. The checksum is encoded as a protobuf field that earlier releases
//! skip. The manifests that those releases wrote have no checksum.

use std::path::Path;

use prost::Message as _;
use stampede_base::return_if_planted;

use super::MANIFEST;
use crate::StorageError;
use crate::codec::corrupt;
use crate::files::{read_file, replace_file};
use crate::format::FORMAT_VERSION_READ_MIN;
use crate::planted;
use crate::proto::SnapshotManifest;

/// The protobuf tag of field 15, whose four bytes are the CRC-32C of the rest of the file.
const CHECKSUM_TAG: u8 = 0x7d;
/// The protobuf tag of field 1. A manifest without a checksum begins with this byte.
const FORMAT_TAG: u8 = 0x08;
const WHAT: &str = "snapshot manifest";

pub(super) fn write(dir: &Path, manifest: &SnapshotManifest) -> Result<(), StorageError> {
    let bytes = encode(manifest);
    return_if_planted!(planted::write_unsynced(dir, MANIFEST, &bytes)?, Ok(()));
    replace_file(dir, MANIFEST, &bytes, || ())
}

pub(super) fn read(dir: &Path) -> Result<SnapshotManifest, StorageError> {
    let bytes = read_file(&dir.join(MANIFEST))?.ok_or_else(|| corrupt(WHAT, "it is missing"))?;
    decode(&bytes)
}

fn encode(manifest: &SnapshotManifest) -> Vec<u8> {
    let body = manifest.encode_to_vec();
    let mut bytes = vec![CHECKSUM_TAG];
    bytes.extend(crc32c::crc32c(&body).to_le_bytes());
    bytes.extend(body);
    bytes
}

fn decode(bytes: &[u8]) -> Result<SnapshotManifest, StorageError> {
    let is_intact = match bytes {
        [CHECKSUM_TAG, rest @ ..] => rest
            .split_first_chunk()
            .is_some_and(|(sum, body)| u32::from_le_bytes(*sum) == crc32c::crc32c(body)),
        [FORMAT_TAG, ..] => true,
        _ => false,
    };
    if !is_intact {
        return Err(corrupt(WHAT, "it fails its checksum"));
    }
    let manifest = SnapshotManifest::decode(bytes).map_err(|error| corrupt(WHAT, error))?;
    // Detect a truncated file list. RocksDB's own `MANIFEST-` file is listed after all tables, so
    // if it is present, no table was cut off.
    let is_whole = manifest.files.iter().any(|file| file.name.starts_with("MANIFEST-"));
    if !is_whole || manifest.format_version < FORMAT_VERSION_READ_MIN {
        return Err(corrupt(WHAT, "it is incomplete"));
    }
    Ok(manifest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::SnapshotFile;

    fn manifest() -> SnapshotManifest {
        let file = SnapshotFile { name: "MANIFEST-000005".to_owned(), ..SnapshotFile::default() };
        SnapshotManifest { format_version: 4, meta: None, files: vec![file] }
    }

    #[test]
    fn manifest_is_readable_after_an_upgrade_and_a_rollback() {
        let stored = encode(&manifest());
        assert_eq!(decode(&stored), Ok(manifest()));
        assert_eq!(SnapshotManifest::decode(stored.as_slice()).unwrap(), manifest());
        assert_eq!(decode(&manifest().encode_to_vec()), Ok(manifest()));
    }

    #[test]
    fn every_flipped_bit_and_every_truncation_is_found() {
        let stored = encode(&manifest());
        for at in 0..stored.len() {
            assert!(decode(&stored[..at]).is_err(), "cut at {at}");
            for bit in 0..8 {
                let mut damaged = stored.clone();
                damaged[at] ^= 1 << bit;
                assert!(decode(&damaged).is_err(), "bit {bit} of byte {at}");
            }
        }
    }
}
