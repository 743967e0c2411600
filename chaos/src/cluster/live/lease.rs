//! The lease that lets only one drill at a time run on a cluster.
//!
//! The ledger's own rules are the lock. Drill ledger 2 has a series of one stamp, and the lease is
//! the unpaid order that reserves it. A second order is refused for lack of stock, and the order of
//! a killed tool expires. A renewal is one batch that cancels the order and places the next. The
//! order's account id names the holder.

use std::thread::JoinHandle;

use anyhow::{Context, anyhow, bail};
use futures_util::FutureExt as _;
use futures_util::future::select_ok;
use stampede_chaos_client::{Channel, NodeAddress, issuance_client};
use stampede_chaos_proto::admin::{GetStatusRequest, ListOrdersRequest, OpenSeriesRequest};
use stampede_chaos_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_chaos_proto::v1::{
    CancelOrderRequest, Command, OrderState, PlaceOrderRequest, SubmitBatchRequest, command,
    command_result,
};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};
use tonic::{Response, Status};
use tonic_types::StatusExt as _;

use super::{in_drill, survey, until_answered, until_served};
use crate::previous::PREVIOUS_LEVEL;
use crate::{AdminApi, ClusterFile, admin_client, limits};

const LEASE_DRILL_ID: u64 = 2;
const SERIES: &str = "RVN";
/// The refusal of an order while another drill holds the lease.
const TAKEN: &str = "STOCK_EXHAUSTED";

/// Another drill holds the lease.
#[derive(Debug, thiserror::Error)]
#[error(
    "another drill is running on this cluster: {holder} holds the lease. Wait for it to end, or stop it; \
     the lease of a killed drill expires within {} s",
    limits::LEASE_DURATION.as_secs()
)]
pub struct LeaseHeld {
    holder: String,
}

/// A lease that is renewed until it is dropped. It has a thread of its own, so that it outlasts the
/// run's clean-up.
#[derive(Default)]
pub struct Lease(Option<Renewer>);

struct Renewer {
    stop: oneshot::Sender<()>,
    is_lost: watch::Receiver<bool>,
    thread: JoinHandle<()>,
}

impl Lease {
    /// Acquires the lease. On a cluster without drill ledgers, the returned lease locks nothing:
    /// such a cluster can be drilled only once anyway.
    ///
    /// # Errors
    /// [`LeaseHeld`], or the cluster does not serve the calls.
    pub fn acquire(file: &ClusterFile) -> anyhow::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let Some(mut orders) = runtime.block_on(Orders::place_first(file))? else {
            return Ok(Self::default());
        };
        let (stop, stopped) = oneshot::channel();
        let (lose, is_lost) = watch::channel(false);
        let hold = async move {
            tokio::select! {
                () = orders.renew_until_lost() => lose.send_modify(|is_lost| *is_lost = true),
                _ = stopped => {}
            }
            orders.cancel().await;
        };
        let thread = std::thread::Builder::new()
            .name("lease".into())
            .spawn(move || runtime.block_on(hold))?;
        Ok(Self(Some(Renewer { stop, is_lost, thread })))
    }

    /// Waits until another drill has taken the lease, and returns the reason to stop this one.
    pub async fn lost(&self) -> String {
        if let Some(renewer) = &self.0
            && renewer.is_lost.clone().wait_for(|is_lost| *is_lost).await.is_ok()
        {
            return "this drill could not renew its lease in time, and another drill has taken it"
                .to_owned();
        }
        std::future::pending().await
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if let Some(Renewer { stop, thread, .. }) = self.0.take() {
            drop(stop);
            // A panic of the thread can be ignored: a lease that is not released expires by itself.
            let _panicked = thread.join();
        }
    }
}

/// The successive orders of one holder.
struct Orders {
    clients: Vec<IssuanceServiceClient<Channel>>,
    /// Random, so that no two holders have the same order id.
    nonce: u64,
    /// The number of the last order that is known to be placed.
    placed: u32,
}

impl Orders {
    async fn place_first(file: &ClusterFile) -> anyhow::Result<Option<Self>> {
        let Some(ledger) = survey(file).await? else { return Ok(None) };
        let nodes = lease_ledger(file);
        let series = &OpenSeriesRequest {
            series_code: SERIES.to_owned(),
            capacity: 1,
            face_value_idr: 1,
            payment_window_ms: i64::try_from(limits::LEASE_DURATION.as_millis())?,
            ..OpenSeriesRequest::default()
        };
        let admins: Vec<_> =
            nodes.iter().map(|node| admin_client(&node.admin, &node.door)).collect();
        let open = |mut admin: AdminApi| async move { admin.open_series(series.clone()).await };
        until_served(&admins, open).await.context("opening the series of the drill's lease")?;
        let clients = nodes.iter().map(|node| issuance_client(&node.client, &node.door)).collect();
        let orders = Self { clients, nonce: ledger.facts.drill_id, placed: 0 };
        let first = &orders.order(0);
        let place = |mut client: IssuanceServiceClient<_>| async move {
            in_time(client.place_order(first.clone())).await
        };
        match until_answered(&orders.clients, place).await.context("acquiring the drill's lease")? {
            Ok(_) => Ok(Some(orders)),
            Err(refusal)
                if refusal.get_details_error_info().is_some_and(|info| info.reason == TAKEN) =>
            {
                let unknown = || LeaseHeld { holder: "an unknown process".to_owned() };
                Err(holder(file).await.ok().flatten().unwrap_or_else(unknown).into())
            }
            Err(refusal) => bail!("the cluster refused the drill's lease: {}", refusal.message()),
        }
    }

    fn order(&self, number: u32) -> PlaceOrderRequest {
        let id = uuid::Builder::from_random_bytes(
            (u128::from(self.nonce) << 64 | u128::from(number)).to_be_bytes(),
        );
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let account_id = account_id(std::process::id(), &host);
        PlaceOrderRequest {
            order_id: id.into_uuid().to_string(),
            account_id,
            series_code: SERIES.to_owned(),
            quantity: 1,
        }
    }

    fn cancellation(&self, number: u32) -> command::Command {
        command::Command::CancelOrder(CancelOrderRequest { order_id: self.order(number).order_id })
    }

    /// Renews the lease until another drill takes it. A renewal without a result is retried at the
    /// next node, with no time limit: while the cluster takes no writes, no other drill can acquire
    /// the lease either.
    async fn renew_until_lost(&mut self) {
        let mut pause = limits::LEASE_RENEW_INTERVAL;
        loop {
            sleep(pause).await;
            let renewal = [
                self.cancellation(self.placed),
                command::Command::PlaceOrder(self.order(self.placed + 1)),
            ];
            pause = match self.submit(renewal).await {
                Some(command_result::Result::PlaceOrder(_)) => {
                    self.placed += 1;
                    limits::LEASE_RENEW_INTERVAL
                }
                Some(command_result::Result::Error(error)) if error.reason == TAKEN => return,
                _ => limits::LIVE_RETRY_PAUSE,
            };
        }
    }

    /// Cancels the current order. It also places and cancels the next order, so that a renewal that
    /// is still in flight becomes a repeated request, and reserves nothing.
    async fn cancel(&mut self) {
        let next = self.placed + 1;
        let release = [
            self.cancellation(self.placed),
            command::Command::PlaceOrder(self.order(next)),
            self.cancellation(next),
        ];

        for _ in 0..self.clients.len() {
            let result = self.submit(release.clone()).await;
            // A node that cannot take writes responds too, with an error for each command.
            if matches!(result, Some(command_result::Result::CancelOrder(_))) {
                return;
            }
        }
    }

    /// Sends a batch to the next node, and returns the result of its last command.
    async fn submit<const N: usize>(
        &mut self,
        commands: [command::Command; N],
    ) -> Option<command_result::Result> {
        let commands = commands.map(|command| Command { command: Some(command) }).into();
        self.clients.rotate_left(1);
        let response = in_time(
            self.clients.first_mut()?.submit_batch(SubmitBatchRequest { batch_id: 0, commands }),
        )
        .await;
        response.ok()?.into_inner().results.pop()?.result
    }
}

fn account_id(pid: u32, host: &str) -> String {
    let label = host
        .chars()
        .take_while(|c| c.is_ascii_alphanumeric() || *c == '-')
        .take(limits::LEASE_HOST_CHARS_MAX);
    format!("process_{pid}_on_{}", label.collect::<String>())
}

fn lease_ledger(file: &ClusterFile) -> Vec<NodeAddress> {
    file.nodes.iter().map(|node| in_drill(&node.address, LEASE_DRILL_ID)).collect()
}

async fn in_time<T>(
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<Response<T>, Status> {
    timeout(limits::LEASE_CALL_DEADLINE, call)
        .await
        .unwrap_or_else(|_| Err(Status::deadline_exceeded("no response")))
}

/// Fails early if another drill holds the lease, and writes nothing. A lease that cannot be read
/// counts as free, which is safe because [`Lease::acquire`] makes the final decision.
pub(crate) async fn ensure_free(file: &ClusterFile) -> Result<(), LeaseHeld> {
    holder(file).await.ok().flatten().map_or(Ok(()), Err)
}

/// Asks every node once who holds the lease, and returns the first answer.
///
/// # Errors
/// No node answers.
pub async fn holder(file: &ClusterFile) -> anyhow::Result<Option<LeaseHeld>> {
    anyhow::ensure!(!file.nodes.is_empty(), "the cluster file lists no nodes");
    let answers = lease_ledger(file)
        .into_iter()
        .map(|node| ask_for_holder(admin_client(&node.admin, &node.door)).boxed());
    let (first_answer, _pending) =
        select_ok(answers).await.map_err(|status| anyhow!("{}", status.message()))?;
    Ok(first_answer)
}

async fn ask_for_holder(mut admin: AdminApi) -> Result<Option<LeaseHeld>, Status> {
    let status = in_time(admin.get_status(GetStatusRequest {})).await?.into_inner();
    if status.drill_id != LEASE_DRILL_ID || status.level < PREVIOUS_LEVEL {
        return Ok(None);
    }
    let mut request = ListOrdersRequest {
        states: vec![OrderState::AwaitingPayment.into()],
        ..ListOrdersRequest::default()
    };
    loop {
        let page = in_time(admin.list_orders(request.clone())).await?.into_inner();
        if !page.orders.is_empty() || page.next_page_token.is_empty() {
            return Ok(page
                .orders
                .first()
                .map(|order| LeaseHeld { holder: order.account_id.replace('_', " ") }));
        }
        request.page_token = page.next_page_token;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holder_fits_an_account_id() {
        assert_eq!(account_id(7, "ops-1.example\n"), "process_7_on_ops-1");
        assert!(account_id(u32::MAX, &"a".repeat(64)).len() <= 64);
    }
}
