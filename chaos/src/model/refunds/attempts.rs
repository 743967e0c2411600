//! Model rules for attempts to pay a refund through a gateway, and for the daily cap.

use stampede_chaos_history::{AttemptSeen, PaymentName, Place, ReversalKind, ReversedAmount, Text};
use stampede_chaos_proto::admin::refund_command::note::Fact;
use stampede_chaos_proto::admin::refund_command::record_payout::Amount;
use stampede_chaos_proto::admin::refund_command::{
    Accept, Defer, Fail, Note, RecordPayout, Resend, Start,
};
use stampede_chaos_proto::v1::RefundPayer;

use super::{DOUBTS, Decided, FOR_A_CLERK, FOR_A_LINK, PASSING, Progress};
use crate::books::day_in_jakarta;
use crate::ledger::Ledger;
use crate::reply::{Answer, Reply, executed, replay};

const STALE: &str = "ATTEMPT_STALE";
/// After this many failed transfers, the leader stops using the refund API. After twice as many, it
/// stops using payout links too.
const FAILURES_MAX: u32 = 5;
/// From feature level 3, a refund that fails with one of these obstacles does not count toward
/// `FAILURES_MAX`. The log does not show the level, so the model always applies this rule. No drill
/// has such a failure below level 3.
const UNCOUNTED: [&str; 2] = ["low_balance", "temporarily_refused"];
/// The prefix of the idempotency key in every request to a refund API.
const KEY_PREFIX: &str = "stp-";
const ABANDON_AFTER_MS: i64 = 10 * 60 * 1_000;

fn is_stored(obstacle: &str) -> bool {
    PASSING.iter().chain(&FOR_A_LINK).chain(&FOR_A_CLERK).any(|stored| *stored == obstacle)
}

impl Progress {
    fn latest(&self) -> Option<&AttemptSeen> {
        self.attempt.as_ref().map(|(attempt, _)| attempt)
    }

    pub(crate) fn open_attempt(&self) -> Option<&AttemptSeen> {
        self.latest().filter(|attempt| attempt.state == "open")
    }

    fn attempt_in(&self, state: &str, number: u32) -> Option<&AttemptSeen> {
        self.latest().filter(|attempt| attempt.state == state && attempt.number == number)
    }

    /// Whether the gateway's refund with this reference may come from one of the leader's attempts.
    pub(crate) fn may_have_made(&self, reference: &str) -> bool {
        self.latest().is_some_and(|it| {
            it.reference == reference
                || it.state == "abandoned"
                || reference.starts_with(KEY_PREFIX)
        })
    }

    fn change_attempt(&mut self, change: impl FnOnce(&mut AttemptSeen)) {
        change(&mut self.attempt.as_mut().expect("looked up by the caller").0);
    }

    /// Ends the latest attempt. If it was a link that failed before the gateway accepted it, the
    /// next link reuses its number.
    fn end_attempt(&mut self, state: &str) {
        self.noted_obstacle = Text::new();
        self.recipient = None;
        let (attempt, _) = self.attempt.as_mut().expect("looked up by the caller");
        attempt.state = state.into();
        if state != "failed" || !attempt.reference.is_empty() {
            self.links = self.links.max(attempt.link);
        }
    }

    /// Marks the open attempt as paid if `reference` names its transfer.
    pub(crate) fn note_paid(&mut self, reference: &Text) {
        if self.open_attempt().is_some_and(|attempt| attempt.reference == *reference) {
            self.end_attempt("paid");
        }
    }

    /// Marks the latest attempt as failed if `reference` names its transfer.
    pub(super) fn note_bounce(&mut self, reference: &str) {
        if self.latest().is_some_and(|attempt| attempt.reference == reference) {
            self.end_as_failed("transfer_failed");
        }
    }

    fn end_as_failed(&mut self, obstacle: &str) {
        self.end_attempt("failed");
        let (is_link, was_accepted) =
            self.latest().map_or((false, false), |it| (it.link > 0, !it.reference.is_empty()));
        let is_counted = is_link || !UNCOUNTED.contains(&obstacle);
        self.failures += u32::from(was_accepted && is_counted);
        self.obstacle = match (PASSING.contains(&obstacle), is_link) {
            (_, true) if self.failures >= 2 * FAILURES_MAX && !FOR_A_CLERK.contains(&obstacle) => {
                "payout_bounced".into()
            }
            (true, true) if !was_accepted && !self.obstacle.is_empty() => return,
            (true, true) => "link_failed".into(),
            (true, false) if self.failures >= FAILURES_MAX => "too_many_failures".into(),
            _ => obstacle.into(),
        };
    }
}

impl Ledger {
    fn spent_today_idr(&self) -> i64 {
        let (day, spent_idr) = self.payouts.spent;
        if day == day_in_jakarta(self.now_ms) { spent_idr } else { 0 }
    }

    fn spend(&mut self, amount_idr: i64) {
        self.payouts.spent = (day_in_jakarta(self.now_ms), self.spent_today_idr() + amount_idr);
    }

    /// Whether paying this amount would exceed today's cap. Reaching the cap exactly is allowed.
    pub(super) fn exceeds_cap(&self, amount_idr: i64) -> bool {
        self.spent_today_idr() + amount_idr > self.payouts.policy.daily_cap_idr
    }

    /// The number of the latest attempt, or 0 if there was none. Returns `None` if the refund is
    /// paid or an attempt is open.
    fn ended_attempts(&self, name: &PaymentName) -> Option<u32> {
        let progress = self.progress(name);
        let is_waiting = self.refunds[name].settled.is_none() && progress.open_attempt().is_none();
        is_waiting.then(|| progress.latest().map_or(0, |attempt| attempt.number))
    }

    fn step(
        &mut self,
        place: Place,
        name: &PaymentName,
        change: impl FnOnce(&mut Progress),
    ) -> Reply {
        self.change_progress(name, change);
        executed(place, Answer::StepTaken)
    }

    fn open_attempt(&mut self, place: Place, name: &PaymentName, attempt: AttemptSeen) -> Reply {
        self.spend(attempt.amount_idr);
        let attempt = AttemptSeen {
            state: "open".into(),
            started_at_ms: self.now_ms,
            sends: 1,
            sent_at_ms: self.now_ms,
            ..attempt
        };
        self.step(place, name, |it| it.attempt = Some((attempt, place)))
    }

    pub(super) fn defer(&mut self, place: Place, name: &PaymentName, defer: &Defer) -> Decided {
        let stored = self.progress(name).obstacle.as_str();
        let obstacle = defer.obstacle.as_str();
        if stored == obstacle {
            return Ok(replay(place, Answer::StepTaken));
        }
        // A refund passes from the leader to a payout link to a clerk. Only a clerk's retry moves
        // it back.
        let adds_doubt = obstacle == "books_differ" && !DOUBTS.contains(&stored);
        let goes_back = (FOR_A_CLERK.contains(&stored) && !adds_doubt)
            || (FOR_A_LINK.contains(&stored) && PASSING.contains(&obstacle));
        let is_failed_call = ["look_up_failing", "link_call_failed"].contains(&obstacle);
        let hides_doubt = DOUBTS.contains(&stored) && is_failed_call;
        if goes_back
            || hides_doubt
            || !is_stored(obstacle)
            || self.ended_attempts(name) != Some(defer.attempts)
        {
            return Err(STALE);
        }
        Ok(self.step(place, name, |it| it.obstacle = obstacle.into()))
    }

    pub(super) fn start(
        &mut self,
        place: Place,
        name: &PaymentName,
        &Start { number, link, amount_idr }: &Start,
    ) -> Decided {
        let progress = self.progress(name);
        if let Some((known, started)) = &progress.attempt
            && (known.number, known.link, known.amount_idr) == (number, link, amount_idr)
        {
            return Ok(replay(*started, Answer::StepTaken));
        }
        let is_next = self.ended_attempts(name).is_some_and(|last| number > last)
            && [0, progress.links + 1].contains(&link);
        if !is_next || amount_idr != self.refunds[name].amount_idr {
            return Err(STALE);
        }
        progress.refusal_while_in_flight().map_or(Ok(()), Err)?;
        self.check_hold(name)?;
        let (next_payer, _) = self.next_payer(name);
        let attempt_payer = if link == 0 { RefundPayer::Automatic } else { RefundPayer::Portal };
        if next_payer != attempt_payer {
            return Err("REFUND_NOT_AUTOMATIC");
        }
        if self.exceeds_cap(amount_idr) {
            return Err("DAILY_CAP_REACHED");
        }
        Ok(self.open_attempt(
            place,
            name,
            AttemptSeen { number, link, amount_idr, ..AttemptSeen::default() },
        ))
    }

    pub(super) fn resend(
        &mut self,
        place: Place,
        name: &PaymentName,
        Resend { number, sends }: Resend,
    ) -> Decided {
        let attempt = self.progress(name).attempt_in("open", number).ok_or(STALE)?;
        let refund = &self.refunds[name];
        let is_still_due = refund.settled.is_none() && refund.amount_idr == attempt.amount_idr;
        if !is_still_due || attempt.sends != sends || !attempt.reference.is_empty() {
            return Err(STALE);
        }
        self.check_hold(name)?;
        let policy = &self.payouts.policy;
        if !self.is_automatic(name) || policy.dry_run || (attempt.link > 0 && !policy.payout_links)
        {
            return Err("REFUND_NOT_AUTOMATIC");
        }
        if self.doubt_of_order(name).is_some() {
            return Err("REFUND_NOT_AUTOMATIC");
        }
        // A request that is sent again on a later day also counts against that day's cap.
        if day_in_jakarta(attempt.sent_at_ms) < day_in_jakarta(self.now_ms) {
            if self.exceeds_cap(attempt.amount_idr) {
                return Err("DAILY_CAP_REACHED");
            }
            self.spend(attempt.amount_idr);
        }
        let sent = (sends + 1, self.now_ms);
        Ok(self.step(place, name, |it| {
            it.change_attempt(|attempt| (attempt.sends, attempt.sent_at_ms) = sent)
        }))
    }

    pub(super) fn accept(&mut self, place: Place, name: &PaymentName, accept: &Accept) -> Decided {
        let &Accept { number, link, amount_idr, .. } = accept;
        let reference = Text::from(accept.reference.as_str());
        if self.failure(name, &reference).is_some() {
            return Err("TRANSFER_FAILED");
        }
        // The gateway may accept an attempt that the ledger has already given up. The attempt is
        // then opened again.
        let is_paid = self.progress(name).attempt_in("paid", number).is_some();
        if self.ended_attempts(name).is_some_and(|last| number >= last.max(1)) && !is_paid {
            return Ok(self.open_attempt(
                place,
                name,
                AttemptSeen { number, link, amount_idr, reference, ..AttemptSeen::default() },
            ));
        }
        let attempt = self.progress(name).attempt_in("open", number).ok_or(STALE)?;
        if attempt.reference != reference && !(attempt.reference.is_empty() && attempt.link == link)
        {
            return Err(STALE);
        }
        if attempt.reference == reference {
            return Ok(replay(place, Answer::StepTaken));
        }
        Ok(self.step(place, name, |it| {
            it.change_attempt(|attempt| attempt.reference = reference);
            it.noted_obstacle = Text::new();
        }))
    }

    pub(super) fn note_attempt(
        &mut self,
        place: Place,
        name: &PaymentName,
        note: &Note,
    ) -> Decided {
        self.progress(name).attempt_in("open", note.number).ok_or(STALE)?;
        match note.fact.as_ref().ok_or("INVALID_FIELD")? {
            Fact::Obstacle(obstacle) if !obstacle.is_empty() && !is_stored(obstacle) => Err(STALE),
            Fact::Obstacle(obstacle) => {
                let obstacle = Text::from(obstacle.as_str());
                Ok(self.step_unless_repeated(place, name, |it| it.noted_obstacle = obstacle))
            }
            Fact::Recipient(digest) => {
                Ok(self.step_unless_repeated(place, name, |it| it.recipient = Some(*digest)))
            }
        }
    }

    pub(super) fn fail_attempt(
        &mut self,
        place: Place,
        name: &PaymentName,
        fail: &Fail,
    ) -> Decided {
        let progress = self.progress(name);
        let reference = fail.reference.as_str();
        if progress.attempt_in("failed", fail.number).is_some() {
            return Ok(replay(place, Answer::StepTaken));
        }
        let attempt = progress.attempt_in("open", fail.number).ok_or(STALE)?.clone();
        if attempt.sends != fail.sends
            || !["", reference].contains(&attempt.reference.as_str())
            || !is_stored(&fail.obstacle)
        {
            return Err(STALE);
        }
        let (day, spent_idr) = &mut self.payouts.spent;
        if *day == day_in_jakarta(attempt.sent_at_ms) {
            *spent_idr = (*spent_idr - attempt.amount_idr).max(0);
        }
        if !reference.is_empty() {
            self.remember_failure(place, name, reference);
        }
        Ok(self.step(place, name, |it| {
            it.change_attempt(|attempt| attempt.reference = reference.into());
            it.end_as_failed(&fail.obstacle);
        }))
    }

    pub(super) fn abandon(&mut self, place: Place, name: &PaymentName, number: u32) -> Decided {
        let progress = self.progress(name);
        if progress.attempt_in("abandoned", number).is_some() {
            return Ok(replay(place, Answer::StepTaken));
        }
        let attempt = progress.attempt_in("open", number).ok_or(STALE)?;
        if self.now_ms - attempt.sent_at_ms < ABANDON_AFTER_MS {
            return Err("ATTEMPT_OPEN");
        }
        Ok(self.step(place, name, |it| {
            it.end_attempt("abandoned");
            it.obstacle = "abandoned".into();
        }))
    }

    /// Records that the gateway paid a transfer. If the transfer was already recorded but this
    /// command ends its attempt, the command does not count as a replay.
    pub(super) fn record_payout(
        &mut self,
        place: Place,
        name: &PaymentName,
        paid: &RecordPayout,
    ) -> Reply {
        let reference = Text::from(paid.reference.as_str());
        let mut reverse =
            |stated| self.reverse(place, name, (&reference, ReversalKind::Refund, true), stated);
        let reply = match paid.amount {
            Some(Amount::AmountIdr(idr)) if paid.link > 0 => {
                self.pay_by_link(place, name, &reference, idr)
            }
            Some(Amount::AmountIdr(idr)) => reverse(ReversedAmount::Part(idr)),
            Some(Amount::TotalIdr(idr)) => reverse(ReversedAmount::Total(idr)),
            None => reverse(ReversedAmount::Rest),
        };
        if !reply.answer.has_effect() {
            return reply;
        }
        let ended = self.step_unless_repeated(place, name, |it| {
            if it.attempt_in("open", paid.number).is_some() {
                it.change_attempt(|attempt| attempt.reference = reference);
                it.end_attempt("paid");
            }
            it.links = it.links.max(paid.link);
        });
        if reply.replayed && !ended.replayed { ended } else { reply }
    }

    pub fn paid_links(&self, name: &PaymentName) -> &[Text] {
        self.payouts.paid_links.get(name).map_or(&[], Vec::as_slice)
    }

    /// Records a paid link, whose amount is what was due when the link was made. If less is due by
    /// now, the payout is recorded as a reversal instead of a settlement.
    fn pay_by_link(
        &mut self,
        place: Place,
        name: &PaymentName,
        reference: &Text,
        amount_idr: i64,
    ) -> Reply {
        if let Some(reply) = self.repeated_settlement(place, name, amount_idr, reference) {
            return reply;
        }
        let due_idr = self.refunds[name].due_idr();
        let known_links = self.paid_links(name).len();
        if !self.paid_links(name).contains(reference) {
            self.payouts.paid_links.entry(name.clone()).or_default().push(reference.clone());
        }
        if amount_idr <= due_idr && !self.has_reversal(name, reference) {
            if amount_idr == due_idr {
                self.settle(place, name, reference);
            } else {
                self.settle_part(place, name, reference, amount_idr);
            }
            return executed(place, Answer::RefundSettled);
        }
        let reply = self.reverse(
            place,
            name,
            (reference, ReversalKind::Refund, true),
            ReversedAmount::Part(amount_idr),
        );
        if reply.replayed || !reply.answer.has_effect() {
            self.payouts.paid_links.entry(name.clone()).or_default().truncate(known_links);
        }
        reply
    }
}
