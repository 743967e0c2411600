//! What every part of a node works on.

pub(crate) mod gate;
pub(crate) mod restored;
