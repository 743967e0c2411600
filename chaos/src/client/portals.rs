//! The connections of the portals that have an API key of their own.
//!
//! These connections carry a portal's unary orders, its batches and its feed. A node divides its
//! capacity for new orders among the API keys. Every other call is anonymous, or is made as an
//! admin if the cluster has TLS, and so may touch any portal's orders.

use hyper::header::HeaderValue;
use stampede_chaos_history::Request;
use stampede_chaos_model::portal_of;
use stampede_chaos_network::External;

use super::unary::Unary;
use super::{Channel, Client, NodeAddress, NodeClient, Renewing, channel};

impl Client {
    /// `keys` has each portal's name and the value of its `authorization` header.
    pub fn connect_portals(&mut self, addresses: &[NodeAddress], keys: &[(String, HeaderValue)]) {
        for (node, address) in self.nodes.iter_mut().zip(addresses) {
            let connect = |(name, key): &(String, HeaderValue)| {
                let mut dialer = address.door.clone();
                dialer.external =
                    Some(External { authorization: Some(key.clone()), ..External::default() });
                (name.clone(), Renewing::new(address, move |to| channel(&to.client, &dialer)))
            };
            node.portals = keys.iter().map(connect).collect();
        }
    }

    /// A portal's connection to each node.
    pub fn channels_of(&self, portal: &str) -> Vec<Channel> {
        self.nodes.iter().filter_map(|node| node.portals.get(portal).map(Renewing::get)).collect()
    }
}

impl NodeClient {
    /// The clients for this request: a new order goes through its portal's connection, if any.
    pub(crate) fn unary_for(&self, request: &Request) -> Unary {
        let Request::PlaceOrder { account, .. } = request else { return self.unary.get() };
        match self.portals.get(portal_of(account)) {
            Some(channel) => self.unary.get().through(channel.get()),
            None => self.unary.get(),
        }
    }
}
