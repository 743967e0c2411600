//! Conversion of the responses that become a [`Report`].

use stampede_chaos_proto::{admin, v1};

use super::{digest, optional, payment_name, place, refund};
use crate::{EventSeen, Report, SeriesSeen, StampSeen, StockSeen, order_id, series_code};

pub fn balance(wire: &v1::GetBalanceResponse) -> Option<Report> {
    let series = wire.series.iter().map(|it| Some((series_code(&it.series_code)?, it.unused)));
    Some(Report::Balance { unused: wire.unused, series: series.collect::<Option<_>>()? })
}

pub fn stock(wire: &v1::GetStockResponse) -> Option<Report> {
    let one = |it: &v1::SeriesStock| {
        let v1::SeriesStock { free, face_value_idr, payment_window_ms, .. } = *it;
        let series = series_code(&it.series_code)?;
        Some(StockSeen { series, free, face_value_idr, payment_window_ms })
    };
    Some(Report::Stock { series: wire.series.iter().map(one).collect::<Option<_>>()? })
}

pub fn series_list(wire: &admin::ListSeriesResponse) -> Option<Report> {
    Some(Report::Series { series: wire.series.iter().map(series).collect::<Option<_>>()? })
}

pub(super) fn series(wire: &admin::Series) -> Option<SeriesSeen> {
    let admin::Series { capacity, issued, voided, reserved, .. } = *wire;
    Some(SeriesSeen { series: series_code(&wire.series_code)?, capacity, issued, voided, reserved })
}

pub fn stamps(wire: &v1::ListAccountStampsResponse) -> Option<Report> {
    let one = |used: &v1::UsedStamp| {
        Some(StampSeen {
            order: order_id(&used.order_id)?,
            series: series_code(&used.series_code)?,
            number: used.number,
            code: used.code.as_str().into(),
            document: digest(&used.document_sha256)?,
            reference: used.document_ref.as_str().into(),
            stamped_at_ms: used.stamped_at_ms,
            files: used.sealed_sha256.iter().map(|file| digest(file)).collect::<Option<_>>()?,
        })
    };
    let stamps = wire.stamps.iter().map(one).collect::<Option<_>>()?;
    Some(Report::Stamps { stamps, next_page_token: wire.next_page_token.as_str().into() })
}

pub fn refund_list(wire: &admin::ListRefundsResponse) -> Option<Report> {
    let refunds = wire.refunds.iter().map(refund).collect::<Option<_>>()?;
    Some(Report::Refunds { refunds, next_page_token: wire.next_page_token.as_str().into() })
}

pub fn events(wire: &v1::ListEventsResponse) -> Option<Report> {
    Some(Report::Events {
        events: wire.events.iter().map(event).collect::<Option<_>>()?,
        has_more: wire.has_more,
    })
}

pub fn event(wire: &v1::Event) -> Option<EventSeen> {
    let stamping = optional(wire.document.as_ref(), |it| {
        Some((digest(&it.document_sha256)?, it.document_ref.as_str().into(), it.number))
    })?;
    Some(EventSeen {
        kind: wire.r#type.as_str().into(),
        time_ms: wire.time_ms,
        place: place(wire.position?),
        account: wire.account_id.as_str().into(),
        order: wire.order_id.as_str().into(),
        payment: wire.payment.as_ref().map(payment_name),
        amount_idr: wire.amount_idr,
        stamping,
    })
}
