//! Released methods with type parameters, which `released/rust_paths.rs` cannot name. This module
//! only has to compile.
#![allow(deprecated, reason = "a deprecated method still works")]

use std::future::Ready;

use futures_util::stream::Empty;
use stampede::{domain, operations, storage, transport};
use tonic::Status;

use crate::support::rust_paths::any;

const _: fn() = || {
    let _ = || domain::PolicyTerms::new(any(), any(), any::<i64>());
    let _ =
        || domain::series::SeriesTerms::new(any(), any(), any(), any::<i64>(), any::<i64>(), any());
    let _ = || operations::disk_floor::DiskFloor::watch(any(), any, |_| ());
    let _ = || operations::exit::Failure::new(any(), "", "");
    let _ = || operations::peer_watch::PeerWatch::run(any(), any, any());
    let _ = || operations::status_watcher::StatusWatcher::new([1]);
    let _ = || operations::watch::Seen::new([1]);
    let _ = || storage::DataDir::joiner(any(), any);
    let _ = || storage::LedgerScan::visit(any(), |_| any());
    let _ = || storage::RocksView::account_orders_page(any(), any(), any(), any(), |_| true);
    let _ = || storage::RocksView::corrections_page(any(), any(), |_| true);
    let _ = || storage::RocksView::newest_orders_page(any(), any(), any(), any(), |_| true);
    let _ =
        || storage::RocksView::order_payments_page(any(), any(), any(), any(), |_| Ok(Some(())));
    let _ = || storage::RocksView::orders_page(any(), any(), any(), |_| true);
    let _ = || storage::RocksView::payments_page(any(), any(), any(), any(), |_| Ok(Some(())));
    let _ = || storage::snapshot::backup::OfflineLedger::check_files(any(), std::iter::empty());
    let _ = || transport::ClusterIdentity::new(any(), [1]);
    let _ = || transport::admin::Admin::completing_status(any(), |status| status);
    let _ = || transport::calls::Call::until_the_end_of(any(), any::<Empty<Result<(), Status>>>());
    let _ = || transport::calls::MethodCalls::count(any(), any::<Ready<Result<(), Status>>>());
    let _ = || transport::errors::Failure::about(any(), "", "");
    let _ = || transport::errors::Failure::invalid("", "");
    let _ = || transport::errors::Failure::new(any(), "");
    let _ = || transport::errors::Failure::with(any(), "", "");
    let _ = || transport::gateways::Secret::new("");
    let _ =
        || transport::metrics::Call::until_the_end_of(any(), any::<Empty<Result<(), Status>>>());
    let _ = || transport::metrics::MethodCalls::count(any(), any::<Ready<Result<(), Status>>>());
    let _ = || transport::peers::Fault::new(any(), "");
    let _ = || transport::read_threads::ReadThreads::run(any(), || ());
    let _ = || transport::read_threads::ReadThreads::run_page(any(), || ());
    let _ = || transport::security::Access::new(any(), any(), any(), || true, any());
};

fn _log_store<T: storage::LogStore>() {
    let _ = || T::update_integrity(any(), |_| ());
}
