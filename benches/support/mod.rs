//! Three real node processes on loopback, and clients that load them.

pub mod backup;
pub mod cluster;
pub mod failed;
pub mod load;
pub mod overload;
pub mod restarts;
pub mod rush;
pub mod scrape;
pub mod tls;
#[path = "../../tests/cluster/unsent.rs"]
pub mod unsent;
