//! Fetches the payments of the ledger with which a statement is compared.

use stampede_api::limits::PAGE_SIZE_MAX;
use stampede_base::exit::Failure;
use stampede_client::Global;
use stampede_proto::admin::ListPaymentsRequest;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_reconciliation::Intake;

use super::no_room;
use crate::ledger::list::{List, corrected_entries, each_payment};

/// Adds the payments to `intake`. Returns the log index at which they were read.
pub(super) async fn payments(global: &Global, intake: &mut Intake) -> Result<u64, Failure> {
    corrected_entries(global).await?.into_iter().for_each(|entry| intake.add_corrected(entry));

    let mut list = List::new(global, "listing the statement's payments", "payments");
    let mut page_token = String::new();
    while let Some(scope) = intake.scope(PAGE_SIZE_MAX as usize) {
        let request = ListPaymentsRequest {
            page_size: PAGE_SIZE_MAX,
            page_token,
            statement: Some(scope),
            ..ListPaymentsRequest::default()
        };
        let page = list.fetch_page(Client::list_payments, &request).await?;
        let Some(orders_read) = page.statement_orders_read else { break };
        intake.add_page(&page.payments, orders_read).map_err(no_room)?;
        list.progress.advance(page.payments.len() as u64);

        if page.next_page_token.is_empty() {
            if intake.has_unplaced_transfers() {
                break;
            }
            list.progress.finish();
            return Ok(page.mark.unwrap_or_default().read_index);
        }
        page_token = page.next_page_token;
    }
    list.progress.finish();

    // The scan reads a later snapshot, which must serve for every order.
    intake.discard_pages().map_err(no_room)?;
    all_payments(global, intake).await
}

async fn all_payments(global: &Global, intake: &mut Intake) -> Result<u64, Failure> {
    let mut added = Ok(());
    let add = |payment| {
        if added.is_ok() {
            added = intake.add(&payment);
        }
    };
    let log_index = each_payment(global, ListPaymentsRequest::default(), add).await?;
    added.map_err(no_room)?;
    Ok(log_index)
}
