//! Released methods that were renamed or superseded. Each forwards to its successor.

use crate::ActiveFaults;

impl ActiveFaults {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn landed(&self) -> usize {
        self.effective_count()
    }
}
