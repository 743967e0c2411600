//! `series pause|resume|close`: stop and restart the sales of a series.

use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{Series, SetSeriesStateRequest};
use stampede_proto::v1::SeriesState;

use super::{Stock, fetch_one, state_name};
use crate::ledger::{confirm, describe_commit_info};
use crate::output;

pub(super) async fn pause(global: &Global, code: &str) -> Result<(), Failure> {
    let series = fetch_one(global, code).await?;
    set(global, &series, SeriesState::Paused, format!("stampede series pause {code}")).await?;
    note!("series {code} refuses new orders until `stampede series resume {code}`");
    Ok(())
}

pub(super) async fn resume(global: &Global, code: &str) -> Result<(), Failure> {
    let series = fetch_one(global, code).await?;
    set(global, &series, SeriesState::OnSale, format!("stampede series resume {code}")).await
}

pub(super) async fn close(global: &Global, code: &str, is_confirmed: bool) -> Result<(), Failure> {
    let series = fetch_one(global, code).await?;
    if !is_confirmed && series.state() != SeriesState::Closed {
        let question = format!(
            "Series {code} would be closed for good. Stamps that would never be sold: {}, at {} \
             each.",
            Stock::from_series(&series).free,
            output::rupiah(series.face_value_idr)
        );
        confirm(&question, "--yes")?;
    }

    let again = format!("stampede series close {code} --yes");
    set(global, &series, SeriesState::Closed, again).await?;
    note!("series {code} refuses new orders for good: move the portals to another series");
    Ok(())
}

/// Sends the change even if the series is in that state already. The new version then stops an
/// earlier change whose outcome is unknown from taking effect later.
async fn set(
    global: &Global,
    series: &Series,
    state: SeriesState,
    again: String,
) -> Result<(), Failure> {
    let call = Call::write("setting the state of the series", "stampede series list", again);
    let message = SetSeriesStateRequest {
        series_code: series.series_code.clone(),
        state: state.into(),
        version: series.state_version.saturating_add(1),
    };
    let response = global.admins().send(&call, Client::set_series_state, &message).await?;

    let mut record =
        vec![("series", json!(series.series_code)), ("state", json!(state_name(state)))];
    record.extend(describe_commit_info(response.receipt));
    output::print_record(global.output, record);
    Ok(())
}
