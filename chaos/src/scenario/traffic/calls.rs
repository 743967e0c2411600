//! The `[calls]` table: the calls that the traffic's buyers do not send.

use serde::{Deserialize, Serialize};

use crate::Rate;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Calls {
    /// The arrival rate of additional buyers, who stamp documents from their accounts and use every
    /// kind of read. One of their accounts holds over 16 unused orders. The operator also sets a
    /// refund policy for them to read.
    pub account_buyers: Option<Rate>,
    /// The bulk load puts each of its stamps on a document, with `StampDocument`. It is then
    /// limited to four stamps per order, and to 20 million stamps in all.
    pub stamp_bulk: bool,
    /// The operator rotates the serial key after the heal. A node gets the new key when it
    /// restarts, so the rotation happens only if every node has restarted.
    pub rotate_serial_key: bool,
    /// The operator pauses, resumes and then closes the last of `traffic.series` while buyers order
    /// from it. It needs two series.
    pub stop_series: bool,
}
