//! The console's reports on a restored cluster, whose receipts place, pay and void orders too.

use stampede_proto::admin::report_service_client::ReportServiceClient;
use stampede_proto::admin::{GetNodesRequest, GetSalesRequest, ListNewestRequest};
use stampede_test_support::block_on;

use crate::harness::Cluster;
use crate::support::steps::Steps as _;

/// Checks the sales and the lists against the ledger's totals.
pub(super) fn assert_reports_agree(cluster: &Cluster) {
    // This fails unless the books equal the totals.
    cluster.ok("books");
    block_on(async {
        let address = format!("http://{}", cluster.admin_address(1));
        let mut client = ReportServiceClient::connect(address).await.unwrap();
        let response = client.get_sales(GetSalesRequest::default()).await.unwrap();
        let report = response.into_inner().report.unwrap();
        let sales = report.all.unwrap();
        let totals = report.totals.unwrap();
        let sold = totals.orders_issued + totals.orders_voided;
        assert_eq!(
            (sales.orders, sales.stamps, sales.value_idr),
            (sold, totals.serials_issued, totals.issued_value_idr)
        );

        let response = client.list_newest_orders(ListNewestRequest::default()).await.unwrap();
        let orders = response.into_inner().records;
        assert_eq!(
            orders.len() as u64,
            sold + totals.orders_awaiting_payment + totals.orders_cancelled + totals.orders_expired
        );
        let response = client.list_newest_payments(ListNewestRequest::default()).await.unwrap();
        let payments = response.into_inner().records;
        assert_eq!(
            payments.into_iter().map(|it| it.payment.unwrap().amount_idr).sum::<i64>(),
            totals.received_idr
        );

        let restored_at_ms =
            client.get_nodes(GetNodesRequest {}).await.unwrap().into_inner().restored_at_ms;
        assert_eq!(restored_at_ms.is_some(), totals.restored_at_index > 0);
    });
}
