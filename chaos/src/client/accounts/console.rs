//! The reads behind the web console.

use stampede_chaos_history::wire::console as reports;
use stampede_chaos_history::{Outcome, Query, order_text};
use stampede_chaos_proto::admin::console_service_client::ConsoleServiceClient;
use stampede_chaos_proto::admin::report_service_client::ReportServiceClient;
use stampede_chaos_proto::{admin, v1};
use tonic::Status;

use super::{report, stamps_listed};
use crate::Channel;
use crate::deadline::Deadline;

pub(super) async fn query(
    admin: Channel,
    query: Query,
    deadline: Deadline,
) -> Result<Outcome, Status> {
    const PAGE: &str = "ListNewestResponse";
    let mut console = ConsoleServiceClient::new(admin.clone());
    let mut client = ReportServiceClient::new(admin);
    let newest = |account: &str, page_size, page_token: &str| admin::ListNewestRequest {
        account_id: account.into(),
        page_size,
        page_token: page_token.into(),
        ..Default::default()
    };

    Ok(match query {
        Query::ListNewestOrders { account, page_size, page_token, .. } => {
            let list = deadline.on(newest(&account, page_size, &page_token));
            let page = client.list_newest_orders(list).await?.into_inner();
            report(page.mark, reports::orders(&page), PAGE)
        }
        Query::ListNewestPayments { page_size, page_token, .. } => {
            let list = deadline.on(newest("", page_size, &page_token));
            let page = client.list_newest_payments(list).await?.into_inner();
            report(page.mark, reports::payments(&page), PAGE)
        }
        Query::ListNewestRefunds { page_size } => {
            let list = deadline.on(newest("", page_size, ""));
            let page = client.list_newest_refunds(list).await?.into_inner();
            report(page.mark, reports::payments(&page), PAGE)
        }
        Query::FilterPayments { amount_idr, only_contested, page_size } => {
            let mut list = admin::ListNewestRequest { amount_idr, ..newest("", page_size, "") };
            if only_contested {
                list.states = vec!["disputed".to_owned(), "charged_back".to_owned()];
            }
            let page = client.list_newest_payments(deadline.on(list)).await?.into_inner();
            report(page.mark, reports::payments(&page), PAGE)
        }
        Query::GetAccount { account } => {
            let get = admin::GetAccountRequest { account_id: account.into() };
            let account = client.get_account(deadline.on(get)).await?.into_inner();
            report(account.mark, reports::balance(&account), "GetAccountResponse")
        }
        Query::ListUsedStamps { account, page_size } => {
            let list = v1::ListAccountStampsRequest {
                account_id: account.into(),
                page_size,
                ..Default::default()
            };
            stamps_listed(client.list_used_stamps(deadline.on(list)).await?.into_inner())
        }
        Query::Find { prefix } => {
            let find = admin::FindRequest { query: prefix.into(), page_token: String::new() };
            let found = client.find(deadline.on(find)).await?.into_inner();
            report(found.mark, reports::accounts(&found), "FindResponse")
        }
        Query::Search { order } => {
            let search = admin::SearchRequest { query: order_text(order) };
            let found = console.search(deadline.on(search)).await?.into_inner();
            report(found.mark, reports::history(&found), "SearchResponse")
        }
        Query::GetOrderHistory { order } => {
            let get = admin::GetOrderHistoryRequest { order_id: order_text(order) };
            let history = console.get_order_history(deadline.on(get)).await?.into_inner();
            report(history.mark, reports::order_history(&history), "GetOrderHistoryResponse")
        }
        Query::GetMoney => {
            let get = admin::GetMoneyRequest {};
            let money = console.get_money(deadline.on(get)).await?.into_inner();
            report(money.mark, reports::money(&money), "GetMoneyResponse")
        }
        Query::GetSales | Query::GetDisputes => {
            let get = admin::GetSalesRequest::default();
            let sales = client.get_sales(deadline.on(get)).await?.into_inner();
            let mark = sales.report.as_ref().and_then(|it| it.mark);
            let convert = if query == Query::GetSales { reports::sales } else { reports::disputes };
            report(mark, convert(&sales), "GetSalesResponse")
        }
        _ => unreachable!("matched by the caller"),
    })
}
