//! Survey of the refunds due: their sums by status, their ages, and their methods' refund windows.
//!
//! A status depends on the policy and the time, so it cannot be kept as a running total. A
//! background task reads the refunds page by page instead. `/metrics` and the console show its last
//! result. Each page comes from a new view, so that no survey pins the ledger's files. A refund
//! that changes during a survey is counted as its page found it.

use std::collections::BTreeMap;
use std::time::Duration;

use stampede_base::clock;
use stampede_base::planted::RestoreBug;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::status::{Payer, RefundContext, RefundState, RefundStatus};
use stampede_domain::{LedgerTime, LedgerView, Payment, Place, Refund, Totals};
use stampede_storage::DueTotal;
use tokio::time::{Instant, sleep};

use crate::groups::RefundGroups;
use crate::limits::{
    REFUND_SURVEY_PAGE_PAUSE, REFUND_SURVEY_PAGE_SIZE, REFUND_SURVEY_PAUSE_MAX,
    REFUND_SURVEY_PAUSE_MIN, REFUND_SURVEY_PAUSE_PER_REFUND,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefundSurvey {
    /// When the survey ended, in Unix milliseconds. It is 0 until the first survey ends.
    pub at_ms: u64,
    pub by_status: BTreeMap<(RefundState, Payer), DueTotal>,
    pub by_obstacle: BTreeMap<Obstacle, DueTotal>,
    /// The earliest `due_at` of all refunds. This need not be the first refund in the ledger's
    /// list, because a refund that falls due again moves to the end but keeps its age.
    pub oldest_due_at: Option<LedgerTime>,
    /// The earliest `due_at` of the refunds that no gateway has accepted. Parked refunds are left
    /// out, because one of them would keep the overdue alert firing and hide all later refunds.
    pub waiting_since: BTreeMap<Payer, LedgerTime>,
    /// The earliest start of an open attempt, by whether the gateway has accepted it.
    pub open_since: BTreeMap<bool, LedgerTime>,
    /// For each payment method, the earliest end of a refund window that an unpaid refund can still
    /// use.
    pub window_ends: BTreeMap<PaymentMethod, LedgerTime>,
    pub groups: RefundGroups,
}

impl RefundSurvey {
    /// Surveys the refunds that fell due up to the log index `last_index`. Without that bound, a
    /// stream of new refunds could keep the survey from ending. Returns `None` if the task that
    /// reads a page was cancelled or has panicked.
    pub async fn take<V>(view: impl Fn() -> V, last_index: u64) -> Option<Result<Self, V::Error>>
    where
        V: LedgerView + Send + 'static,
        V::Error: Send + 'static,
    {
        let mut survey = Self::default();
        let mut after = None;
        loop {
            let view = view();
            let read = move || {
                survey
                    .add_page(&view, after, LedgerTime(clock::unix_ms()))
                    .map(|last| (survey, last))
            };
            (survey, after) = match tokio::task::spawn_blocking(read).await.ok()? {
                Ok(page) => page,
                Err(error) => return Some(Err(error)),
            };
            if after.is_none_or(|last| last.log_index > last_index) {
                return Some(Ok(Self { at_ms: clock::unix_ms(), ..survey }));
            }
            sleep(REFUND_SURVEY_PAGE_PAUSE).await;
        }
    }

    /// Adds one page to the survey. Returns the position of its last refund, or `None` after the
    /// last page.
    fn add_page<V: LedgerView>(
        &mut self,
        view: &V,
        after: Option<Place>,
        now: LedgerTime,
    ) -> Result<Option<Place>, V::Error> {
        let totals = view.totals()?;
        // Use the later of the two times, because ledger time does not advance while nothing is
        // written.
        let context = totals.refund_context(now.max(totals.ledger_time));
        let page = view.refunds_due(after, REFUND_SURVEY_PAGE_SIZE)?;
        for refund in &page {
            // Skip a refund whose payment is missing. `check invariants` reports that case.
            if let Some(payment) = view.get::<Payment>(&refund.payment)? {
                let status = context.status_in(view, refund, &payment)?;
                self.add(&context, refund, &payment, status);
            }
        }
        Ok(page.get(REFUND_SURVEY_PAGE_SIZE - 1).map(|last| last.due))
    }

    fn add(
        &mut self,
        context: &RefundContext,
        refund: &Refund,
        payment: &Payment,
        status: RefundStatus,
    ) {
        self.groups.add(refund, status, context.now);

        let count = |due: &mut DueTotal| {
            due.refunds += 1;
            due.amount_idr += u128::from(refund.amount.as_idr());
        };
        count(self.by_status.entry((status.state, status.payer)).or_default());
        let is_parked = refund.payout.is_parked();
        let obstacle = if is_parked { Some(Obstacle::Claimed) } else { status.obstacle };
        if let Some(obstacle) = obstacle {
            count(self.by_obstacle.entry(obstacle).or_default());
        }
        self.oldest_due_at =
            Some(self.oldest_due_at.map_or(refund.due_at, |oldest| oldest.min(refund.due_at)));

        let attempt = refund.payout.open_attempt();
        let is_accepted = attempt.is_some_and(|attempt| attempt.reference.is_some());
        if let Some(attempt) = attempt {
            keep_earliest(&mut self.open_since, is_accepted, attempt.started_at);
        }
        if is_accepted {
            return;
        }

        if !is_parked {
            keep_earliest(&mut self.waiting_since, status.payer, refund.due_at);
        }

        let is_beyond_api =
            refund.payout.obstacle.is_some_and(|obstacle| obstacle.remedy() == Remedy::Destination);
        if let Some(method) = payment.method.filter(|_| !is_beyond_api)
            && let Some(end) = method.refund_deadline(&payment.name.gateway, payment.recorded_at)
            && end > context.now
        {
            keep_earliest(&mut self.window_ends, method, end);
        }
    }
}

/// Waits until the next survey is due. The last survey began with `surveyed` refunds due. The wait
/// ends early if `refunds_due` shows that the backlog has shrunk.
pub async fn wait_for_next(surveyed: u64, refunds_due: impl Fn() -> u64) {
    let ended = Instant::now();
    loop {
        sleep(REFUND_SURVEY_PAUSE_MIN).await;
        if ended.elapsed() >= pause(surveyed.min(refunds_due())) {
            return;
        }
    }
}

/// Returns the pause between two surveys of a backlog of `refunds`.
fn pause(refunds: u64) -> Duration {
    let refunds = u32::try_from(refunds).unwrap_or(u32::MAX);
    (REFUND_SURVEY_PAUSE_PER_REFUND * refunds).min(REFUND_SURVEY_PAUSE_MAX)
}

fn keep_earliest<K: Ord>(times: &mut BTreeMap<K, LedgerTime>, key: K, time: LedgerTime) {
    times.entry(key).and_modify(|earliest| *earliest = time.min(*earliest)).or_insert(time);
}

/// Returns whether a recovery keeps all refunds from being paid.
pub fn holds_refunds(totals: &Totals) -> bool {
    (totals.recovery.open.is_some() || totals.recovery.terms.is_rehearsal)
        && !RestoreBug::SettleWhileOpen.is_active()
}

#[cfg(test)]
mod tests {
    use stampede_domain as domain;
    use stampede_domain::refund::command::RefundStep;
    use stampede_domain::refund::payout::{Channel, UNREACHABLE_BATCH};
    use stampede_domain::refund::policy::RefundPolicy;
    use stampede_domain::{
        Action, Command, Gateway, MemoryLedger, OrderId, Outcome, PaymentDetails, PaymentId,
        PaymentName, PaymentReport, Rupiah, SettlementReference,
    };

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// A ledger in which command N runs at log index N.
    #[derive(Default)]
    struct Books {
        ledger: MemoryLedger,
        index: u64,
    }

    fn name(id: &str) -> PaymentName {
        PaymentName {
            gateway: Gateway::new("midtrans").unwrap(),
            payment_id: PaymentId::new(id).unwrap(),
        }
    }

    fn day(day: u64) -> LedgerTime {
        LedgerTime(day * DAY_MS)
    }

    fn due(refunds: u64) -> DueTotal {
        DueTotal { refunds, amount_idr: u128::from(refunds) * 100 }
    }

    impl Books {
        fn run(&mut self, at: LedgerTime, command: &Command) {
            self.index += 1;
            let Ok(decision) = domain::apply(
                &self.ledger,
                domain::FeatureLevel::LATEST,
                Place { log_index: self.index, offset: 0 },
                at,
                command,
            );
            assert!(
                !matches!(decision.reply.outcome, Outcome::Refused(_)),
                "{command:?}: {decision:?}"
            );
            decision.changes.into_iter().for_each(|change| self.ledger.absorb(change));
        }

        /// Records Rp100 for an order that does not exist.
        fn pay(&mut self, at: LedgerTime, id: &str, method: PaymentMethod) {
            let order = OrderId::from_bytes([1; 16]);
            let amount = Rupiah::from_idr(100);
            let details = PaymentDetails { method: Some(method), ..PaymentDetails::default() };
            self.run(at, &Command::from(PaymentReport { name: name(id), order, amount, details }));
        }

        fn step(&mut self, at: LedgerTime, id: &str, step: RefundStep) {
            self.run(at, &step.into_command(name(id)));
        }

        fn survey(&self, now: LedgerTime) -> RefundSurvey {
            let mut survey = RefundSurvey::default();
            assert_eq!(survey.add_page(&self.ledger, None, now), Ok(None));
            survey
        }
    }

    #[test]
    fn refunds_are_grouped_by_status_with_their_earliest_times() {
        let mut books = Books::default();
        let policy = RefundPolicy {
            version: 1,
            midtrans: true,
            daily_cap: Rupiah::from_idr(1_000),
            ..RefundPolicy::default()
        };
        books.run(day(1), &Action::SetRefundPolicy(policy).into());
        for (at, id) in (1..).zip(["accepted", "sent", "rejected", "short", "stray"]) {
            books.pay(day(at), id, PaymentMethod::Qris);
        }
        for id in ["accepted", "sent", "rejected", "short"] {
            books.step(day(5), id, RefundStep::Retry);
        }
        let number = 1;
        let channel = Channel::Refund;
        let amount = Rupiah::from_idr(100);
        let reference = SettlementReference::new("r-1").unwrap();
        books.step(day(5), "accepted", RefundStep::Accept { number, channel, amount, reference });
        books.step(day(6), "sent", RefundStep::Start { number, channel, amount });
        for (id, obstacle) in
            [("rejected", Obstacle::GatewayRejected), ("short", Obstacle::LowBalance)]
        {
            books.step(day(6), id, RefundStep::Defer { attempts: 0, obstacle });
        }

        let expected = RefundSurvey {
            at_ms: 0,
            by_status: [
                ((RefundState::InFlight, Payer::Leader), due(2)),
                ((RefundState::Due, Payer::Leader), due(1)),
                ((RefundState::Due, Payer::Clerk), due(2)),
            ]
            .into(),
            by_obstacle: [Obstacle::LowBalance, Obstacle::GatewayRejected, Obstacle::OrderUnknown]
                .map(|it| (it, due(1)))
                .into(),
            oldest_due_at: Some(day(1)),
            waiting_since: [(Payer::Leader, day(2)), (Payer::Clerk, day(3))].into(),
            open_since: [(true, day(5)), (false, day(6))].into(),
            window_ends: [(PaymentMethod::Qris, day(2 + 7))].into(),
            groups: books.survey(day(7)).groups,
        };
        assert_eq!(books.survey(day(7)), expected);
        // Once a window has closed, the survey shows the next window that a refund can still use.
        assert_eq!(books.survey(day(9)).window_ends, [(PaymentMethod::Qris, day(4 + 7))].into());
        assert_eq!(books.survey(day(12)).window_ends, BTreeMap::new());
    }

    #[test]
    fn bounced_refund_keeps_its_age_at_the_end_of_the_list() {
        let mut books = Books::default();
        let reference = SettlementReference::new("t-1").unwrap();
        books.pay(day(1), "old", PaymentMethod::VirtualAccount);
        books.pay(day(2), "new", PaymentMethod::VirtualAccount);
        let amount = Rupiah::from_idr(100);
        books.run(
            day(3),
            &Command::new(Action::SettleRefund {
                payment: name("old"),
                amount,
                reference: reference.clone(),
            }),
        );
        assert_eq!(books.survey(day(3)).oldest_due_at, Some(day(2)));
        books.step(day(4), "old", RefundStep::FailTransfer { reference });
        let survey = books.survey(day(4));
        assert_eq!(
            (survey.oldest_due_at, survey.by_status[&(RefundState::Bounced, Payer::Clerk)]),
            (Some(day(1)), due(1))
        );
    }

    #[test]
    fn parked_refund_is_owed_but_not_overdue() {
        let mut books = Books::default();
        let batch = |name: &str| SettlementReference::new(name).unwrap();
        books.pay(day(1), "parked", PaymentMethod::VirtualAccount);
        books.pay(day(2), "claimed", PaymentMethod::VirtualAccount);
        books.step(day(3), "parked", RefundStep::Claim { batch: batch(UNREACHABLE_BATCH) });
        books.step(day(3), "claimed", RefundStep::Claim { batch: batch("monday") });

        let survey = books.survey(day(4));
        assert_eq!(survey.waiting_since, [(Payer::Clerk, day(2))].into());
        assert_eq!(survey.by_status, [((RefundState::InFlight, Payer::Clerk), due(2))].into());
        assert_eq!(survey.oldest_due_at, Some(day(1)));

        books.step(day(4), "parked", RefundStep::Unclaim { batch: batch(UNREACHABLE_BATCH) });
        assert_eq!(books.survey(day(4)).waiting_since, [(Payer::Clerk, day(1))].into());
    }

    #[test]
    fn pause_grows_with_the_backlog_up_to_two_minutes() {
        for (refunds, pause_s) in [(0, 0), (30_000, 75), (200_000, 120), (u64::MAX, 120)] {
            assert_eq!(pause(refunds).as_secs(), pause_s);
        }
    }

    #[tokio::test]
    async fn survey_reads_every_page_but_does_not_chase_new_refunds() {
        let mut books = Books::default();
        let refunds = 2 * REFUND_SURVEY_PAGE_SIZE as u64 + 1;
        (0..refunds).for_each(|nth| books.pay(day(1), &format!("p-{nth}"), PaymentMethod::Card));
        for (last_index, counted) in [(refunds, refunds), (1, REFUND_SURVEY_PAGE_SIZE as u64)] {
            let Ok(survey) = RefundSurvey::take(|| books.ledger.clone(), last_index).await.unwrap();
            assert_eq!(survey.by_status, [((RefundState::Due, Payer::Clerk), due(counted))].into());
        }
    }
}
