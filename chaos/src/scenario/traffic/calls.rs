//! The `[calls]` table: the calls that the traffic's buyers do not send.

use serde::{Deserialize, Serialize};

use crate::Rate;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Calls {
    /// Further buyers, who stamp from their accounts and use every read. They arrive steadily.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account_buyers: Option<Rate>,
    /// The bulk load puts each of its stamps on a document.
    #[serde(default)]
    pub stamp_bulk: bool,
    /// Nodes get a second serial key when they restart, and the operator rotates to it after the
    /// heal.
    #[serde(default)]
    pub rotate_serial_key: bool,
}
