//! Every released path, and where its item lives today.

pub mod checks;
pub mod client;
pub mod cluster;
#[doc(hidden)]
pub mod collect;
pub mod commands;
#[doc(hidden)]
pub mod crowd;
#[doc(hidden)]
pub mod damage;
#[doc(hidden)]
pub mod evidence;
pub mod faults;
#[doc(hidden)]
pub mod figures;
pub mod history;
pub mod host;
#[doc(hidden)]
pub mod judge;
pub mod limits;
pub mod model;
#[doc(hidden)]
pub mod network;
#[doc(hidden)]
pub mod progress;
pub mod proto;
#[doc(hidden)]
pub mod provider;
pub mod report;
#[doc(hidden)]
pub mod resources;
pub mod run;
pub mod scenario;
#[doc(hidden)]
pub mod shrink;
#[doc(hidden)]
pub mod suite;
pub mod traffic;
#[doc(hidden)]
pub mod undo;
pub mod util;
#[doc(hidden)]
pub mod verdict;
#[doc(hidden)]
pub mod view;
