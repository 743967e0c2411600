//! Released methods that were renamed or superseded. Each forwards to its successor.

use std::io;
use std::path::{Path, PathBuf};

use crate::Log;

impl Log {
    #[doc(hidden)]
    #[deprecated(
        since = "0.3.0",
        note = "use `Evidence::read`, which also reads the log of a live drill"
    )]
    pub fn read(exported: &Path, commands: PathBuf) -> io::Result<Self> {
        Self::read_since(None, exported, commands)
    }
}
