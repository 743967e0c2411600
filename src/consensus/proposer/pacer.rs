//! Token buckets that limit the rate of the lanes which flow control slows.

use super::priority_queue::Eligibility;
use crate::admission::PriorityClass;
use crate::admission::Throttle;
use crate::limits;

/// The commands that each lane may still send, or `None` if the lane is not slowed. A request is
/// never split, so a lane can be in debt.
#[derive(Default)]
pub(crate) struct Pacer([Option<isize>; PriorityClass::ALL.len()]);

impl Pacer {
    /// Grants the commands of one `FITNESS_INTERVAL`.
    pub(crate) fn refill(&mut self, throttle: Throttle) {
        let batch_grant = if throttle == Throttle::BatchesAndOrders {
            limits::SLOWEST_BATCH_COMMANDS
        } else {
            limits::SLOWED_BATCH_COMMANDS
        };

        for (lane, slowed_from, grant) in [
            (PriorityClass::Batch, Throttle::Batches, batch_grant),
            (PriorityClass::NewOrder, Throttle::BatchesAndOrders, limits::SLOWED_ORDER_COMMANDS),
        ] {
            let tokens = &mut self.0[lane as usize];
            let debt = tokens.unwrap_or(0).min(0);
            *tokens = (throttle >= slowed_from).then_some(debt + grant);
        }
    }

    pub(crate) fn charge(&mut self, lane: PriorityClass, commands: usize) {
        if let Some(tokens) = &mut self.0[lane as usize] {
            *tokens = tokens.saturating_sub_unsigned(commands);
        }
    }

    /// Closes the first lane without tokens, and all lower ones. A stream's later batch may wait in
    /// a lower lane, and must not overtake.
    pub(crate) fn restrict(&self, eligible: &mut Eligibility) {
        let spent = self.0.iter().position(|tokens| tokens.is_some_and(|tokens| tokens <= 0));
        if let Some(lane) = spent {
            eligible.lanes[lane..].fill(false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_slowed_further_once_orders_are_slowed() {
        let granted = |throttle| {
            let mut pacer = Pacer::default();
            pacer.refill(throttle);
            pacer.0[PriorityClass::Batch as usize]
        };

        let levels = [Throttle::Off, Throttle::Batches, Throttle::BatchesAndOrders];
        assert_eq!(levels.map(granted), [None, Some(400), Some(100)]);
    }
}
