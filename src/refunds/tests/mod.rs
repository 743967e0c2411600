//! Tests of the whole engine in one process.

mod gateways;
mod links;
mod node;
mod random_faults;
mod second_payments;
mod shop;
