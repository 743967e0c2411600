//! Changes of the members, of their addresses and of the feature level.

mod addresses;
mod changes;
pub(crate) mod level_survey;
pub(crate) mod levels;
pub mod plan;
