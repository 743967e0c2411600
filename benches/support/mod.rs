//! Three real node processes on loopback, what all parts share, and the parts that fit one file.

pub mod cluster;
pub mod documents;
pub mod failed;
pub mod machine;
pub mod process;
pub mod restarts;
pub mod results;
pub mod scrape;
pub mod settings;
