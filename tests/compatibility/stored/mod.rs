//! Files that a release stored: data directories, audit exports, backups, certificates, contexts
//! and cluster folders.

mod audit_export;
mod backups;
mod cluster_folders;
mod data_directories;
mod fixture;
mod level_two;
