//! `portal events`: prints the event feed, as a portal reads it.

use clap::Args;
use serde_json::json;
use stampede_api::events::to_json;
use stampede_api::limits::{EVENT_WAIT_MAX, PAGE_SIZE_MAX};
use stampede_base::escape::escape;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note, terminal};
use stampede_input as input;
use stampede_input::typed::time::{Time, Zone};
use stampede_proto::v1::event_service_client::EventServiceClient as Client;
use stampede_proto::v1::{EventStart, ListEventsRequest};

use super::unix_ms;

#[derive(Debug, Args)]
pub(crate) struct EventsArgs {
    /// Continue after this cursor, which an earlier run printed
    #[arg(long, value_name = "CURSOR", group = "start")]
    cursor: Option<String>,
    /// Start at this time: 2024-09-02, 2024-09-02T14:00+07:00, or Unix milliseconds
    #[arg(long, value_name = "TIME", group = "start", value_parser = Time::parse_typed)]
    from: Option<Time>,
    /// Start with the next event, and not at the beginning
    #[arg(long, group = "start")]
    now: bool,
    /// Zone of a time that names none: Asia/Jakarta, WIB or +07:00
    #[arg(long, value_name = "ZONE", default_value = "UTC", allow_hyphen_values = true, value_parser = Zone::parse)]
    zone: Zone,
    /// Keep waiting for new events
    #[arg(long, short)]
    follow: bool,
}

/// Prints one JSON object per line regardless of `--output`, because a table cannot be endless.
pub(super) async fn run(global: &Global, args: &EventsArgs) -> Result<(), Failure> {
    let mut request = ListEventsRequest {
        cursor: args.cursor.as_deref().map(input::unquote).unwrap_or_default().to_owned(),
        start: if args.now { EventStart::Now } else { EventStart::Unspecified }.into(),
        start_time_ms: args.from.map_or(Ok(0), |time| unix_ms(time, args.zone))?,
        page_size: PAGE_SIZE_MAX,
        // The longest wait is safe to request, because the node ends it before the attempt's
        // deadline.
        wait_ms: if args.follow {
            EVENT_WAIT_MAX.as_millis().try_into().unwrap_or(u32::MAX)
        } else {
            0
        },
    };
    loop {
        let page = global
            .servers()
            .send(&Call::read("reading the events"), Client::list_events, &request)
            .await?;
        for (nth, event) in (1..).zip(&page.events) {
            let mut line = to_json(event);
            // The node gives one cursor for a whole page. Only the last line gets the next cursor,
            // so resuming from an earlier line repeats the page and misses nothing.
            let is_last = nth == page.events.len();
            let cursor = if is_last { &page.next_cursor } else { &request.cursor };
            line["cursor"] = json!(Some(cursor).filter(|cursor| !cursor.is_empty()));
            if terminal::write_line(&escape(&line.to_string())).is_err() {
                // The reader has closed the pipe (`| head`), which is not an error.
                return Ok(());
            }
        }
        request.cursor = page.next_cursor;
        if !page.has_more && !args.follow {
            note!("continue with --cursor {}", request.cursor);
            return Ok(());
        }
    }
}
