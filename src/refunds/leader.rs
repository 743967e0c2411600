//! Leader task that finds the refunds which need a gateway, and has them examined.
//!
//! Each gateway has its own loop, so an outage of one gateway does not delay the other. A loop
//! finds new refunds at the end of the list of refunds due. It also rereads the whole list
//! regularly, to find refunds that have changed. While no new attempt can start, the loop reads the
//! list only once, to find the attempts that are still open.
//!
//! A chargeback can settle a refund whose payout link is still open, which takes it off that list.
//! So a new leader also reads all refunds once.

use std::sync::Arc;

use stampede_api::handler::read_pool::Lane;
use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::refund::payout::Channel;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::{LedgerView, Payment, PaymentName, Place, Refund, Totals};
use stampede_input::gateway::Source;
use stampede_storage::StorageError;
use stampede_storage::ledger::Page;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use crate::examine::Examined;
use crate::progress::Progress;
use crate::records::Records;
use crate::schedule::{Pace, RefundFingerprint, Schedule};
use crate::{Refunder, Settings, limits};

/// The conditions under which the leader works. If one changes, every refund is read again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Conditions {
    term: u64,
    policy: RefundPolicy,
    is_recovery_open: bool,
}

/// The leader's work at one gateway during one term.
struct Work {
    conditions: Conditions,
    schedule: Schedule,
    pace: Pace,
    examinations: JoinSet<(PaymentName, Progress, Examined)>,
    /// The position of the search for new refunds.
    newest: Cursor,
    /// The position of the pass that rereads the list to find changed refunds.
    pass: Cursor,
    pass_resumes_at: Instant,
    /// The key at which the search for links of settled refunds goes on, until it has ended.
    outlived_from: Option<Vec<u8>>,
}

/// Reads a page of the settled refunds that have an open attempt, from the given key on.
type OutlivedPage<V> = fn(&V, &[u8]) -> Result<Page<Refund>, StorageError>;

/// A position in the list of refunds due. Its default is the start.
#[derive(Debug, Clone, Copy, Default)]
struct Cursor {
    last_read: Option<Place>,
    is_at_end: bool,
}

impl Drop for Work {
    /// Lets the running examinations finish, so that the response to a request in flight is
    /// recorded even after this node has stepped down.
    fn drop(&mut self) {
        self.examinations.detach_all();
    }
}

fn is_needed(policy: &RefundPolicy, source: Source) -> bool {
    match source {
        Source::Midtrans => policy.midtrans,
        Source::Xendit => policy.xendit || (policy.payout_links && policy.midtrans),
    }
}

impl<N: LedgerNode> Refunder<N> {
    /// Pays refunds whenever this node leads, and never returns.
    ///
    /// `state` returns a view of this node's ledger, and the term if the node leads. The task polls
    /// `state` rather than the handler, so that the polls do not count as client reads.
    pub async fn run(
        self: Arc<Self>,
        state: impl Fn() -> (N::View, Option<u64>) + Sync,
        outlived: OutlivedPage<N::View>,
    ) {
        let run_for = |source| self.run_for(source, &state, outlived);
        tokio::join!(run_for(Source::Midtrans), run_for(Source::Xendit));
    }

    async fn run_for(
        self: &Arc<Self>,
        source: Source,
        state: &(impl Fn() -> (N::View, Option<u64>) + Sync),
        outlived: OutlivedPage<N::View>,
    ) {
        let mut work = None::<Work>;
        let mut ticks = interval(limits::REFUND_SCAN_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let examined = async { work.as_mut()?.examinations.join_next().await };
            tokio::select! {
                _ = ticks.tick() => self.survey(source, state(), outlived, &mut work).await,
                Some(examined) = examined => match (examined, &mut work) {
                    (Ok(examined), Some(work)) => work.finish(source, examined),
                    // An examination panicked, which has already been reported. Restarting the work
                    // reads the list again, and so finds that examination's refund.
                    _ => work = None,
                },
            }
            if let Some(work) = &mut work {
                self.begin_examinations(source, work);
            }
        }
    }

    /// Starts or stops `work`, depending on whether this node has to handle the gateway's refunds.
    /// Then reads up to two pages of refunds due, and schedules them.
    async fn survey(
        &self,
        source: Source,
        (view, term): (N::View, Option<u64>),
        outlived: OutlivedPage<N::View>,
        work: &mut Option<Work>,
    ) {
        if !self.handler.node().level().sells() {
            return;
        }
        let Ok(totals) = view.totals().map_err(|error| self.handler.stop_for(error)) else {
            return;
        };
        let is_configured = if source == Source::Midtrans {
            self.midtrans.is_some()
        } else {
            self.xendit.is_some()
        };
        let is_lacking = is_needed(&totals.payouts.policy, source) && !is_configured;
        self.metrics.unconfigured(source).set(usize::from(is_lacking));
        // Work even if a needed gateway is not configured. Every look-up then fails, and operators
        // see that failure as the obstacle of each refund.
        let term = term.filter(|_| is_configured || is_lacking);
        let Some(conditions) = term.and_then(|term| conditions(&totals, source, term)) else {
            *work = None;
            return;
        };
        let view = Arc::new(view);
        let now = Instant::now();
        let work = match work {
            Some(work) if work.conditions.term == conditions.term => work,
            _ => work.insert(Work {
                conditions,
                schedule: Schedule::new(limits::REFUNDS_SCHEDULED_MAX),
                pace: Pace::new(
                    source,
                    self.settings.per_second,
                    self.settings.retry_interval,
                    now,
                ),
                examinations: JoinSet::new(),
                newest: Cursor::default(),
                pass: Cursor::default(),
                pass_resumes_at: now,
                outlived_from: (source == Source::Xendit).then(Vec::new),
            }),
        };
        if work.conditions != conditions {
            work.conditions = conditions;
            work.newest = Cursor::default();
            work.schedule.hasten(now);
        }
        self.find_outlived_links(view.clone(), outlived, work).await;
        let is_active = conditions.is_recovery_open || is_needed(&conditions.policy, source);
        if is_active || !work.newest.is_at_end {
            work.newest =
                self.read_page(source, view.clone(), work.newest, &mut work.schedule).await;
        }
        if is_active && work.pass_resumes_at <= now {
            work.pass = self.read_page(source, view, work.pass, &mut work.schedule).await;
            if work.pass.is_at_end {
                work.pass = Cursor::default();
                work.pass_resumes_at = now + limits::REFUND_RESCAN_PAUSE;
            }
        }
    }

    /// Schedules the open links on one page of the settled refunds.
    async fn find_outlived_links(
        &self,
        view: Arc<N::View>,
        outlived: OutlivedPage<N::View>,
        work: &mut Work,
    ) {
        let Some(from) = work.outlived_from.clone() else { return };
        let settings = self.settings;
        let read = move || {
            let Page { records, next } = outlived(&view, &from)?;
            let mut found = Vec::new();
            for refund in records {
                let fingerprint =
                    fingerprint_if_handled_by(Source::Xendit, &*view, &refund, settings)?;
                found.extend(fingerprint.map(|fingerprint| (refund.payment, fingerprint)));
            }
            Ok((found, next))
        };
        let deadline = Instant::now() + CALL_DEADLINE_DEFAULT;
        let looked_up = self.handler.look_up_in(Lane::Refunds, deadline, read);
        let Ok((found, next)) = looked_up.await else { return };

        let now = Instant::now();
        if found.into_iter().all(|(name, fingerprint)| work.schedule.offer(&name, fingerprint, now))
        {
            work.outlived_from = next;
        }
    }

    /// Schedules the refunds of one page, and returns the position from which to continue.
    async fn read_page(
        &self,
        source: Source,
        view: Arc<N::View>,
        from: Cursor,
        schedule: &mut Schedule,
    ) -> Cursor {
        let settings = self.settings;
        let read = move || {
            let mut page = Vec::new();
            for refund in view.refunds_due(from.last_read, limits::REFUND_SCAN_PAGE)? {
                let fingerprint = fingerprint_if_handled_by(source, &*view, &refund, settings)?;
                page.push((refund.due, refund.payment, fingerprint));
            }
            Ok(page)
        };
        let mut cursor = Cursor { is_at_end: false, ..from };
        let deadline = Instant::now() + CALL_DEADLINE_DEFAULT;
        let looked_up = self.handler.look_up_in(Lane::Refunds, deadline, read);
        let Ok(page) = looked_up.await else { return cursor };
        let now = Instant::now();
        for (due, name, fingerprint) in &page {
            if fingerprint.is_some_and(|fingerprint| !schedule.offer(name, fingerprint, now)) {
                return cursor;
            }
            cursor.last_read = Some(*due);
        }
        cursor.is_at_end = page.len() < limits::REFUND_SCAN_PAGE;
        cursor
    }

    fn begin_examinations(self: &Arc<Self>, source: Source, work: &mut Work) {
        let now = Instant::now();
        while work.examinations.len() < limits::REFUNDS_IN_FLIGHT_MAX
            && work.pace.allows(now)
            && let Some((name, mut progress)) = work.schedule.next(now)
        {
            work.pace.spend(now);
            let refunder = Arc::clone(self);
            work.examinations.spawn(async move {
                let examined = refunder.examine(source, &name, &mut progress).await;
                (name, progress, examined)
            });
        }
    }
}

/// Returns the refund's fingerprint if the leader has to ask `source` about the refund.
fn fingerprint_if_handled_by<V: LedgerView>(
    source: Source,
    view: &V,
    refund: &Refund,
    settings: Settings,
) -> Result<Option<RefundFingerprint>, V::Error> {
    let has_link = refund.payout.open_attempt().is_some_and(|it| it.channel != Channel::Refund);
    if !has_link && refund.payment.gateway.as_str() != source.name() {
        return Ok(None);
    }
    let Some(payment) = view.get::<Payment>(&refund.payment)? else { return Ok(None) };
    let Some(records) = Records::read(view, payment, settings)? else { return Ok(None) };
    Ok((records.gateway_to_ask() == Some(source))
        .then(|| RefundFingerprint::from_records(&records)))
}

/// Returns `None` if no refund can need the leader.
fn conditions(totals: &Totals, source: Source, term: u64) -> Option<Conditions> {
    let policy = totals.payouts.policy;
    let is_recovery_open = totals.recovery.open.is_some();
    let has_had_attempt = totals.payouts.day > 0;
    let may_have_work = is_needed(&policy, source) || is_recovery_open || has_had_attempt;
    (may_have_work && !totals.recovery.terms.is_rehearsal).then_some(Conditions {
        term,
        policy,
        is_recovery_open,
    })
}

impl Work {
    fn finish(
        &mut self,
        source: Source,
        (name, progress, examined): (PaymentName, Progress, Examined),
    ) {
        let Examined::Again { at, failure } = examined else {
            self.pace.give_back();
            self.pace.discount(Instant::now());
            return self.schedule.forget(&name);
        };
        self.schedule.put(name, progress, at);
        // Do not count a refund's repeated failures towards pausing the gateway. That refund has
        // its own backoff, and must not hold up the other refunds.
        if progress.failures > 1 {
            self.pace.discount(Instant::now());
        } else if self.pace.note(failure.is_some(), Instant::now()) {
            let gateway = source.name();
            let reason = failure.unwrap_or_default();
            tracing::warn!(
                event = "refunds_paused",
                gateway,
                reason,
                "refunds are tried one at a time until the gateway takes one"
            );
        }
    }
}
