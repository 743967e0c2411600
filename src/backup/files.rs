//! Ledger files as a target stores them: their names, and the checks of their content.
//!
//! A plain file is named by its hash. An encrypted file is stored as an `age` file followed by a
//! checksum, which covers the object's name and the encrypted bytes. So a node can check the file
//! without a private key, and any writer can replace it.

use std::fs::File;
use std::io::{BufReader, Read as _, Seek as _, Write as _};
use std::path::Path;

use stampede_base::exit::Failure;
use stampede_net::Throttle;

use super::encryption::{self, Encryption, Recipients};
use super::manifest::{Backup, LedgerFile};
use super::target::{FILES, Target};
use super::verify::{local, refused};
use super::{Observer, is_hash};
use crate::limits::BACKUP_PART_BYTES;

const CHECKSUM_BYTES: u64 = blake3::OUT_LEN as u64;

impl Backup {
    /// Returns the name under which the target stores `file`.
    pub(super) fn file_name(&self, file: &LedgerFile) -> String {
        format!("{}{}", file.blake3, encryption::suffix(self.key_set()))
    }

    pub(super) fn file_key(&self, file: &LedgerFile) -> String {
        format!("{FILES}/{}", self.file_name(file))
    }

    /// Returns a lower bound of the stored size of `file`. The exact size of an encrypted file is
    /// unknown, because an `age` header has no fixed length.
    pub(super) fn stored_bytes_min(&self, file: &LedgerFile) -> u64 {
        file.size_bytes.saturating_add(self.key_set().map_or(0, |_| CHECKSUM_BYTES))
    }

    pub(super) fn file_damage(&self, file: &LedgerFile, problem: &str) -> Failure {
        refused(self, format_args!("{} ({}) {problem}", file.name, self.file_key(file)))
    }
}

pub(super) fn is_file_name(name: &str) -> bool {
    is_hash(encryption::split_suffix(name).0)
}

fn checksum_of(key: &str) -> blake3::Hasher {
    let mut hasher = blake3::Hasher::new();
    hasher.update(key.as_bytes());
    hasher
}

/// Turns the content of a ledger file into the bytes to store, piece by piece.
pub(super) struct Encoder(Option<(Encryption, blake3::Hasher)>);

impl Encoder {
    pub(super) fn new(key: &str, recipients: &Recipients) -> Self {
        Self(recipients.encrypt().map(|encryption| (encryption, checksum_of(key))))
    }

    pub(super) fn push(&mut self, content: Vec<u8>) -> Vec<u8> {
        let Some((encryption, checksum)) = &mut self.0 else { return content };
        let encrypted = encryption.push(&content);
        checksum.update(&encrypted);
        encrypted
    }

    pub(super) fn finish(self) -> Vec<u8> {
        let Some((encryption, mut checksum)) = self.0 else { return Vec::new() };
        let mut last = encryption.finish();
        let checksum = checksum.update(&last).finalize();
        last.extend(checksum.as_bytes());
        last
    }
}

/// Passes a stored file to `sink` without its checksum, and then checks it. Needs no key.
pub(super) async fn read(
    target: &Target,
    backup: &Backup,
    file: &LedgerFile,
    throttle: &mut Throttle,
    mut sink: impl FnMut(&[u8]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let key = backup.file_key(file);
    let size_bytes =
        target.head(&key).await?.ok_or_else(|| backup.file_damage(file, "is missing"))?.size_bytes;
    if size_bytes < backup.stored_bytes_min(file) {
        return Err(backup.file_damage(file, "is truncated"));
    }
    let is_encrypted = backup.key_set().is_some();
    let (end, mut hasher) = if is_encrypted {
        (size_bytes - CHECKSUM_BYTES, checksum_of(&key))
    } else {
        (size_bytes, blake3::Hasher::new())
    };
    for start in (0..end).step_by(BACKUP_PART_BYTES) {
        let range = start..end.min(start + BACKUP_PART_BYTES as u64);
        throttle.admit(range.end - start).await;
        let part = target.get_range(&key, range).await?;
        hasher.update(&part);
        sink(&part)?;
    }
    let expected = if is_encrypted {
        hex::encode(target.get_range(&key, end..size_bytes).await?)
    } else {
        file.blake3.clone()
    };
    if hasher.finalize().to_hex().as_str() != expected {
        return Err(backup.file_damage(file, "is altered: it differs from its hash"));
    }
    Ok(())
}

/// Copies a file into `dir`. An encrypted file's checksum is verified before decryption, so that
/// damage is never reported as a wrong private key.
pub(super) async fn fetch(
    target: &Target,
    backup: &Backup,
    file: &LedgerFile,
    dir: &Path,
    observer: &dyn Observer,
) -> Result<(), Failure> {
    let on_disk = |error: std::io::Error| local(dir, &error);
    let mut copy = File::create_new(dir.join(&file.name)).map_err(on_disk)?;
    let mut encrypted =
        backup.key_set().map(|_| tempfile::tempfile_in(dir)).transpose().map_err(on_disk)?;
    let save = |part: &[u8]| {
        observer.advance(part.len() as u64);
        encrypted.as_mut().unwrap_or(&mut copy).write_all(part).map_err(on_disk)
    };
    read(target, backup, file, &mut Throttle::new(0), save).await?;
    let Some(mut encrypted) = encrypted else { return Ok(()) };
    encrypted.rewind().map_err(on_disk)?;
    let mut plain =
        target.identities().decrypt(&format!("backup {}", backup.id), BufReader::new(encrypted))?;
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; BACKUP_PART_BYTES];
    loop {
        let length = plain.read(&mut buffer).map_err(|error| match error.raw_os_error() {
            Some(_) => on_disk(error),
            None => backup.file_damage(file, &format!("cannot be decrypted: {error}")),
        })?;
        if length == 0 {
            break;
        }
        hasher.update(&buffer[..length]);
        copy.write_all(&buffer[..length]).map_err(on_disk)?;
    }
    if hasher.finalize().to_hex().as_str() != file.blake3 {
        return Err(
            backup.file_damage(file, "is altered: its decrypted content differs from its hash")
        );
    }
    Ok(())
}
