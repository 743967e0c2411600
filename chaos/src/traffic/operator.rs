//! The operator's calls: opening and stopping series, setting policies, and rotating the serial
//! key.

use std::time::Duration;

use anyhow::{Context, bail};
use stampede_chaos_history::{HistoryClosed, Outcome, Purpose, Request, series_code};
use stampede_chaos_proto::admin::RefundPolicy;
use stampede_chaos_proto::v1::SeriesState;
use stampede_chaos_scenario::{Policy, Series, Span};

use crate::Workload;
use crate::retry::UNARY;

/// The operator's session id. Buyers' session ids start at 1.
pub(crate) const SESSION: u32 = 0;

/// # Errors
/// The request is refused, or its outcome stays unknown.
pub async fn open_series(
    workload: &Workload,
    series: &Series,
    payment_window: Span,
) -> anyhow::Result<()> {
    let request = Request::OpenSeries {
        series: series_code(&series.code).context("a series code must have three characters")?,
        first_number: series.first_number,
        capacity: series.capacity,
        face_value_idr: i64::from(series.face_value_idr),
        payment_window_ms: i64::try_from(payment_window.ms()).context("payment_window")?,
    };
    match send(workload, Purpose::Traffic, request).await? {
        Some(Outcome::Written(_)) => Ok(()),
        Some(Outcome::Refused { reason, .. }) => {
            bail!("series {} was refused: {reason}", series.code)
        }
        other => bail!("series {} could not be opened: {other:?}", series.code),
    }
}

/// Pauses, resumes and closes a series, each after a further fifth of `traffic_length`. It also
/// sends repeats, a delayed copy of the pause, and a resumption after the close, none of which may
/// change the state.
///
/// # Errors
/// The history can no longer be written.
pub async fn stop_series(
    workload: &Workload,
    series: &Series,
    traffic_length: Duration,
) -> Result<(), HistoryClosed> {
    use Purpose::{Conflict, Duplicate, Traffic};
    use SeriesState::{Closed, OnSale, Paused};

    let series = series_code(&series.code).expect("checked: three characters");
    let steps: [&[_]; 3] = [
        &[(Traffic, Paused, 1), (Duplicate, Paused, 1)],
        &[(Traffic, OnSale, 2), (Duplicate, Paused, 1)],
        &[(Traffic, Closed, 3), (Duplicate, Closed, 3), (Conflict, OnSale, 4)],
    ];
    for calls in steps {
        tokio::time::sleep(traffic_length / 5).await;
        for &(purpose, state, version) in calls {
            let set = Request::SetSeriesState { series, state, version };
            workload.insist(purpose, set, UNARY).await?;
        }
    }
    Ok(())
}

/// Sets the first policy, and repeats the request. It also sends a conflicting policy and a
/// premature version, which must both be refused.
///
/// # Errors
/// The history can no longer be written.
pub async fn set_policy(workload: &Workload, policy: &Policy) -> Result<(), HistoryClosed> {
    let void_window_ms = i64::try_from(policy.void_window.ms()).expect("checked: at most 366 days");
    let percent = policy.void_refund_percent;
    let set = |version, void_refund_percent| Request::SetPolicy {
        version,
        void_refund_percent,
        void_window_ms,
    };
    let other_percent = if percent == 100 { 99 } else { percent + 1 };
    send(workload, Purpose::Traffic, Request::GetPolicy).await?;
    send(workload, Purpose::Conflict, set(2, percent)).await?;
    send(workload, Purpose::Traffic, set(1, percent)).await?;
    send(workload, Purpose::Duplicate, set(1, percent)).await?;
    send(workload, Purpose::Conflict, set(1, other_percent)).await?;
    send(workload, Purpose::Traffic, Request::GetPolicy).await.map(drop)
}

/// Sets two versions of a refund policy that leaves all refunds to the clerk. It also sends
/// conflicting and premature versions, which must be refused.
pub async fn set_refund_policy(workload: &Workload) -> Result<(), HistoryClosed> {
    use Purpose::{Conflict, Duplicate, Traffic};
    for (purpose, version, daily_cap_idr) in [
        (Conflict, 3, 1),
        (Traffic, 1, 1),
        (Duplicate, 1, 1),
        (Conflict, 1, 2),
        (Conflict, 3, 1),
        (Traffic, 2, 2),
    ] {
        let set = Request::SetRefundPolicy(RefundPolicy {
            version,
            daily_cap_idr,
            ..RefundPolicy::default()
        });
        workload.insist(purpose, set, UNARY).await?;
    }
    Ok(())
}

/// Rotates the serial key, and repeats the request. It then tries to return to the `old` key, which
/// must be refused.
pub async fn rotate_serial_key(
    workload: &Workload,
    old: &str,
    new: &str,
) -> Result<(), HistoryClosed> {
    for (purpose, from, to) in [
        (Purpose::Traffic, old, new),
        (Purpose::Duplicate, old, new),
        (Purpose::Conflict, new, old),
    ] {
        let rotate = Request::RotateSerialKey { from: from.into(), to: to.into() };
        workload.insist(purpose, rotate, UNARY).await?;
    }
    Ok(())
}

pub(crate) async fn send(
    workload: &Workload,
    purpose: Purpose,
    request: Request,
) -> Result<Option<Outcome>, HistoryClosed> {
    workload.until_known(workload.call(SESSION, purpose, request)).await
}
