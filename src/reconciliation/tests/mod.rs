//! Statements with invented rows: reading them, and comparing them with payments.

mod comparing;
mod reading;
