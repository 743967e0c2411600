//! Errors that end a benchmark without results.

use tonic::{Code, Status};

#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    #[error(
        "the cluster lost its leader during the benchmark (a disk stall of one second can cause \
         this): {what}: {cause}"
    )]
    LeaderLost { what: &'static str, cause: String },
    #[error("{what} failed during the benchmark: {cause}")]
    Call { what: &'static str, cause: String },
    #[error("{count} payments were shed under overload, but only new orders may be shed")]
    PaymentsShed { count: u64 },
    #[error("{acknowledged} orders were acknowledged as issued, but the servers hold {stored}")]
    Issued { acknowledged: u64, stored: u64 },
    #[error("{name}: {cause}; set it as docs/contributing/benchmarks.md describes")]
    Setting { name: &'static str, cause: String },
    #[error("{program} failed: {cause}")]
    Program { program: String, cause: String },
    #[error(
        "a file or process of the benchmark failed: {0}; check TMPDIR and BENCH_OUTPUT for space \
         and permissions"
    )]
    Io(#[from] std::io::Error),
    #[error("the benchmark was interrupted")]
    Interrupted,
}

impl BenchError {
    pub fn call(what: &'static str, status: &Status) -> Self {
        let cause = format!("{:?} {}", status.code(), status.message());
        match status.code() {
            Code::Unavailable => Self::LeaderLost { what, cause },
            _ => Self::Call { what, cause },
        }
    }

    pub fn failed(what: &'static str, cause: impl std::fmt::Display) -> Self {
        Self::Call { what, cause: cause.to_string() }
    }

    pub fn check_issued(acknowledged: u64, stored: u64) -> Result<(), Self> {
        if acknowledged == stored { Ok(()) } else { Err(Self::Issued { acknowledged, stored }) }
    }
}
