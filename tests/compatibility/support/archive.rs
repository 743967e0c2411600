//! Fixtures: folders that a release wrote, kept as `fixtures/<name>-<version>.tar.gz`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tempfile::TempDir;

use super::contract;

/// Unpacks what every release stored under this name, each into a temporary folder.
///
/// When recording a version that has no such fixture yet, first calls `write` to fill an empty
/// folder, and archives that.
pub(crate) fn unpack_all(name: &str, write: impl FnOnce(&Path)) -> Vec<TempDir> {
    if let Some(version) = contract::recorded_release() {
        record(&path(name, &version), write);
    }
    archives(name).iter().map(|archive| unpack(archive)).collect()
}

/// Unpacks the latest release's examples of what users write. They belong to the snapshot of its
/// names, so a recording replaces them with what `write` puts into an empty folder.
pub(crate) fn unpack_latest(name: &str, write: impl FnOnce(&Path)) -> TempDir {
    let archive = contract::folder().join("released").join(format!("{name}.tar.gz"));
    if contract::is_recording() {
        pack(&archive, write);
    }
    unpack(&archive)
}

fn path(name: &str, version: &str) -> PathBuf {
    contract::folder().join("fixtures").join(format!("{name}-{version}.tar.gz"))
}

fn archives(name: &str) -> Vec<PathBuf> {
    let fixtures = contract::folder().join("fixtures");
    let mut archives = Vec::new();
    for entry in fs::read_dir(&fixtures).unwrap().map(Result::unwrap) {
        if entry.file_name().to_string_lossy().starts_with(&format!("{name}-")) {
            archives.push(entry.path());
        }
    }

    assert!(
        !archives.is_empty(),
        "{} has no {name} fixture: restore it from git",
        fixtures.display()
    );
    archives.sort();
    archives
}

fn unpack(archive: &Path) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    tar::Archive::new(GzDecoder::new(File::open(archive).unwrap())).unpack(&folder).unwrap();
    println!("unpacked {} into {}", archive.display(), folder.path().display());
    folder
}

fn record(archive: &Path, write: impl FnOnce(&Path)) {
    // Tests share fixtures. The first one writes, the others wait for it.
    static RECORDING: Mutex<()> = Mutex::new(());
    let _turn = RECORDING.lock().unwrap();
    if !archive.exists() {
        pack(archive, write);
    }
}

fn pack(archive: &Path, write: impl FnOnce(&Path)) {
    let folder = tempfile::tempdir().unwrap();
    write(folder.path());
    let mut builder = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
    // Leaves out owners and modification times.
    builder.mode(tar::HeaderMode::Deterministic);
    builder.append_dir_all("", &folder).unwrap();
    fs::write(archive, builder.into_inner().unwrap().finish().unwrap()).unwrap();
}
