//! Copies of the folders that nodes write.

use std::path::Path;
use std::process::Command;

/// Copies a file or a whole folder as `cp -a` does, with its permissions and times.
#[track_caller]
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) {
    let paths = [from.as_ref(), to.as_ref()];
    let status = Command::new("cp").arg("-a").args(paths).status().unwrap();
    assert!(status.success(), "failed to copy {paths:?}");
}
