//! PDF stamping: one incremental update that adds a visible label and a PAdES signature to a file.
//!
//! The original's bytes are never rewritten, so its signatures and its digest stay valid. The work
//! has two steps, so that no stamp is used on a file that cannot take it:
//!
//! 1. [`plan`] parses the file, places the label, and makes every refusal. It is the only code that
//!    parses a document, and the sealer runs it in a worker process.
//! 2. [`Plan::seal`] writes the incremental update from the plan and the stamp. It cannot refuse.
//!
//! The module does no I/O and has no clock or randomness: the same input gives the same bytes.
//! [`find_stamps`] locates stamps for verification, by a byte search that the public page repeats.

mod encryption;
mod file;
mod form;
mod label;
mod layout;
mod length;
mod lettering;
pub mod limits;
mod page;
mod placement;
mod planning;
mod planted;
mod rejection;
mod repair;
mod revision;
mod search;
mod sections;
mod signer;
mod stamps;
mod syntax;
#[cfg(test)]
mod tests;
mod update;

pub use label::Label;
pub(crate) use layout::Layout;
pub use length::Length;
pub(crate) use placement::Placement;
pub use planning::{Request, plan};
pub use rejection::{Rejection, RejectionKind};
pub use revision::original_length;
pub use signer::Signer;
pub use stamps::{FoundStamp, find_stamps, is_preview};
pub use update::{Original, Plan, Update};
