//! The `INTEGRITY` file of a data directory: its repairs, and any fork that its node knows of.

use std::path::Path;

use prost::Message as _;

use crate::proto::storage::Integrity;
use crate::storage::StorageError;
use crate::storage::codec::corrupt;
use crate::storage::files::read_file;

/// Returns the default if the file is missing.
pub(crate) fn read(data_dir: &Path) -> Result<Integrity, StorageError> {
    let path = data_dir.join("INTEGRITY");
    let Some(bytes) = read_file(&path)? else { return Ok(Integrity::default()) };
    let decode = || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (checksum, rest) = rest.split_first_chunk()?;
        let message = rest.get(..u32::from_le_bytes(*length) as usize)?;
        Integrity::decode(message).ok().filter(|_| crc32c::crc32c(message) == u32::from_le_bytes(*checksum))
    };
    decode().ok_or_else(|| corrupt(&path.display().to_string(), "it is truncated, or fails its checksum"))
}
