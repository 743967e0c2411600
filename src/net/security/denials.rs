//! Counts of denied calls and connections, and their log lines.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use stampede_base::metrics::Counter;
use stampede_base::metrics::publish::Page;
use strum::{EnumCount, EnumIter, IntoEnumIterator, IntoStaticStr};

use crate::errors::repeats::Repeats;
use crate::errors::{Failure, Reason};
use crate::limits::DENIALS_LEFT_OUT_DELAY;

#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumCount, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Denial {
    Handshake,
    TlsRequired,
    CredentialsInvalid,
    NotPermitted,
}

impl Denial {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Default)]
pub struct Denials {
    counts: [Counter; Denial::COUNT],
    /// Calls that were served although they would be denied if TLS and roles were required.
    pub unprotected_calls: Counter,
    /// Exports that were served although the audit trail could not record them.
    pub(crate) unrecorded_exports: Counter,
    /// The budget of log lines for callers with unknown credentials. Valid credentials have a
    /// separate budget, and so do revoked or expired credentials, so that one kind cannot crowd out
    /// another.
    unknown: Allowance,
    known: Allowance,
    ended: Allowance,
}

/// Bounds the log lines, however many callers are denied.
#[derive(Debug, Default)]
struct Allowance {
    logged: Mutex<Repeats>,
    left_out: Arc<AtomicU64>,
}

impl Allowance {
    fn log(&self, callers: &'static str, denial: Denial, from: Option<IpAddr>, message: &str) {
        let from = from.map_or_else(|| "local".to_owned(), |address| address.to_string());
        let line = format!("{from} {message}");
        let mut logged = self.logged.lock();
        if logged.is_new(&line) {
            drop(logged);
            tracing::warn!(event = "access_denied", reason = denial.name(), from, "{message}");
        } else if !logged.has(&line) && self.left_out.fetch_add(1, Ordering::Relaxed) == 0 {
            let left_out = self.left_out.clone();
            tokio::spawn(async move {
                tokio::time::sleep(DENIALS_LEFT_OUT_DELAY).await;
                let count = left_out.swap(0, Ordering::Relaxed);
                tracing::warn!(
                    event = "denials_not_logged",
                    callers,
                    count,
                    "too many different denials to log each"
                );
            });
        }
    }
}

impl Denials {
    #[must_use]
    pub fn count(&self, denial: Denial) -> u64 {
        self.counts[denial as usize].get()
    }

    /// Counts and logs a denial. `message` must contain no text from the client, except for a
    /// verified identity.
    pub(super) fn record(&self, denial: Denial, from: Option<IpAddr>, message: &str) {
        self.counts[denial as usize].add(1);
        match denial {
            Denial::NotPermitted => self.known.log("known", denial, from, message),
            _ => self.unknown.log("unknown", denial, from, message),
        }
    }

    /// Records a call with genuine credentials that are revoked or expired, and returns its error.
    pub(super) fn deny_ended(&self, from: Option<IpAddr>, message: String) -> Failure {
        self.counts[Denial::CredentialsInvalid as usize].add(1);
        self.ended.log("revoked", Denial::CredentialsInvalid, from, &message);
        Failure::new(Reason::CredentialsInvalid, message)
    }

    /// Records a denied call, and returns its error.
    pub(super) fn deny(&self, denial: Denial, from: Option<IpAddr>, message: String) -> Failure {
        self.record(denial, from, &message);
        let reason = match denial {
            Denial::Handshake | Denial::TlsRequired => Reason::TlsRequired,
            Denial::CredentialsInvalid => Reason::CredentialsInvalid,
            Denial::NotPermitted => Reason::NotPermitted,
        };
        Failure::new(reason, message)
    }
}

pub fn publish_denials(page: &mut Page, denials: &Denials) {
    page.counters(
        "stampede_access_denied_total",
        "Calls that were denied, and TLS handshakes that failed",
        Denial::iter().map(|denial| ([("reason", denial.name())], denials.count(denial))),
    );
    page.counter(
        "stampede_unprotected_calls_total",
        "gRPC calls that were served in plaintext or without credentials",
        denials.unprotected_calls.get(),
    );
    page.counter(
        "stampede_exports_not_recorded_total",
        "Exports and backups that were served although no leader recorded them in the audit trail",
        denials.unrecorded_exports.get(),
    );
}
