//! What the proposer holds: who waits and what is under way. Who is let in, and who goes together.

use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::InstantOf;
use openraft::{AsyncRuntime, Instant};

use super::in_flight::{Flight, Flights, Under};
use super::priority_queue::{Lines, StreamOrder, Turn};
use super::request::{Call, Formed};
use crate::consensus::api::RetryReason;
use crate::consensus::types::TypeConfig;
use crate::limits;

pub(crate) struct Queue<RT: AsyncRuntime> {
    pub(crate) lines: Lines<RT>,
    pub(crate) flights: Flights,
    /// After an attempt that did nothing, so that it is not repeated in a tight loop.
    pub(crate) paused_until: Option<InstantOf<TypeConfig<RT>>>,
    /// When those whose time was over were last removed.
    pub(crate) swept_at: Option<InstantOf<TypeConfig<RT>>>,
    /// Why the last attempt did nothing, if it did nothing, and the leader and the term that it was made under.
    pub(crate) last_failure: Option<(RetryReason, Under)>,
    pub(crate) stopped: Option<String>,
}

/// Taken out of the lines at once.
pub(crate) struct Taken<RT: AsyncRuntime> {
    pub(crate) formed: Formed<RT>,
    /// None: there was nothing to propose, or no room for it.
    pub(crate) flight: Option<Flight>,
    /// Their time was over.
    pub(crate) expired: Vec<Call<RT>>,
}

impl<RT: AsyncRuntime> Queue<RT> {
    pub(crate) fn new() -> Self {
        Self {
            lines: Lines::new(),
            flights: Flights::default(),
            paused_until: None,
            swept_at: None,
            last_failure: None,
            stopped: None,
        }
    }

    /// `reads_are_shed`: there is no room for more of them.
    ///
    /// # Errors
    /// Why it is turned away.
    pub(crate) fn let_in(
        &mut self,
        call: Call<RT>,
        stream: Option<&StreamOrder>,
        reads_are_shed: bool,
    ) -> Result<(), RetryReason> {
        if self.stopped.is_some() {
            return Err(RetryReason::Draining);
        }
        let is_shed = call.class.is_below_reads() && reads_are_shed;
        if is_shed || self.lines.commands() >= call.class.queue_commands_max() {
            return Err(RetryReason::Overloaded);
        }
        self.lines.push(call, stream);
        Ok(())
    }

    /// Those who go together to this leader now; `here`: to this node. `waited` is told of each for how long.
    pub(crate) fn take(
        &mut self,
        under: Under,
        here: bool,
        entries_in_flight_max: usize,
        waited: impl Fn(Duration),
    ) -> Taken<RT> {
        let now = TypeConfig::<RT>::now();
        let mut taken = Taken { formed: Formed { calls: Vec::new(), commands: 0 }, flight: None, expired: Vec::new() };
        if self.paused_until.is_some_and(|until| until > now) {
            return taken;
        }
        let formed = &mut taken.formed;
        let mut open = self.flights.open(under, here, entries_in_flight_max);
        let fits = |formed: &Formed<RT>, call: &Call<RT>| {
            formed.calls.is_empty() || formed.commands + call.count <= limits::BATCH_COMMANDS_MAX
        };
        while let Some(call) = self.lines.next(open, |call| fits(formed, call)) {
            if call.deadline <= now {
                taken.expired.push(call);
                continue;
            }
            if !call.progress.propose() {
                continue;
            }
            waited(now.saturating_duration_since(call.queued_at));
            if !here {
                open = open.only(call.line());
            }
            formed.commands += call.count;
            formed.calls.push(call);
        }
        formed.calls.iter_mut().filter_map(|call| call.turn.as_mut()).for_each(Turn::leave);
        if let Some(first) = formed.calls.first() {
            let flight = Flight { under, here, line: first.line(), of_streams: formed.is_of_streams() };
            self.flights.take_off(flight);
            taken.flight = Some(flight);
        }
        taken
    }
}
