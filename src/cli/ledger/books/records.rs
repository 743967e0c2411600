//! `books --records`: the movements behind one line of the books.

use serde_json::{Value, json};
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Format, Global, terminal};
use stampede_domain::refund::policy::JAKARTA_OFFSET_MS;
use stampede_input::typed::days::Days;
use stampede_proto::admin::book_service_client::BookServiceClient;
use stampede_proto::admin::{ListMovementsRequest, Movement, MovementKind};

use super::{BooksArgs, columns};
use crate::output::Record;
use crate::output::pages::{self, ListPage, page_size};

pub(super) async fn list(
    global: &Global,
    days: Days,
    kind: MovementKind,
    args: BooksArgs,
) -> Result<(), Failure> {
    let mut request = ListMovementsRequest {
        first_day: days.first.to_string(),
        last_day: days.last.to_string(),
        kind: kind.into(),
        gateway: args.gateway.unwrap_or_default(),
        series_code: args.series.unwrap_or_default(),
        page_size: page_size(None),
        page_token: String::new(),
    };
    let call = Call::read("listing the movements");
    let servers = global.admins();
    let page = async |page_token| {
        request.page_token = page_token;
        let page = servers.send(&call, BookServiceClient::list_movements, &request).await?;
        let records =
            page.records.iter().map(|it| describe(global.output, it, &page.zone)).collect();
        Ok(ListPage { records, next_page_token: page.next_page_token })
    };
    let names = columns::names(&describe(global.output, &Movement::default(), ""));
    pages::print(global.output, &names, None, page).await?;
    Ok(())
}

fn describe(format: Format, movement: &Movement, zone: &str) -> Record {
    let position = movement.position.unwrap_or_default();
    let amounts = movement.amounts.unwrap_or_default();
    let payment = movement.payment.as_ref();
    let payment = payment.map(|name| format!("{}/{}", name.gateway, name.payment_id));
    let mut record = vec![
        ("day", json!(movement.day)),
        ("zone", json!(zone)),
        ("booked_at_ms", booked_at(format, movement.at_ms)),
        ("entry", json!(format!("{}.{}", position.log_index, position.offset))),
        ("line", json!(columns::kind_name(movement.kind()))),
        ("payment", json!(payment)),
        ("order_id", unless_empty(&movement.order_id)),
        ("series", unless_empty(&movement.series_code)),
        ("reference", unless_empty(&movement.reference)),
    ];
    record.extend(columns::money(&amounts));
    record.extend(columns::stamps(&amounts));
    record.push(("cash_account", unless_empty(&movement.cash_account)));
    record
}

/// Tables and CSV show the time in Jakarta, so that its date is the record's `day`.
fn booked_at(format: Format, at_ms: i64) -> Value {
    match format {
        Format::Json | Format::Yaml => json!(at_ms),
        Format::Table | Format::Csv => {
            let local = terminal::date(at_ms.unsigned_abs() + JAKARTA_OFFSET_MS);
            json!(local.map(|time| time.replace('Z', "+07:00")))
        }
    }
}

fn unless_empty(text: &str) -> Value {
    if text.is_empty() { Value::Null } else { text.into() }
}
