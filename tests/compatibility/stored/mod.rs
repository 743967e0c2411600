//! Files that a release stored: data directories, audit exports, backups, certificates, contexts,
//! cluster folders and the balancer's settings.

mod audit_export;
mod backups;
mod balancer;
mod cluster_folders;
mod data_directories;
mod fixture;
mod gate;
mod level_two;
