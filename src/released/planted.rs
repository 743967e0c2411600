//! The released paths below `stampede::planted`.

pub use stampede_base::planted::{Bug, FIRST, LAST, VARIABLE, chosen, is};
