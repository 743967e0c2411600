//! The loads of the comparison, and their names.

use std::fmt;
use std::num::NonZeroUsize;
use std::str::FromStr;
use std::time::Duration;

use clap::ValueEnum;
use serde::{Serialize, Serializer};
use stampede::limits::BATCH_COMMANDS_MAX;

pub const UNARY: &str = "unary-1 unary-16 unary-64 unary-256";
pub const BATCHES: &str = "batch-2x1000 batch-4x1000 stream-4x1000 random-4x1000";
pub const READS: &str = "read-64";
pub const FAILOVER: &str = "failover";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    Unary,
    Batch,
    Stream,
    Random,
    Read,
    Failover,
}

impl Kind {
    pub const fn is_batched(self) -> bool {
        matches!(self, Self::Batch | Self::Stream | Self::Random)
    }

    /// Batches run for longer, so that a window includes several flushes.
    pub const fn default_length(self) -> Duration {
        Duration::from_secs(if self.is_batched() { 5 } else { 3 })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Load {
    pub kind: Kind,
    pub callers: usize,
    /// Orders in a call.
    pub size: usize,
}

impl Load {
    fn parse(name: &str) -> Option<Self> {
        let number = |text: &str| text.parse().ok().map(NonZeroUsize::get);
        let (kind, shape) = name.split_once('-').unwrap_or((name, "1"));
        let (callers, size) = shape.split_once('x').unwrap_or((shape, "1"));
        let load = Self { kind: Kind::from_str(kind, false).ok()?, callers: number(callers)?, size: number(size)? };
        (load.size <= BATCH_COMMANDS_MAX && load.to_string() == name).then_some(load)
    }
}

impl FromStr for Load {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::parse(name).ok_or_else(|| {
            format!(
                "expected unary-N, read-N, batch-NxM, stream-NxM, random-NxM or failover, with M up to {BATCH_COMMANDS_MAX}"
            )
        })
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = format!("{:?}", self.kind).to_lowercase();
        f.pad(&match self.kind {
            Kind::Failover => kind,
            Kind::Unary | Kind::Read => format!("{kind}-{}", self.callers),
            Kind::Batch | Kind::Stream | Kind::Random => format!("{kind}-{}x{}", self.callers, self.size),
        })
    }
}

impl Serialize for Load {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
