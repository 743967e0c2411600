//! Backup creation: copies the files that the target lacks, and then writes the manifest.

use std::collections::BTreeSet;

use object_store::buffered::BufWriter;
use stampede_admin::limits::BACKUP_READ_BYTES_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_net::Throttle;
use stampede_proto::admin::{BackupHeader, BackupRange};
use tokio::io::AsyncWriteExt as _;

use super::catalog::{self, StoredFiles, manifest_key};
use super::encryption::Recipients;
use super::files::Encoder;
use super::history::Known;
use super::manifest::{Backup, LedgerFile};
use super::markers::Marker;
use super::target::{BACKUPS, Target};
use super::{Amount, Observer};
use crate::limits::BACKUP_READS_PER_SECOND;

#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// 0 means no limit.
    pub bytes_per_second: u64,
    /// Whether to send even the files that the target already has, which repairs damaged copies.
    pub is_full: bool,
}

#[derive(Debug)]
pub struct Created {
    pub backup: Backup,
    pub files_sent: usize,
    pub bytes_sent: u64,
}

pub struct Plan<'a> {
    pub options: Options,
    pub recipients: &'a Recipients,
    /// The history in the target, which the backup must not contradict.
    pub known: &'a Known,
    /// Keys of files to send even if the target has them.
    pub damaged: &'a BTreeSet<String>,
}

/// Backs up the pinned state that `header` describes. `read` returns a range of one of its files.
///
/// # Errors
/// The target has other recipients, or another cluster or history, or the node or the target
/// failed. No backup was then added, unless the write of the manifest took effect without being
/// acknowledged.
pub async fn create(
    target: &Target,
    header: BackupHeader,
    read: impl AsyncFnMut(BackupRange) -> Result<Vec<u8>, Failure>,
    &Plan { options, recipients, known, damaged }: &Plan<'_>,
    observer: &dyn Observer,
) -> Result<Created, Failure> {
    let (backup, encoded) = Backup::from_header(header, recipients)?;
    let manifest = &backup.manifest;
    if known.cluster_id == manifest.cluster_id {
        known.check_new(target, &backup).await?;
    }
    catalog::claim(target, &manifest.cluster_id, &manifest.cluster_name, recipients).await?;
    let mut marker = Marker::for_backup(target, &backup.id, encoded.clone());
    marker.exclude_prunes(observer).await?;

    let stored = StoredFiles::list(target).await?;
    let mut hashes = BTreeSet::new();
    let is_stored =
        |file: &LedgerFile| stored.has(&backup, file) && !damaged.contains(&backup.file_key(file));
    let is_wanted = |file: &&LedgerFile| {
        (options.is_full || !is_stored(file)) && hashes.insert(file.blake3.clone())
    };
    let wanted: Vec<&LedgerFile> = manifest.files.iter().filter(is_wanted).collect();
    let files_sent = wanted.len();
    let bytes_sent = wanted.iter().map(|file| file.size_bytes).sum();
    observer.begin("sending", Amount::Bytes(bytes_sent));
    let mut upload = Upload {
        target,
        recipients,
        read,
        marker,
        throttle: Throttle::new(options.bytes_per_second),
        observer,
    };
    for file in wanted {
        upload.send(file, &backup.file_key(file)).await?;
    }

    // If this process was suspended, its marker may have expired, and a prune may have removed
    // files. So check again that the target has every file.
    let mut marker = upload.marker;
    marker.exclude_prunes(observer).await?;
    StoredFiles::list(target).await?.check(&backup).map_err(|failure| {
        Failure::new(
            Code::Failed,
            failure.message,
            "the file changed during the backup, so none was made; repeat the command",
        )
    })?;
    target.sync()?;
    target.put(&manifest_key(BACKUPS, &backup.id), encoded).await?;
    marker.remove().await;
    Ok(Created { backup, files_sent, bytes_sent })
}

struct Upload<'a, R> {
    target: &'a Target,
    recipients: &'a Recipients,
    read: R,
    marker: Marker<'a>,
    throttle: Throttle,
    observer: &'a dyn Observer,
}

impl<R: AsyncFnMut(BackupRange) -> Result<Vec<u8>, Failure>> Upload<'_, R> {
    /// Uploads a file. The object appears in the target only if its content matches the hash.
    async fn send(&mut self, file: &LedgerFile, key: &str) -> Result<(), Failure> {
        let mut writer = self.target.writer(key);
        if let Err(failure) = self.copy(file, key, &mut writer).await {
            // The first error is the one to report. Leftover parts belong to no backup.
            let _ = writer.abort().await;
            return Err(failure);
        }
        writer.shutdown().await.map_err(|error| self.target.failed("write", key, &error))
    }

    async fn copy(
        &mut self,
        file: &LedgerFile,
        key: &str,
        writer: &mut BufWriter,
    ) -> Result<(), Failure> {
        let mut hasher = blake3::Hasher::new();
        let mut encoder = Encoder::new(key, self.recipients);
        let mut offset = 0;
        while offset < file.size_bytes {
            let length = self
                .throttle
                .step_bytes(BACKUP_READS_PER_SECOND, BACKUP_READ_BYTES_MAX)
                .min(file.size_bytes - offset);
            self.throttle.admit(length).await;
            self.marker.renew_if_due().await?;
            let content =
                (self.read)(BackupRange { file: file.name.clone(), offset, length }).await?;
            hasher.update(&content);
            writer
                .put(encoder.push(content).into())
                .await
                .map_err(|error| self.target.failed("write", key, &error))?;
            self.observer.advance(length);
            offset += length;
        }
        if hasher.finalize().to_hex().as_str() == file.blake3 {
            return writer
                .put(encoder.finish().into())
                .await
                .map_err(|error| self.target.failed("write", key, &error));
        }
        let message = format!("the node's {} differs from its hash", file.name);
        let next = "no backup was made; back up another node, and run `stampede check invariants` \
                    on this one";
        Err(Failure::new(Code::VerificationFailed, message, next))
    }
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::BackupFile;
    use stampede_storage::LedgerMeta;
    use stampede_storage::codec::encode_meta;

    use super::super::encryption::{self, Identities};
    use super::super::files;
    use super::super::location::Location;
    use super::*;
    use crate::limits::BACKUP_PART_BYTES;

    /// Returns bytes that need three parts, and a header that has them as its only file.
    fn large_file() -> (Vec<u8>, BackupHeader) {
        let mut content = vec![0; 2 * BACKUP_PART_BYTES + 1];
        blake3::Hasher::new().finalize_xof().fill(&mut content);
        let blake3 = blake3::hash(&content).as_bytes().to_vec();
        let file =
            BackupFile { name: "1.sst".to_owned(), size_bytes: content.len() as u64, blake3 };
        (
            content,
            BackupHeader {
                ledger_meta: encode_meta(&LedgerMeta::default()),
                files: vec![file],
                ..BackupHeader::default()
            },
        )
    }

    async fn back_up(
        target: &Target,
        header: &BackupHeader,
        served: &[u8],
        recipients: &Recipients,
    ) -> Result<Created, Failure> {
        let at = |offset| usize::try_from(offset).unwrap();
        let read =
            async |range: BackupRange| Ok(served[at(range.offset)..][..at(range.length)].to_vec());
        let options = Options { bytes_per_second: 0, is_full: false };
        let plan =
            Plan { options, recipients, known: &Known::default(), damaged: &BTreeSet::new() };
        create(target, header.clone(), read, &plan, &()).await
    }

    #[tokio::test]
    async fn large_file_is_stored_only_if_it_matches_its_hash() {
        let folder = tempfile::tempdir().unwrap();
        let target = Target::open(&Location::Folder(folder.path().to_owned())).unwrap();
        let (content, header) = large_file();
        let plain = Recipients::default();

        let mut flipped = content.clone();
        flipped[7] ^= 1;
        let refused = back_up(&target, &header, &flipped, &plain).await.unwrap_err();
        assert_eq!(refused.message, "the node's 1.sst differs from its hash");
        assert!(StoredFiles::list(&target).await.unwrap().0.is_empty());
        assert_eq!(catalog::find(&target, None).await.unwrap_err().code, Code::NotFound);

        assert_eq!(back_up(&target, &header, &content, &plain).await.unwrap().files_sent, 1);
        assert!(
            std::fs::read(folder.path().join(format!("files/{}", blake3::hash(&content)))).unwrap()
                == content
        );
    }

    #[tokio::test]
    async fn large_file_is_encrypted_in_parts_and_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let (content, header) = large_file();
        let identity = folder.path().join("identity");
        let recipients =
            Recipients::parse(&[encryption::generate(&identity, false).unwrap()]).unwrap();
        let target = Target::open(&Location::Folder(folder.path().to_owned())).unwrap();
        let target = target.with_identities(Identities::read(&[identity]).unwrap());
        let backup = back_up(&target, &header, &content, &recipients).await.unwrap().backup;
        files::fetch(&target, &backup, &backup.manifest.files[0], folder.path(), &())
            .await
            .unwrap();
        assert!(std::fs::read(folder.path().join("1.sst")).unwrap() == content);
    }
}
