//! The budget of request lines, which keeps a surge from flooding the log.
//!
//! Each kind of request has a reserve of lines that no other kind can use up, so a rare failure is
//! always logged. Beyond its reserve, a kind competes only with the others of its [`Class`].

use std::collections::BTreeMap;
use std::time::Instant;

use stampede_domain::portal::PortalName;

use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// A read that succeeded. It never gets its own line.
    Read,
    Write,
    /// A failure whose line would name no order or payment, or one that anyone may have chosen.
    Failure,
    /// A failure of a real order or payment.
    FailedPurchase,
}

impl Class {
    const COUNT: usize = Self::FailedPurchase as usize + 1;

    /// Returns the most lines of one kind, and of the whole class.
    const fn lines_max(self) -> (u32, u32) {
        match self {
            Self::Read => (0, 0),
            Self::Write | Self::Failure => {
                (limits::REQUEST_LINES_OF_KIND_MAX, limits::REQUEST_LINES_MAX)
            }
            Self::FailedPurchase => {
                (limits::PURCHASE_LINES_OF_KIND_MAX, limits::PURCHASE_LINES_MAX)
            }
        }
    }
}

/// Clients cannot invent a value for any of these fields, so the number of kinds is bounded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Kind {
    pub(super) class: Class,
    pub(super) method: &'static str,
    pub(super) outcome: &'static str,
    pub(super) reason: Option<&'static str>,
    pub(super) portal: Option<PortalName>,
    pub(super) is_drill: bool,
    /// A command of a batch, or a later finding about a request.
    pub(super) is_part: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    OwnLine,
    /// The request shares the log line `id`. `number` counts that line's requests, starting at 1.
    Shared {
        id: u64,
        number: u64,
    },
}

/// The requests of one [`limits::REQUEST_LOG_WINDOW`].
pub(super) struct Window {
    began: Option<Instant>,
    own_lines: [u32; Class::COUNT],
    kinds: BTreeMap<Kind, Used>,
}

#[derive(Default)]
struct Used {
    own_lines: u32,
    /// The shared line's id, and the number of requests that have shared it so far.
    shared: Option<(u64, u64)>,
}

impl Window {
    pub(super) const EMPTY: Self =
        Self { began: None, own_lines: [0; Class::COUNT], kinds: BTreeMap::new() };

    pub(super) fn next(&mut self, kind: Kind, now: Instant) -> Turn {
        let is_over = |began| now.saturating_duration_since(began) >= limits::REQUEST_LOG_WINDOW;
        if self.began.is_none_or(is_over) {
            *self = Self { began: Some(now), ..Self::EMPTY };
        }

        let (of_kind_max, of_class_max) = kind.class.lines_max();
        let of_class = &mut self.own_lines[kind.class as usize];
        let used = self.kinds.entry(kind).or_default();
        let has_room = used.own_lines < limits::REQUEST_LINES_RESERVED || *of_class < of_class_max;
        if has_room && used.own_lines < of_kind_max {
            used.own_lines += 1;
            *of_class += 1;
            return Turn::OwnLine;
        }

        let (id, number) = used.shared.get_or_insert_with(|| (new_id(), 0));
        *number += 1;
        Turn::Shared { id: *id, number: *number }
    }
}

/// Ids are random, because consecutive ones would tell the public how busy the seller is.
pub(super) fn new_id() -> u64 {
    getrandom::u64().unwrap_or_else(|_| stampede_base::clock::unix_ms())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(class: Class, portal: usize) -> Kind {
        Kind {
            class,
            method: "PlaceOrder",
            outcome: "",
            reason: None,
            portal: PortalName::new(&format!("p{portal}")).ok(),
            is_drill: false,
            is_part: false,
        }
    }

    fn own_lines(window: &mut Window, kind: Kind, requests: u32, now: Instant) -> u32 {
        (0..requests).map(|_| u32::from(window.next(kind, now) == Turn::OwnLine)).sum()
    }

    #[test]
    fn surge_shares_a_line_until_the_next_window() {
        let mut window = Window::EMPTY;
        let now = Instant::now();
        let shed = kind(Class::Failure, 0);
        assert_eq!(own_lines(&mut window, shed, 10_000, now), limits::REQUEST_LINES_OF_KIND_MAX);
        assert_eq!(own_lines(&mut window, kind(Class::Read, 0), 100, now), 0);
        assert_eq!(window.next(shed, now + limits::REQUEST_LOG_WINDOW), Turn::OwnLine);
    }

    #[test]
    fn hundred_refused_orders_a_second_are_logged_despite_other_floods() {
        let mut window = Window::EMPTY;
        let now = Instant::now();
        for portal in 0..20 {
            own_lines(&mut window, kind(Class::Write, portal), 2_000, now);
            own_lines(&mut window, kind(Class::Failure, portal), 2_000, now);
        }
        assert_eq!(own_lines(&mut window, kind(Class::FailedPurchase, 0), 6_000, now), 6_000);
    }

    #[test]
    fn class_is_bounded_and_a_rare_kind_keeps_its_reserve() {
        let mut window = Window::EMPTY;
        let now = Instant::now();
        let flood = |portal| {
            let kind = kind(Class::FailedPurchase, portal);
            own_lines(&mut window, kind, limits::PURCHASE_LINES_MAX, now)
        };
        let full = limits::PURCHASE_LINES_OF_KIND_MAX;
        let reserve = limits::REQUEST_LINES_RESERVED;
        assert_eq!([0, 1, 2, 3].map(flood), [full, full, reserve, reserve]);
    }
}
