//! The loads of the comparison, and their names.

use std::fmt;
use std::num::NonZeroUsize;
use std::str::FromStr;
use std::time::Duration;

use clap::ValueEnum;
use serde::{Serialize, Serializer};
use stampede_domain::limits::BATCH_COMMANDS_MAX;

use crate::load::realistic::Api;

/// The loads that add fewest orders come first, so that a shared ledger has about the same size in
/// every system.
pub const REALISTIC: &str = "stale-16 stale-64 lookup-64 sale-1 stamp-16 stamp-64 stamp-256 \
                             sale-16 sale-64 sale-256 rest-256 sale-4x100 sale-4x250 \
                             sale-2x1000 sale-4x1000 rest-4x1000";
pub const UNARY: &str = "unary-1 unary-16 unary-64 unary-256";
pub const BATCHES: &str = "batch-2x1000 batch-4x1000 stream-4x1000 random-4x1000";
pub const READS: &str = "read-64";
pub const FAILOVER: &str = "failover failover-loaded failover-silent";
/// The load that fills a ledger.
pub const FILL: Load = Load { kind: Kind::Sale, callers: 4, size: 1_000 };

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    Unary,
    Batch,
    Stream,
    Random,
    Read,
    Failover,
    FailoverLoaded,
    FailoverSilent,
    Sale,
    Rest,
    Stamp,
    Lookup,
    Stale,
}

impl Kind {
    pub fn api(self) -> Api {
        if self == Self::Rest { Api::Rest } else { Api::Grpc }
    }

    pub const fn is_batched(self) -> bool {
        matches!(self, Self::Batch | Self::Stream | Self::Random)
    }

    pub const fn is_realistic(self) -> bool {
        matches!(self, Self::Sale | Self::Rest | Self::Stamp | Self::Lookup | Self::Stale)
    }

    pub const fn is_read(self) -> bool {
        matches!(self, Self::Read | Self::Lookup | Self::Stale)
    }

    pub const fn is_failover(self) -> bool {
        matches!(self, Self::Failover | Self::FailoverLoaded | Self::FailoverSilent)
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
    /// Single calls are too slow to fill a write buffer in their window. Batches fill several, and
    /// would leave each system with a ledger of another size.
    pub const fn shares_filled_ledger(self) -> bool {
        self.kind.is_realistic() && self.size == 1
    }

    /// Batches run for longer, so that a window includes several flushes, and realistic ones also
    /// compactions.
    pub const fn default_length(self) -> Duration {
        Duration::from_secs(match (self.kind.is_realistic(), self.size > 1) {
            (true, true) => 15,
            (true, false) => 5,
            (false, _) if self.kind.is_batched() => 5,
            (false, _) => 3,
        })
    }

    fn parse(name: &str) -> Option<Self> {
        let number = |text: &str| text.parse().ok().map(NonZeroUsize::get);
        let (kind, shape) =
            name.split_once('-').filter(|(kind, _)| *kind != "failover").unwrap_or((name, "1"));
        let (callers, size) = shape.split_once('x').unwrap_or((shape, "1"));
        let load = Self {
            kind: Kind::from_str(kind, false).ok()?,
            callers: number(callers)?,
            size: number(size)?,
        };
        (load.size <= BATCH_COMMANDS_MAX && load.to_string() == name).then_some(load)
    }
}

impl FromStr for Load {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::parse(name).ok_or_else(|| {
            format!(
                "expected sale-N, sale-NxM, rest-N, rest-NxM, stamp-N, lookup-N, stale-N, \
                 unary-N, read-N, batch-NxM, stream-NxM, random-NxM, failover, failover-loaded or \
                 failover-silent, with M up to {BATCH_COMMANDS_MAX}"
            )
        })
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = format!("{:?}", self.kind).to_lowercase();
        f.pad(&match self.kind {
            Kind::Failover => kind,
            Kind::FailoverLoaded => "failover-loaded".to_owned(),
            Kind::FailoverSilent => "failover-silent".to_owned(),
            Kind::Batch | Kind::Stream | Kind::Random => {
                format!("{kind}-{}x{}", self.callers, self.size)
            }
            Kind::Sale | Kind::Rest if self.size > 1 => {
                format!("{kind}-{}x{}", self.callers, self.size)
            }
            _ => format!("{kind}-{}", self.callers),
        })
    }
}

impl Serialize for Load {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
