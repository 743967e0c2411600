//! The stored forms of entries and records, generated from `proto/stampede/storage/`.
#![allow(clippy::all, clippy::pedantic, unreachable_pub, unused_qualifications)]

include!(concat!(env!("OUT_DIR"), "/stampede.storage.v1.rs"));
