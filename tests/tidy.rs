//! Conventions of the code base that rustfmt and clippy do not check.
#![allow(clippy::unwrap_used, unreachable_pub, reason = "a failed unwrap is a failed test")]

mod tidy {
    mod catch_alls;
    mod cycles;
    mod features;
    mod layers;
    mod links;
    mod log_events;
    mod source;
    mod test_groups;
    mod wording;
}
