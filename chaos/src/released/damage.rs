//! The released paths below `stampede_chaos::damage`.

pub use stampede_chaos_host::bit_flip::{BitFlips, BitFlips as Damage, tear};
