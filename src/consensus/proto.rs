//! The messages and the service between nodes, generated from `proto/stampede/raft/`.
#![allow(clippy::all, clippy::pedantic, unreachable_pub, unused_qualifications)]

include!(concat!(env!("OUT_DIR"), "/stampede.raft.v1.rs"));
