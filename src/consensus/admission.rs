//! Admission control for the proposer's priority queue: load shedding by priority class.
//!
//! Payments are shed last. A buyer whose order is shed only has to retry, but a buyer whose payment
//! is shed has paid and has no stamps.
//!
//! A request is shed if the commands queued in *all* lanes have reached the limit of its class. A
//! higher class has a higher limit. So whenever a request is admitted, a higher-priority request of
//! any size would be admitted too. An admitted request exceeds its limit by at most
//! `BATCH_COMMANDS_MAX` commands.
//!
//! A request that mixes payments with other commands has the limit of new orders. Otherwise a
//! thousand orders could use the capacity reserved for payments by including one payment. To be
//! shed last, send payments alone.
//!
//! Queued payments count against each limit first, and the portals share the rest fairly
//! (`fair_share`). So a portal that fills the queue gets only its own requests shed, lowest class
//! first. All callers without a portal's credentials count as one portal.
//!
//! The leader classifies a forwarded batch by its contents and does not rely on the follower. If it
//! sheds the batch, the follower rejects the requests at once. The leader cannot tell coalesced
//! orders from client batches, so both have the limit of new orders. A batch with the commands of
//! several portals is admitted if any of those portals has room. The excess is small, because a
//! follower has few batches in flight.
//!
//! Most overload is shed earlier: the adaptive concurrency limit in `api::admission` admits
//! only as many new orders as complete in time.
//!
//! Reads are shed after new orders and before stamping. They have their own limit
//! (`READS_WAITING_MAX`) because they wait elsewhere and do not use the log. While that limit is
//! reached, new orders and batches are shed too.

use stampede_base::metrics::{Counter, Gauge};
use stampede_domain::portal::PortalName;
use stampede_domain::{Action, Caller, Command, Role};
use strum::IntoStaticStr;

use super::fair_share::Shares;
use crate::limits;

/// The requests that flow control slows.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Throttle {
    #[default]
    Off,
    Batches,
    BatchesAndOrders,
}

/// Priority class of a request, highest first. The lowest class is shed first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum PriorityClass {
    /// Payments and refund settlements, whose money has already moved. Operator commands are in
    /// this class too: they are rare, and a command that opens new stock must not wait behind
    /// orders.
    Confirmation,
    /// One command on an existing order: stamp, void or cancel.
    Stamping,
    /// One new order, or several commands of which only some are confirmations.
    NewOrder,
    /// Several commands and no confirmation. A client that batches is not in a hurry.
    Batch,
}

impl PriorityClass {
    pub const ALL: [Self; 4] = [Self::Confirmation, Self::Stamping, Self::NewOrder, Self::Batch];

    pub fn for_commands(commands: &[Command]) -> Self {
        match commands {
            all if all.iter().all(Command::is_confirmation) => Self::Confirmation,
            [one] if places_order(one) => Self::NewOrder,
            [_] => Self::Stamping,
            several if several.iter().any(Command::is_confirmation) => Self::NewOrder,
            _ => Self::Batch,
        }
    }

    /// Classifies a batch of requests that a follower admitted and forwarded together.
    pub(super) fn for_forwarded(commands: &[Command]) -> Self {
        if commands.iter().all(Command::is_confirmation) {
            Self::Confirmation
        } else if commands.iter().any(places_order) {
            Self::NewOrder
        } else {
            Self::Stamping
        }
    }

    /// Whether this class is shed whenever reads are.
    pub fn is_shed_with_reads(self) -> bool {
        self >= Self::NewOrder
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Queue depth, in commands over all lanes, at which a request of this class is shed.
    #[must_use]
    pub(crate) fn queue_commands_max(self) -> usize {
        match self {
            Self::Confirmation => limits::QUEUE_COMMANDS_MAX,
            Self::Stamping => limits::QUEUE_STAMPING_COMMANDS_MAX,
            Self::NewOrder => limits::QUEUE_NEW_ORDER_COMMANDS_MAX,
            Self::Batch => limits::QUEUE_BATCH_COMMANDS_MAX,
        }
    }
}

/// Whether the request is rejected when disk space is low: it places orders and carries no
/// confirmation. Orders that come with a payment are admitted with it.
pub(super) fn is_new_work(commands: &[Command]) -> bool {
    commands.iter().any(places_order) && !commands.iter().any(Command::is_confirmation)
}

/// Returns the number of commands that each portal gave.
pub(super) fn portals_of(commands: &[Command]) -> Shares<PortalName> {
    let mut portals = Shares::default();
    commands.iter().for_each(|command| portals.add(portal_of(command), 1));
    portals
}

/// Returns the portal with the most commands in a request. The request waits in that portal's
/// lanes.
pub(super) fn main_portal(commands: &[Command], from_peer: bool) -> PortalName {
    let portal = match from_peer {
        true => portals_of(commands)
            .holders()
            .max_by_key(|(_, commands)| *commands)
            .map(|(portal, _)| portal),
        // All commands of a client's request have the same caller, so check only the first.
        false => commands.first().map(portal_of),
    };
    portal.unwrap_or(PortalName::NONE)
}

/// Returns the portal that gave the command. The caller's name decides, not the account id, because
/// all batches of a stream must stay in one portal's lanes to keep their order.
fn portal_of(command: &Command) -> PortalName {
    let name =
        command.caller.as_ref().filter(|caller| caller.role == Role::Portal).map(Caller::name);
    name.and_then(|name| PortalName::new(name).ok()).unwrap_or(PortalName::NONE)
}

pub fn places_order(command: &Command) -> bool {
    matches!(command.action, Action::PlaceOrder { .. })
}

/// One request counter per priority class.
#[derive(Debug, Default)]
pub struct ClassCounters([Counter; PriorityClass::ALL.len()]);

impl ClassCounters {
    #[must_use]
    pub fn of(&self, class: PriorityClass) -> &Counter {
        &self.0[class as usize]
    }
}

/// Number of queued commands in each lane of the priority queue.
#[derive(Debug, Default)]
pub struct QueueDepths([Gauge; PriorityClass::ALL.len()]);

impl QueueDepths {
    pub(super) fn set(&self, commands: [usize; PriorityClass::ALL.len()]) {
        self.0.iter().zip(commands).for_each(|(lane, commands)| lane.set(commands));
    }

    #[must_use]
    pub fn of(&self, lane: PriorityClass) -> u64 {
        self.0[lane as usize].get()
    }

    /// Total over all lanes.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.iter().map(Gauge::get).sum()
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::{
        AccountId, Gateway, OrderId, PaymentId, PaymentName, PaymentReport, Quantity, Rupiah,
        SeriesCode,
    };

    use super::*;

    fn order() -> OrderId {
        OrderId::from_bytes([7; 16])
    }

    fn place() -> Command {
        let account = AccountId::new("portal").expect("valid");
        let series = SeriesCode::new("A24").expect("valid");
        Action::PlaceOrder {
            order: order(),
            account,
            series,
            quantity: Quantity::new(1).expect("valid"),
        }
        .into()
    }

    fn pay() -> Command {
        let gateway = Gateway::new("midtrans").expect("valid");
        let payment_id = PaymentId::new("p").expect("valid");
        let payment = PaymentName { gateway, payment_id };
        PaymentReport::new(payment, order(), Rupiah::payment(10_000).expect("valid")).into()
    }

    #[test]
    fn request_is_classified_by_its_commands() {
        let cancel = || Command::new(Action::CancelOrder { order: order() });
        for (commands, class) in [
            (vec![pay()], PriorityClass::Confirmation),
            (vec![pay(), pay()], PriorityClass::Confirmation),
            (vec![Command::new(Action::ExpireOrders { limit: 1 })], PriorityClass::Confirmation),
            (vec![cancel()], PriorityClass::Stamping),
            (vec![place()], PriorityClass::NewOrder),
            (vec![place(), pay()], PriorityClass::NewOrder),
            (vec![cancel(), pay()], PriorityClass::NewOrder),
            (vec![place(), place()], PriorityClass::Batch),
            (vec![cancel(), cancel()], PriorityClass::Batch),
        ] {
            assert_eq!(PriorityClass::for_commands(&commands), class, "{commands:?}");
        }
    }

    #[test]
    fn forwarded_batch_takes_the_class_of_its_lowest_command() {
        let cancel = || Command::new(Action::CancelOrder { order: order() });
        for (commands, class) in [
            (vec![pay(), pay()], PriorityClass::Confirmation),
            (vec![cancel()], PriorityClass::Stamping),
            (vec![cancel(), cancel(), pay()], PriorityClass::Stamping),
            (vec![place()], PriorityClass::NewOrder),
            (vec![pay(), place(), cancel()], PriorityClass::NewOrder),
        ] {
            assert_eq!(PriorityClass::for_forwarded(&commands), class, "{commands:?}");
        }
    }

    #[test]
    fn new_work_places_orders_and_carries_no_confirmation() {
        let cancel = || Command::new(Action::CancelOrder { order: order() });
        let new = [vec![place()], vec![place(), place()], vec![cancel(), place()]];
        let rest = [
            vec![pay()],
            vec![place(), pay()],
            vec![cancel()],
            vec![cancel(), cancel()],
            vec![Command::new(Action::ExpireOrders { limit: 1 })],
        ];
        assert!(new.iter().all(|commands| is_new_work(commands)));
        assert!(!rest.iter().any(|commands| is_new_work(commands)));
    }

    #[test]
    fn queue_limits_are_nested_by_priority() {
        assert!(
            PriorityClass::ALL.is_sorted_by(
                |higher, lower| higher.queue_commands_max() > lower.queue_commands_max()
            )
        );
        assert!(
            PriorityClass::Batch.queue_commands_max() >= 2 * limits::STREAM_COMMANDS_IN_FLIGHT_MAX
        );
    }
}
