//! `stampede.admin.v1.BookService`: the books of a period, and the movements behind them.

use stampede_api::wire::{self, validate};
use stampede_base::clock;
use stampede_domain::books::{Amounts, Book, Movement, MovementKind};
use stampede_domain::{Action, Command, FeatureLevel, Gateway, LedgerTime, SeriesCode};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_proto::admin;
use stampede_proto::admin::book_service_server::BookService;
use stampede_proto::v1::ReadMark;
use stampede_storage::ledger::MovementQuery;
use stampede_storage::{RocksView, StorageError};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::Reports;
use super::days::{self, Day};
use super::filter::optional;

#[tonic::async_trait]
impl BookService for Reports {
    async fn get_books(
        &self,
        request: Request<admin::GetBooksRequest>,
    ) -> Result<Response<admin::GetBooksResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.books(&request, call.deadline.into()).await?))
    }

    async fn list_movements(
        &self,
        request: Request<admin::ListMovementsRequest>,
    ) -> Result<Response<admin::ListMovementsResponse>, Status> {
        let (call, request) = Call::begin(request);
        Ok(Response::new(self.movements(&request, call.deadline.into()).await?))
    }
}

impl Reports {
    async fn books(
        &self,
        request: &admin::GetBooksRequest,
        deadline: Instant,
    ) -> Result<admin::GetBooksResponse, Failure> {
        let period = days::period(&request.first_day, &request.last_day)?;
        let end = period.end().end();
        let (mark, view) = self.view_for_closing(end, deadline).await?;
        let rebuilds = self.pacer.handler.node().ledger().rebuild_requests();
        let read = move || {
            let matches_totals = view.books_match_totals()?;
            if !matches_totals {
                rebuilds.request_rebuild_of_books();
            }
            let books = view.books(days::numbers(&period))?;
            let gateways = books.gateways.iter().map(|(name, it)| book(name.as_str(), it));
            let series = books.series.iter().map(|(code, it)| book(code.as_str(), it));
            Ok(admin::GetBooksResponse {
                mark: Some(mark),
                first_day: period.start().to_string(),
                last_day: period.end().to_string(),
                zone: days::ZONE.to_owned(),
                ended: has_reached(mark, end),
                matches_totals,
                gateways: gateways.collect(),
                all_gateways: Some(book("", &books.all_gateways)),
                series: series.collect(),
                all_series: Some(book("", &books.all_series)),
            })
        };
        self.pacer.read(deadline, read).await
    }

    /// Returns a view of the ledger for the books of a period that ends at `end`.
    ///
    /// Ledger time advances only with writes, so an idle ledger may still be inside a period that
    /// is over. A leader with a slow clock could then add movements to that period. So if this
    /// node's clock has passed `end` but ledger time has not, this function first makes a write.
    async fn view_for_closing(
        &self,
        end: LedgerTime,
        deadline: Instant,
    ) -> Result<(ReadMark, RocksView), Failure> {
        let (mark, view) = self.pacer.view(deadline).await?;
        if has_reached(mark, end) || clock::unix_ms() < end.0 {
            return Ok((mark, view));
        }
        // Any write advances ledger time. An expiry is the last resort, because it could come
        // before the leader has held the orders of an outage.
        let tick = if self.pacer.handler.node().level() >= FeatureLevel::SIX {
            Command::new(Action::HoldOrders { order: None, for_ms: 0 })
        } else {
            Command::new(Action::ExpireOrders { limit: 1 })
        };
        let within = deadline.saturating_duration_since(Instant::now()) / 2;
        if self.pacer.handler.submit(vec![tick], within).await.is_err() {
            // If the cluster accepts no writes, still show the books, with `ended` false.
            return Ok((mark, view));
        }
        self.pacer.view(deadline).await
    }

    async fn movements(
        &self,
        request: &admin::ListMovementsRequest,
        deadline: Instant,
    ) -> Result<admin::ListMovementsResponse, Failure> {
        let period = days::period(&request.first_day, &request.last_day)?;
        let Some(kind) = MovementKind::from_number(request.kind) else {
            return Err(Failure::invalid("kind", "must be a kind of movement, such as sale"));
        };
        let gateway = request.gateway.to_ascii_lowercase();
        let series = request.series_code.to_ascii_uppercase();
        let query = MovementQuery {
            days: days::numbers(&period),
            kind,
            gateway: optional("gateway", &gateway, Gateway::new)?,
            series: optional("series_code", &series, SeriesCode::new)?,
            from: validate::page_after(&request.page_token)?,
            page_size: validate::page_size(request.page_size)?,
        };
        let (mark, view) = self.pacer.view(deadline).await?;
        let read = move || {
            let page = view.movements_page(&query)?;
            let records = page.movements.iter().map(|it| movement(&view, it));
            Ok(admin::ListMovementsResponse {
                mark: Some(mark),
                records: records.collect::<Result<_, _>>()?,
                next_page_token: page.next.map(|place| place.to_string()).unwrap_or_default(),
                zone: days::ZONE.to_owned(),
            })
        };
        self.pacer.read(deadline, read).await
    }
}

/// Whether ledger time has reached `end`. Equality is enough, because an entry at exactly `end`
/// belongs to the next day.
fn has_reached(mark: ReadMark, end: LedgerTime) -> bool {
    mark.ledger_time_ms >= wire::ms(end.0)
}

fn book(name: &str, book: &Book) -> admin::Book {
    let lines = book.lines.iter().map(|(kind, sum)| admin::BookLine {
        kind: *kind as i32,
        movements: sum.movements,
        amounts: Some(amounts(&sum.amounts)),
    });
    admin::Book {
        name: name.to_owned(),
        opening: Some(amounts(&book.opening)),
        lines: lines.collect(),
        closing: Some(amounts(&book.closing)),
    }
}

fn movement(view: &RocksView, movement: &Movement) -> Result<admin::Movement, StorageError> {
    let cash = view.cash_flow(movement)?;
    let reference = cash.as_ref().map_or(&movement.reference, |cash| &cash.reference);

    Ok(admin::Movement {
        kind: movement.kind as i32,
        position: Some(wire::position(movement.place)),
        at_ms: wire::ms(movement.at.0),
        day: Day::containing(movement.at).to_string(),
        payment: movement.payment.as_ref().map(wire::payment_name),
        series_code: movement.series.map(|code| code.to_string()).unwrap_or_default(),
        order_id: movement.order.map(|id| id.to_string()).unwrap_or_default(),
        reference: reference.as_ref().map(ToString::to_string).unwrap_or_default(),
        amounts: Some(amounts(&movement.amounts)),
        cash_account: cash.map(|cash| cash.account.name().to_owned()).unwrap_or_default(),
    })
}

fn amounts(amounts: &Amounts) -> admin::BookAmounts {
    admin::BookAmounts {
        received_idr: amounts.received,
        refunded_idr: amounts.refunded,
        reversed_idr: amounts.reversed,
        issued_value_idr: amounts.issued_value,
        fees_idr: amounts.fees,
        held_idr: amounts.held,
        refund_due_idr: amounts.refund_due,
        lost_idr: amounts.lost,
        stock: amounts.stock,
        issued: amounts.issued,
        voided: amounts.voided,
        used: amounts.used,
        balance_idr: amounts.balance(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_the_number_of_its_name_on_the_wire() {
        for number in 1..100 {
            let own = MovementKind::from_number(number);
            let on_wire = admin::MovementKind::try_from(number).ok();
            assert_eq!(format!("{own:?}"), format!("{on_wire:?}"));
        }
    }
}
