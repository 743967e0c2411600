//! Planted bugs that need code of their own in the consensus layer; see [`stampede_base::planted`].

pub(super) mod early_reply;
pub(super) mod local_refund;
pub(super) mod unfenced_block;
