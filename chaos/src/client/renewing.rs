//! Holder of a client that reconnects when the tool's certificates are replaced.

use parking_lot::Mutex;

use super::NodeAddress;
use crate::host::network::Renewal;

/// Calls in flight finish on the old connection, which closes after the last of them.
pub(crate) struct Renewing<T> {
    connect: Box<dyn Fn() -> T + Send + Sync>,
    current: Mutex<(Renewal, T)>,
}

impl<T: Clone> Renewing<T> {
    pub(crate) fn new(
        address: &NodeAddress,
        connect: impl Fn(&NodeAddress) -> T + Send + Sync + 'static,
    ) -> Self {
        let renewal = Renewal::of(&address.door);
        let address = address.clone();
        let connect = move || connect(&address);
        Self { current: Mutex::new((renewal, connect())), connect: Box::new(connect) }
    }

    pub(crate) fn get(&self) -> T {
        let (renewal, client) = &mut *self.current.lock();
        if renewal.take() {
            *client = (self.connect)();
        }
        client.clone()
    }
}
