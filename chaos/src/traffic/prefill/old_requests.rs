//! A sample of every kind of request that succeeded before the warm-up.

use std::mem::{Discriminant, discriminant};

use parking_lot::Mutex;
use stampede_chaos_client::Transport;
use stampede_chaos_history::{DocumentCall, Outcome, Purpose, Query, RefundStep, Request};

use crate::limits;

#[derive(PartialEq)]
enum Kind {
    Document(Discriminant<DocumentCall>),
    Query(Discriminant<Query>),
    Refund(Discriminant<RefundStep>),
    Other(Discriminant<Request>),
}

impl Kind {
    fn from_request(request: &Request) -> Self {
        match request {
            Request::Document(call) => Self::Document(discriminant(call)),
            Request::Query(query) => Self::Query(discriminant(query)),
            Request::Refund { step, .. } => Self::Refund(discriminant(step)),
            other => Self::Other(discriminant(other)),
        }
    }
}

/// Sampled requests. Each keeps its transport, because a notification and a call get different
/// responses.
pub(super) type Sample = Vec<(Request, Transport)>;

pub(crate) struct OldRequests {
    /// The sample of each kind, or `None` once the sampling has ended.
    kinds: Mutex<Option<Vec<(Kind, Sample)>>>,
}

impl Default for OldRequests {
    fn default() -> Self {
        Self { kinds: Mutex::new(Some(Vec::new())) }
    }
}

impl OldRequests {
    pub(crate) fn note(
        &self,
        purpose: Purpose,
        request: &Request,
        way: Transport,
        outcome: &Outcome,
    ) {
        // Mistakes are not sampled. Repeating a wrong entry after its correction would make a new
        // wrong entry.
        if purpose == Purpose::Mistake || !matches!(outcome, Outcome::Written(_) | Outcome::Read(_))
        {
            return;
        }
        let mut kinds = self.kinds.lock();
        let kind = Kind::from_request(request);
        let Some(kinds) = kinds.as_mut() else { return };
        let at = kinds.iter().position(|(sampled, _)| *sampled == kind).unwrap_or_else(|| {
            kinds.push((kind, Vec::new()));
            kinds.len() - 1
        });
        let sample = &mut kinds[at].1;
        if sample.len() < limits::OLD_REQUESTS_OF_A_KIND_MAX
            && sample.iter().all(|(sampled, _)| sampled != request)
        {
            sample.push((request.clone(), way));
        }
    }

    /// Ends the sampling, and returns the requests with their kinds interleaved, so that every kind
    /// is repeated during the faults.
    pub(super) fn take(&self) -> Sample {
        let kinds = self.kinds.lock().take().unwrap_or_default();
        let turn =
            |nth: usize| kinds.iter().filter_map(move |(_, sample)| sample.get(nth).cloned());
        (0..limits::OLD_REQUESTS_OF_A_KIND_MAX).flat_map(turn).collect()
    }
}
