//! The command line against running nodes.

mod audit;
mod clerk;
mod commands;
mod diagnostics;
mod finance;
mod indexes;
mod operators;
mod people;
mod reconcile;
mod workbooks;
