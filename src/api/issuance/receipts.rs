//! Recovery receipts: builds them for responses, and implements `stampede.v1.ReceiptService`, which
//! redeems a receipt to put back a lost sale, stamping or seal.

use std::time::Instant;

use stampede_consensus::Consistency;
use stampede_domain::recovery::{LostSale, LostStamping, RecoveryCommand};
use stampede_domain::stamping::SealedFile;
use stampede_domain::{
    Action, Command, DocumentDigest, KeyCheck, LedgerView, Order, OrderId, Outcome, Payment,
    Refusal, Reply, Rupiah, SerialRange, Series, SeriesCode, StampNumber, Stamping,
};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_proto::v1;
use stampede_proto::v1::receipt_service_server::ReceiptService;
use stampede_storage::StorageError;
use stampede_storage::codec::receipt;
use tonic::{Request, Response, Status};

use super::Issuance;
use super::records::{CommandRecords, Records};
use crate::handler::unexpected_reply;
use crate::ledger_node::LedgerNode;
use crate::wire::{self, validate};

const FIELD: &str = "recovery_receipt";

/// Returns the sale of an order, if it has been issued.
pub(super) fn sale_of<V: LedgerView>(
    view: &V,
    order: &Order,
) -> Result<Option<LostSale>, V::Error> {
    let Some(issue) = order.issue() else { return Ok(None) };
    // If the payment was corrected, its name may now belong to a later payment, so compare the
    // positions.
    let payment = view
        .get::<Payment>(&issue.paid_by)?
        .filter(|payment: &Payment| payment.recorded == issue.place);
    Ok(LostSale::from_order(order, payment.as_ref()))
}

/// The ledger's records about a stamp that is on a document.
pub(super) struct StampRecords {
    /// The stamping, with this stamp's serial number. After a restore, one stamping may have
    /// several serial numbers.
    pub(super) stamping: LostStamping,
    /// The stamp's sale. It can be missing only if a recovery receipt put the stamping back.
    sale: Option<LostSale>,
    pub(super) face_value: Rupiah,
}

impl StampRecords {
    pub(super) fn read<V: LedgerView>(
        view: &V,
        order: OrderId,
        series: SeriesCode,
        number: StampNumber,
    ) -> Result<Option<Self>, V::Error> {
        let stamping = view
            .document(series, number)?
            .map_or(Ok(None), |key| view.get::<Stamping>(&(order, key)))?;
        let Some((Stamping { document, at, reference, .. }, holder)) =
            stamping.zip(view.get::<Order>(&order)?)
        else {
            return Ok(None);
        };
        let stamping = LostStamping { order, document, series, number, at, reference };
        Ok(Some(Self { stamping, sale: sale_of(view, &holder)?, face_value: holder.value_of(1) }))
    }
}

/// Returns the sale that a payment made, from the command alone. The command does not name the
/// account, so the sale's `account` is `None`.
pub(super) fn sale_by(command: &Command, serials: SerialRange) -> Option<LostSale> {
    let Action::RecordPayment(report) = &command.action else { return None };
    Some(LostSale::new(report.clone(), None, serials))
}

impl<N: LedgerNode> Issuance<N> {
    /// Returns the recovery receipt of a sale. It is empty in a drill's ledger, because test stamps
    /// need not be recovered.
    pub(super) async fn receipt_of_sale(
        &self,
        sale: Option<LostSale>,
        deadline: Instant,
    ) -> Result<String, Failure> {
        let Some(sale) = sale.filter(|_| self.handler.drill().is_none()) else {
            return Ok(String::new());
        };
        let key = self.handler.key_of_series(sale.serials.series, deadline).await?;
        Ok(receipt::encode((&sale, key), None, None))
    }

    /// Returns the recovery receipt of the sale that a payment made. `executed` is the payment's
    /// commit info.
    pub(super) async fn receipt_of_payment(
        &self,
        mut sale: Option<LostSale>,
        executed: v1::Receipt,
        records: CommandRecords<'_>,
        deadline: Instant,
    ) -> Result<String, Failure> {
        // For a replay, use the amount and the fee that the ledger recorded. The repeated request
        // may state them differently, for example without the fee.
        if let Some(sale) =
            sale.as_mut().filter(|_| executed.replayed && self.handler.drill().is_none())
            && let Some(Records::Sale(recorded)) = records.map_err(Failure::clone)?
        {
            sale.amount = recorded.amount;
            sale.details.fee = recorded.details.fee;
        }
        self.receipt_of_sale(sale, deadline).await
    }

    /// Returns the receipt of a stamping. Pass `sealed` only if the ledger has that seal.
    pub(super) async fn receipt_of_stamping(
        &self,
        StampRecords { sale, stamping, .. }: &StampRecords,
        sealed: Option<DocumentDigest>,
        deadline: Instant,
    ) -> Result<String, Failure> {
        let Some(sale) = sale.as_ref().filter(|_| self.handler.drill().is_none()) else {
            return Ok(String::new());
        };
        let sale_key = self.handler.key_of_series(sale.serials.series, deadline).await?;
        let stamping_key = self.handler.key_of_series(stamping.series, deadline).await?;
        Ok(receipt::encode((sale, sale_key), Some((stamping, stamping_key)), sealed))
    }

    /// Returns the receipt of a seal that was recorded at `executed`.
    pub(super) async fn receipt_of_seal(
        &self,
        sealed: SealedFile,
        executed: v1::Receipt,
        deadline: Instant,
    ) -> Result<String, Failure> {
        let SealedFile { series, number, file, .. } = sealed;
        let look_up = move |view: &N::View| {
            view.holder(series, number)?
                .map_or(Ok(None), |order| StampRecords::read(view, order, series, number))
        };
        let log_index = executed.position.unwrap_or_default().log_index;
        let records = self
            .handler
            .read_after_write(log_index, deadline, look_up)
            .await?
            .ok_or_else(unexpected_reply)?;
        self.receipt_of_stamping(&records, Some(file), deadline).await
    }

    /// Checks that each part of a recovery receipt was made with the key of its series, and that
    /// its order does not now belong to another account. The ledger cannot make these checks,
    /// because the command that restores a stamping lacks the necessary data.
    async fn check_receipt(
        &self,
        sale: &LostSale,
        keys: Vec<(SeriesCode, KeyCheck)>,
        call: &Call,
    ) -> Result<(), Failure> {
        let order = sale.order;
        let look_up = move |view: &N::View| {
            let key_matches = |(code, key): &(SeriesCode, KeyCheck)| {
                Ok(view.get::<Series>(code)?.map(|series| series.key_check == *key))
            };
            let keys_match =
                keys.iter().map(key_matches).collect::<Result<Option<Vec<_>>, StorageError>>()?;
            Ok((keys_match, view.get::<Order>(&order)?.map(|order| order.account)))
        };
        let (_, (keys_match, account)) =
            self.handler.read(Consistency::Linearizable, call.budget, look_up).await?;
        let keys_match =
            keys_match.ok_or_else(|| Failure::refused(Refusal::SeriesUnknown, None))?;
        if keys_match.contains(&false) {
            return Err(Failure::invalid(FIELD, "was not made with the key of its series"));
        }
        let other_account =
            account.filter(|account| sale.account.as_ref().is_some_and(|stated| stated != account));
        match other_account {
            Some(account) if call.rights.sees_account(&account) => {
                Err(Failure::refused(Refusal::ReceiptConflict, None))
            }
            Some(_) => Err(Failure::refused(Refusal::OrderUnknown, None)),
            None => Ok(()),
        }
    }

    async fn redeem(
        &self,
        request: &v1::RedeemReceiptRequest,
        call: &Call,
    ) -> Result<v1::RedeemReceiptResponse, Failure> {
        let decoded = receipt::decode(&request.recovery_receipt, self.handler.keys());
        let receipt::Receipt { mut sale, stamping, seal, keys } =
            decoded.map_err(|invalid| Failure::invalid(FIELD, invalid))?;
        let lacks_account = sale.account.is_none();
        if !request.account_id.is_empty() {
            let given = validate::account_id(&request.account_id)?;
            if *sale.account.get_or_insert_with(|| given.clone()) != given {
                return Err(Failure::invalid(
                    "account_id",
                    "differs from the one in the receipt: leave it empty",
                ));
            }
        }
        let order_id = sale.order.to_string();
        let commands = [
            Some(RecoveryCommand::RestoreSale(sale.clone())),
            stamping.map(RecoveryCommand::RestoreStamping),
            seal.map(RecoveryCommand::RestoreSeal),
        ];
        let commands: Vec<_> = commands
            .into_iter()
            .flatten()
            .map(|command| call.rights.attribute(command.into()))
            .collect::<Result<_, _>>()?;
        // Check the account id only if it came from the request. An id from the receipt was already
        // accepted by the ledger once.
        if lacks_account {
            self.check_new_ids(&commands[0], &call.rights, call.deadline).await?;
        }
        self.check_receipt(&sale, keys, call).await?;
        let submitted = self.handler.submit(commands.clone(), call.time_left()).await?;
        let commit_info_of =
            |reply: &Reply| wire::receipt(reply.place, reply.replayed, submitted.term);
        for reply in &submitted.replies {
            if let Outcome::Refused(refusal) = reply.outcome {
                if refusal == Refusal::ReceiptConflict {
                    let order = &order_id;
                    let log_index = reply.place.log_index;
                    tracing::error!(
                        event = "receipt_conflict",
                        order,
                        log_index,
                        "the ledger contradicts a genuine receipt"
                    );
                }
                return Err(
                    Failure::refused(refusal, Some(commit_info_of(reply))).about("order", order_id)
                );
            }
        }
        let (command, reply) =
            commands.last().zip(submitted.replies.last()).ok_or_else(unexpected_reply)?;
        let receipt = commit_info_of(reply);
        let present = self
            .handler
            .present_state((command, receipt, &reply.outcome), &call.rights, call.deadline)
            .await?;
        let mut code = String::new();
        if let Some(LostStamping { series, number, .. }) = stamping {
            code = self
                .code_of(series, number, call.deadline)
                .await
                .map_err(|failure| failure.of_executed(receipt))?;
        }
        Ok(v1::RedeemReceiptResponse {
            receipt: Some(receipt),
            order_id,
            code,
            present: Some(present),
        })
    }
}

#[tonic::async_trait]
impl<N: LedgerNode> ReceiptService for Issuance<N> {
    async fn redeem_receipt(
        &self,
        request: Request<v1::RedeemReceiptRequest>,
    ) -> Result<Response<v1::RedeemReceiptResponse>, Status> {
        let (call, request) = Call::begin(request);
        let redeemed = self.redeem(&request, &call).await;
        if redeemed.as_ref().is_err_and(|failure| failure.reason == Reason::ReceiptConflict) {
            self.calls.receipt_conflicts.add(1);
        }
        Ok(Response::new(redeemed?))
    }
}
