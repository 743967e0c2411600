//! Released methods that were renamed or superseded. Each forwards to its successor.

use stampede_chaos_history::{HistoryClosed, Outcome};

use crate::Workload;
use crate::retry::RetryableCall;

impl Workload {
    #[doc(hidden)]
    #[deprecated(since = "0.3.0", note = "internal to the drill tool")]
    pub async fn until_told(&self, call: RetryableCall) -> Result<Option<Outcome>, HistoryClosed> {
        self.until_answered(call).await
    }
}
