//! Automatic refunds on real nodes, against mocks of the gateways. The mocks' books decide whether
//! a refund was paid once. Related cases share a cluster, with a payment each.

mod doubts;
mod guards;
mod lag;
mod links;
mod look_ups;
mod outcomes;
mod products;
mod refusals;
mod second_payments;
mod shop;
