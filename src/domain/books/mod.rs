//! The books: what each command moved, in rupiah by gateway and in stamps by series.
//!
//! A [`Movement`] belongs to the day of its log entry, and never changes. A correction or a bounce
//! is a new movement. Ledger time never goes back, so a day that has ended gains no movement.
//!
//! The books are derived data. No rule reads them, and the state digest does not cover them.
//!
//! - Payments and stampings are *routine*: there are millions, and their audit records say all that
//!   they moved ([`Executed::routine_movement`]).
//! - Any other movement is *measured*, as the change of the totals and of a series
//!   ([`Executed::measured_movement`]). A new rule therefore needs no code here.
//! - Earlier releases measured nothing, so [`Backfill`] works their movements out afterwards.
//!
//! [`Executed::routine_movement`]: crate::Executed::routine_movement
//! [`Executed::measured_movement`]: crate::Executed::measured_movement

mod amounts;
mod backfill;
mod cash;
mod executed;
mod movement;
mod position;
mod sums;

pub use amounts::Amounts;
pub use backfill::Backfill;
pub use cash::{CashAccount, CashFlow};
pub use movement::{Movement, MovementKind};
pub use sums::{Book, Books, Holder, Line, Sum, Sums, match_totals};
