//! Superseded methods, kept so that programs written against a release still compile.

use crate::disk_floor::DiskFloor;

impl DiskFloor {
    #[deprecated(since = "0.3.0", note = "use `watch`")]
    pub fn judge(&mut self, free_bytes: u64) -> bool {
        self.update(free_bytes)
    }
}
