//! Bounded reading of text files, such as scenarios, cluster files, keys and certificates.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use crate::limits::TEXT_FILE_BYTES_MAX;

/// Reads a text file, a pipe or a device, and fails beyond the limit. An error names the file.
pub fn read(path: &Path) -> io::Result<String> {
    let failed =
        |cause: io::Error| io::Error::other(format!("reading {}: {cause}", path.display()));
    let mut limited = File::open(path).map_err(failed)?.take(TEXT_FILE_BYTES_MAX + 1);
    let text = io::read_to_string(&mut limited);
    if limited.limit() == 0 {
        let cause = format!("it has more than {TEXT_FILE_BYTES_MAX} bytes: check the path");
        return Err(failed(io::Error::other(cause)));
    }
    text.map_err(failed)
}
