//! Released methods that were renamed or superseded. Each forwards to its successor.

use std::io;

use anyhow::Context;

use crate::bit_flip::BitFlips;

impl BitFlips {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub fn turn_over(&self) -> anyhow::Result<()> {
        match self.open() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            opened => {
                self.turn_over_in(&opened.with_context(|| self.file().display().to_string())?)
            }
        }
    }
}
