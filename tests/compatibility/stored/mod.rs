//! Files that a release stored: data directories, audit exports, backups, certificates and
//! contexts.

mod audit_export;
mod backups;
mod data_directories;
mod fixture;
mod level_two;
