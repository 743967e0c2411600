//! `ChangeEndpoint` and `RecordDeliveries`: compare-and-set updates of a portal's webhook endpoint.

use crate::commands::Step;
use crate::decision::{Decision, Outcome, Refusal};
use crate::ledger::{Change, LedgerView};
use crate::names::LedgerTime;
use crate::portal::{
    DeliveryProblem, DeliveryProgress, DeliveryReport, Endpoint, EndpointChange, EndpointState,
    EndpointTarget, FeedPosition, PortalName,
};

pub(super) fn change<V: LedgerView>(
    view: &V,
    step: Step,
    portal: PortalName,
    (version, request): (u32, [u8; 16]),
    change: &EndpointChange,
) -> Result<Decision, V::Error> {
    let known = view.get::<Endpoint>(&portal)?;
    if let Some(known) =
        known.as_ref().filter(|known| (known.version, known.request) == (version, request))
    {
        return Ok(Decision::replayed(known.changed, Outcome::PortalUpdated));
    }
    let (in_force, revision) =
        known.as_ref().map_or((0, 0), |known| (known.version, known.revision));
    if in_force.checked_add(1) != Some(version) {
        return Ok(Decision::refused(step.place, Refusal::EndpointStale));
    }
    let changed = step.place;
    let revision = revision + 1;
    let endpoint = match known.filter(Endpoint::exists) {
        Some(known) => {
            // After a restore, deliveries are on hold, and any change of the endpoint would resume
            // them. So disable the endpoint, which lets an admin make several changes before
            // enabling it.
            let state = if known.is_held(view.totals()?.restored_at_index) {
                EndpointState::Disabled
            } else {
                known.state
            };
            apply(step, Endpoint { version, request, changed, revision, state, ..known }, change)
        }
        None => {
            let EndpointChange::Set { target, secret } = change else {
                return Ok(Decision::refused(step.place, Refusal::EndpointUnknown));
            };
            Endpoint {
                portal,
                version,
                request,
                changed,
                revision,
                state: EndpointState::Active,
                target: target.clone(),
                secret: *secret,
                previous_secret: None,
                progress: DeliveryProgress {
                    cursor: FeedPosition::start_of(changed.log_index),
                    failures: Vec::new(),
                    overflow: Vec::new(),
                    problem: None,
                },
            }
        }
    };
    Ok(store(step, endpoint))
}

fn apply(step: Step, mut endpoint: Endpoint, change: &EndpointChange) -> Endpoint {
    let progress = &mut endpoint.progress;
    match change {
        EndpointChange::Set { target, .. } => {
            endpoint.target = target.clone();
            progress.problem = None;
        }
        EndpointChange::RotateSecret { secret, overlap_ms } => {
            let old = std::mem::replace(&mut endpoint.secret, *secret);
            endpoint.previous_secret = (*overlap_ms > 0)
                .then(|| (old, LedgerTime(step.now.0.saturating_add(*overlap_ms))));
        }
        EndpointChange::SetState(state) => {
            endpoint.state = *state;
            progress.problem = None;
            if *state == EndpointState::Removed {
                endpoint.target = EndpointTarget::default();
                endpoint.previous_secret = None;
                progress.failures = Vec::new();
                progress.overflow = Vec::new();
            }
        }
        EndpointChange::Replay(from) => {
            progress.cursor = progress.cursor.min(*from);
            // Forget the failures from `from` on, because those events will be sent again.
            progress.failures.retain(|failure| failure.position < *from);
            progress.overflow.retain(|range| range.first.position < *from);
        }
        EndpointChange::RetryFailures => {
            let ranges = progress.overflow.iter_mut().map(|range| &mut range.first);
            for failure in progress.failures.iter_mut().chain(ranges) {
                failure.retries = 0;
                failure.retry_at = Some(step.now);
            }
        }
        EndpointChange::DiscardFailures => {
            progress.failures.clear();
            progress.overflow.clear();
        }
    }
    endpoint
}

/// Records the leader's progress with deliveries. A repeat is refused as stale, so a leader that
/// does not know the outcome reads the endpoint again.
pub(super) fn record<V: LedgerView>(
    view: &V,
    step: Step,
    portal: PortalName,
    revision: u64,
    report: &DeliveryReport,
) -> Result<Decision, V::Error> {
    let is_current = |endpoint: &Endpoint| {
        endpoint.revision == revision && endpoint.state == EndpointState::Active
    };
    let Some(mut endpoint) = view.get::<Endpoint>(&portal)?.filter(is_current) else {
        return Ok(Decision::refused(step.place, Refusal::EndpointStale));
    };
    let failures = report.failures.clone().unwrap_or(endpoint.progress.failures);
    endpoint.progress = DeliveryProgress {
        cursor: report.cursor,
        failures,
        overflow: report.overflow.clone(),
        problem: report.problem,
    };
    endpoint.revision += 1;
    if report.problem == Some(DeliveryProblem::GONE) {
        endpoint.state = EndpointState::Gone;
    }
    Ok(store(step, endpoint))
}

fn store(step: Step, endpoint: Endpoint) -> Decision {
    Decision::done(step.place, Outcome::PortalUpdated, vec![Change::Endpoint(Box::new(endpoint))])
}
