//! Holder of a client that reconnects when the tool's certificates are replaced.

use parking_lot::Mutex;
use stampede_chaos_network::Renewal;

use super::NodeAddress;

/// Calls in flight finish on the old connection, which closes after the last of them.
pub struct Renewing<T> {
    connect: Box<dyn Fn() -> T + Send + Sync>,
    current: Mutex<(Renewal, T)>,
}

impl<T: Clone> Renewing<T> {
    pub fn new(
        address: &NodeAddress,
        connect: impl Fn(&NodeAddress) -> T + Send + Sync + 'static,
    ) -> Self {
        let renewal = Renewal::for_dialer(&address.door);
        let address = address.clone();
        let connect = move || connect(&address);
        Self { current: Mutex::new((renewal, connect())), connect: Box::new(connect) }
    }

    pub fn get(&self) -> T {
        let (renewal, client) = &mut *self.current.lock();
        if renewal.take() {
            *client = (self.connect)();
        }
        client.clone()
    }
}
