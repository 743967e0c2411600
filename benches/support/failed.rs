//! Errors that end a benchmark without results.

use tonic::{Code, Status};

#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    #[error("the cluster lost its leader during the benchmark (a disk stall of one second can cause this): {what}: {cause}")]
    LeaderLost { what: &'static str, cause: String },
    #[error("{what} failed during the benchmark: {cause}")]
    Call { what: &'static str, cause: String },
    #[error("{count} payments were shed under overload, but only new orders may be shed")]
    PaymentsShed { count: u64 },
}

impl BenchError {
    pub fn call(what: &'static str, status: &Status) -> Self {
        Self::of(what, status.code(), format!("{:?} {}", status.code(), status.message()))
    }

    /// `cause` is a description for the reader.
    pub fn of(what: &'static str, code: Code, cause: String) -> Self {
        match code {
            Code::Unavailable => Self::LeaderLost { what, cause },
            _ => Self::Call { what, cause },
        }
    }
}
