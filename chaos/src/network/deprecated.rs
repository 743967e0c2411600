//! Released methods that were renamed or superseded. Each forwards to its successor.

use std::collections::BTreeMap;

use crate::{Direction, LinkState, Network};

impl Network {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    #[must_use]
    pub fn passages(&self) -> BTreeMap<Direction, LinkState> {
        self.link_states()
    }
}
