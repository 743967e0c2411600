//! The command line against running nodes.

mod audit;
#[cfg(feature = "drill-controls")]
mod books;
mod clerk;
mod commands;
mod diagnostics;
mod documents;
mod finance;
mod indexes;
mod operators;
mod payout_files;
mod people;
mod reconcile;
mod refunds;
mod workbooks;
