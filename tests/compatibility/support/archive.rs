//! Fixtures: folders that a release wrote, kept as `fixtures/<name>-<version>.tar.gz`.

use std::fs::{self, File};
use std::path::Path;
use std::sync::Mutex;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tempfile::TempDir;

use super::contract;

/// Unpacks this fixture of every release, each into a temporary folder.
///
/// When recording a version that has no such fixture yet, first calls `write` to fill an empty
/// folder, and archives that.
pub(crate) fn unpack_all(name: &str, write: impl FnOnce(&Path)) -> Vec<TempDir> {
    let fixtures = contract::folder().join("fixtures");
    if let Some(version) = contract::recorded_release() {
        record(&fixtures.join(format!("{name}-{version}.tar.gz")), write);
    }
    let mut unpacked = Vec::new();
    for entry in fs::read_dir(&fixtures).unwrap().map(Result::unwrap) {
        if entry.file_name().to_string_lossy().starts_with(&format!("{name}-")) {
            let folder = tempfile::tempdir().unwrap();
            tar::Archive::new(GzDecoder::new(File::open(entry.path()).unwrap()))
                .unpack(&folder)
                .unwrap();
            println!("unpacked {} into {}", entry.path().display(), folder.path().display());
            unpacked.push(folder);
        }
    }
    assert!(
        !unpacked.is_empty(),
        "{} has no {name} fixture: restore it from git",
        fixtures.display()
    );
    unpacked
}

fn record(archive: &Path, write: impl FnOnce(&Path)) {
    // Tests share fixtures. The first one writes, the others wait for it.
    static RECORDING: Mutex<()> = Mutex::new(());
    let _turn = RECORDING.lock().unwrap();
    if archive.exists() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    write(folder.path());
    let mut builder = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::best()));
    // Leaves out owners and modification times.
    builder.mode(tar::HeaderMode::Deterministic);
    builder.append_dir_all("", &folder).unwrap();
    fs::write(archive, builder.into_inner().unwrap().finish().unwrap()).unwrap();
}
