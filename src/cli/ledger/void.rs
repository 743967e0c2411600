//! `order void`: a void is irreversible, so the command shows what is lost and asks for
//! confirmation.

use std::fmt;

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_client::connection::{self, Call};
use stampede_client::terminal::{self, date};
use stampede_domain::recovery::Recovery;
use stampede_domain::{LedgerTime, PolicyTerms, Refusal, Rupiah};
use stampede_net::errors;
use stampede_proto::admin::payment_service_client::PaymentServiceClient;
use stampede_proto::admin::{Policy, RecoveryState};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{Order, OrderState, Payment, PaymentName, VoidOrderRequest};
use stampede_reconciliation::sums::withdrawn_idr;
use uuid::Uuid;

use super::{describe_commit_info, order, payment, settings};
use crate::output::{Record, rupiah};

#[derive(Debug, Args)]
pub(crate) struct VoidArgs {
    /// Order id, as printed by `order place`
    order_id: Uuid,
    /// Void for the seller's own fault: at any time, and with a refund of the whole payment
    #[arg(long)]
    seller_fault: bool,
    /// Show what would be lost, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Skip the confirmation prompt, for scripts
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
}

pub(crate) async fn run(global: &Global, args: &VoidArgs) -> Result<Record, Failure> {
    let order_id = args.order_id;
    let again = format!(
        "stampede order void {order_id} --yes{}",
        if args.seller_fault { " --seller-fault" } else { "" }
    );
    let call = Call::write("voiding the order", format!("stampede order get {order_id}"), again);
    let got = order::get(global, order_id, false).await?;
    let order = got.order.unwrap_or_default();
    let now = got.mark.unwrap_or_default().ledger_time_ms;
    // An order that is already void needs no preview or confirmation, because the ledger only
    // replays its response.
    if order.state() != OrderState::Voided {
        let in_force = if args.seller_fault { None } else { Some(settings::fetch(global).await?) };
        let policy =
            in_force.as_ref().map(|it| terms_of(&it.policy.unwrap_or_default())).transpose()?;
        let paid = match order.paid_by.clone().filter(|_| order.stamped == 0) {
            Some(name) => payment::fetch(global, (name.gateway, name.payment_id)).await?,
            None => Payment::default(),
        };
        let recovery = in_force.and_then(|it| it.recovery);
        let loss =
            VoidPreview::new(&order, &paid, policy.as_ref(), recovery, now).map_err(|refusal| {
                let refused = errors::Failure::refused(refusal, None).status();
                connection::refusal(&call, &refused)
            })?;
        terminal::note_lines(&loss.to_string());
        if args.dry_run {
            return Ok(loss.record());
        }
        if !args.yes {
            require_yes(terminal::prompt("type yes to void the order:").as_deref())?;
        }
    } else if args.dry_run {
        return Ok(vec![
            ("order_id", json!(order.order_id)),
            ("outcome", json!("was voided before")),
        ]);
    }
    let send = async |PaymentName { gateway, payment_id }| {
        let message = VoidOrderRequest { order_id: order_id.to_string(), gateway, payment_id };
        if args.seller_fault {
            global.admins().send(&call, PaymentServiceClient::void_for_seller_fault, &message).await
        } else {
            global.servers().send(&call, Client::void_order, &message).await
        }
    };
    // The payment is named only on request, because that needs feature level 6.
    let voided = match send(PaymentName::default()).await {
        Err(failure) if super::has_reason(&failure, "PAYMENT_NOT_NAMED") => {
            send(order.paid_by.unwrap_or_default()).await?
        }
        voided => voided?,
    };
    let mut record = vec![
        ("order_id", json!(order_id.to_string())),
        ("state", json!("voided")),
        ("refund_idr", json!(voided.refund_idr)),
    ];
    record.extend(describe_commit_info(voided.receipt));
    record.extend(super::describe_present(voided.present));
    Ok(record)
}

/// Checks the reply to the prompt, which is `None` if there is no terminal.
fn require_yes(answer: Option<&str>) -> Result<(), Failure> {
    let message = match answer {
        Some("yes") => return Ok(()),
        Some(_) => "not confirmed: nothing was changed",
        None => {
            "a void cannot be undone, and there is no terminal to confirm it on: nothing was \
             changed"
        }
    };
    Err(Failure::new(
        Code::RefusedForSafety,
        message,
        "preview the void with --dry-run, or skip the prompt with --yes",
    ))
}

fn terms_of(policy: &Policy) -> Result<PolicyTerms, Failure> {
    // The default policy has version 0, which `PolicyTerms` refuses. The version does not matter
    // here, so it is raised to 1.
    PolicyTerms::new(policy.version.max(1), policy.void_refund_percent, policy.void_window_ms)
        .map_err(|error| {
            let message = format!("this program does not support the current policy: {error}");
            Failure::new(Code::Failed, message, "use the same version of `stampede` as the nodes")
        })
}

/// Consequences of a void.
#[derive(Debug, PartialEq, Eq)]
struct VoidPreview {
    order_id: String,
    /// The payment, its amount, and the part that is refunded.
    paid_by: String,
    paid_idr: i64,
    refund_idr: i64,
    /// What the gateway has already returned.
    reversed_idr: i64,
    percent: u32,
    series: String,
    first_number: u64,
    stamps: u32,
    /// End of the void window, in Unix milliseconds. A void for the seller's fault has no window.
    until_ms: Option<u64>,
}

impl VoidPreview {
    /// Computes the consequences. `policy` and `recovery` are `None` in a void for the seller's
    /// fault, to which neither applies.
    ///
    /// # Errors
    /// Returns the refusal that the ledger would give at `now_ms`.
    fn new(
        order: &Order,
        paid: &Payment,
        policy: Option<&PolicyTerms>,
        recovery: Option<RecoveryState>,
        now_ms: i64,
    ) -> Result<Self, Refusal> {
        let (Some(serials), OrderState::Issued) = (&order.serials, order.state()) else {
            return Err(Refusal::OrderNotIssued);
        };
        if order.stamped > 0 {
            return Err(Refusal::OrderStamped);
        }
        let time = |ms: i64| LedgerTime(u64::try_from(ms).unwrap_or(0));
        let RecoveryState { open, void_delay_ms, finished_at_ms, .. } =
            recovery.unwrap_or_default();
        if open {
            return Err(Refusal::RecoveryOpen);
        }
        let recovery = Recovery {
            void_delay_ms: void_delay_ms.unsigned_abs(),
            finished_at: time(finished_at_ms),
            ..Recovery::default()
        };
        let window_start = recovery.void_window_start(time(order.issued_at_ms));
        if policy.is_some_and(|policy| !policy.allows_void(window_start, time(now_ms))) {
            return Err(Refusal::VoidWindowClosed);
        }
        let price = Rupiah::from_idr(u64::try_from(order.amount_idr).unwrap_or(0));
        let paid_idr = order.amount_idr + paid.fee_idr;
        let reversed_idr = withdrawn_idr(paid);
        let share = policy.map_or(paid_idr, |policy| {
            i64::try_from(policy.refund_of(price).as_idr()).unwrap_or(i64::MAX)
        });
        let paid_by = order.paid_by.clone().unwrap_or_default();
        Ok(Self {
            order_id: order.order_id.clone(),
            paid_by: format!("{}/{}", paid_by.gateway, paid_by.payment_id),
            paid_idr,
            refund_idr: (share - reversed_idr).max(0),
            reversed_idr,
            percent: policy.map_or(100, |policy| policy.void_refund_percent().get()),
            series: serials.series_code.clone(),
            first_number: serials.first_number,
            stamps: serials.quantity,
            until_ms: policy.map(|policy| window_start.0.saturating_add(policy.void_window_ms())),
        })
    }

    fn kept_idr(&self) -> i64 {
        self.paid_idr - self.refund_idr - self.reversed_idr
    }

    fn record(&self) -> Record {
        vec![
            ("order_id", json!(self.order_id)),
            ("outcome", json!("nothing was changed")),
            ("paid_idr", json!(self.paid_idr)),
            ("refund_idr", json!(self.refund_idr)),
            ("kept_idr", json!(self.kept_idr())),
            ("series", json!(self.series)),
            ("first_number", json!(self.first_number)),
            ("stamps", json!(self.stamps)),
            ("voidable_until_at_ms", json!(self.until_ms)),
        ]
    }
}

impl fmt::Display for VoidPreview {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let paid = rupiah(self.paid_idr);
        let back = rupiah(self.refund_idr);
        let kept = rupiah(self.kept_idr());
        let last = (self.first_number + u64::from(self.stamps)).saturating_sub(1);
        writeln!(f, "voiding order {}, paid with {paid} ({}):", self.order_id, self.paid_by)?;
        writeln!(f, "  refunded:         {back} ({} %)", self.percent)?;
        if self.reversed_idr > 0 {
            writeln!(f, "  returned before:  {} by the gateway", rupiah(self.reversed_idr))?;
        }
        writeln!(f, "  not refunded:     {kept}")?;
        writeln!(
            f,
            "  permanently void: numbers {} to {last} of series {}",
            self.first_number, self.series
        )?;
        write!(
            f,
            "  voidable until:   {}",
            self.until_ms.and_then(date).as_deref().unwrap_or("any time")
        )
    }
}

#[cfg(test)]
mod tests {
    use stampede_proto::v1::{PaymentName, SerialRange};

    use super::*;

    const HOUR_MS: i64 = 3_600_000;
    const ISSUED_AT_MS: i64 = 1_725_260_400_000;

    fn issued() -> Order {
        let gateway = "midtrans".to_owned();
        let payment_id = "p-1".to_owned();
        Order {
            order_id: "an-order".to_owned(),
            amount_idr: 10_001,
            state: OrderState::Issued.into(),
            issued_at_ms: ISSUED_AT_MS,
            serials: Some(SerialRange {
                series_code: "CPN".to_owned(),
                first_number: 7,
                quantity: 3,
                codes: Vec::new(),
            }),
            paid_by: Some(PaymentName { gateway, payment_id }),
            ..Order::default()
        }
    }

    fn preview(
        order: &Order,
        recovery: Option<RecoveryState>,
        at_ms: i64,
    ) -> Result<VoidPreview, Refusal> {
        let policy =
            Policy { void_refund_percent: 75, void_window_ms: HOUR_MS, ..Policy::default() };
        let terms = terms_of(&policy).unwrap();
        VoidPreview::new(order, &Payment::default(), Some(&terms), recovery, at_ms)
    }

    #[test]
    fn preview_shows_refund_loss_and_serials() {
        let preview = preview(&issued(), None, ISSUED_AT_MS + HOUR_MS).unwrap().to_string();
        for expected in [
            "paid with Rp10 001 (midtrans/p-1)",
            "Rp7 501 (75 %)",
            " Rp2 500\n",
            "7 to 9 of series CPN",
            "2024-09-02T08:00:00Z",
        ] {
            assert!(preview.contains(expected), "{expected}: {preview}");
        }
    }

    #[test]
    fn predicts_the_ledgers_refusals() {
        let predict = |order: Order, at| preview(&order, None, at).unwrap_err();
        let waits = Order { state: OrderState::AwaitingPayment.into(), serials: None, ..issued() };
        assert_eq!(predict(waits, ISSUED_AT_MS), Refusal::OrderNotIssued);
        assert_eq!(predict(Order { stamped: 1, ..issued() }, ISSUED_AT_MS), Refusal::OrderStamped);
        assert_eq!(predict(issued(), ISSUED_AT_MS + HOUR_MS + 1), Refusal::VoidWindowClosed);
    }

    #[test]
    fn recovery_suspends_a_void_and_extends_its_window() {
        let predict = |state, at| preview(&issued(), Some(state), at).map(drop);
        let open = RecoveryState { open: true, ..RecoveryState::default() };
        assert_eq!(predict(open, ISSUED_AT_MS), Err(Refusal::RecoveryOpen));
        let finished = RecoveryState {
            void_delay_ms: 10,
            finished_at_ms: ISSUED_AT_MS + 50,
            ..RecoveryState::default()
        };
        assert_eq!(
            [10, 11].map(|late| predict(finished, ISSUED_AT_MS + HOUR_MS + late)),
            [Ok(()), Err(Refusal::VoidWindowClosed)]
        );
    }

    #[test]
    fn only_yes_confirms() {
        assert!(require_yes(Some("yes")).is_ok());
        for other in [None, Some(""), Some("y"), Some("no")] {
            assert_eq!(require_yes(other).unwrap_err().code, Code::RefusedForSafety, "{other:?}");
        }
    }
}
