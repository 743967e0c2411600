//! Run marker: a file that a node removes when it stops on request, so that the alerts can tell a
//! planned restart from a crash.
//!
//! Only a metric depends on the file. It is therefore not synced, and no error stops the node.

use std::fs::{self, File};
use std::path::Path;

const RUNNING: &str = "RUNNING";

/// Creates the marker. Returns false if the previous run left it behind, or the disk refuses it.
pub(super) fn create(data_dir: &Path) -> bool {
    File::create_new(data_dir.join(RUNNING)).is_ok()
}

pub(super) fn remove(data_dir: &Path) {
    let _ = fs::remove_file(data_dir.join(RUNNING));
}
