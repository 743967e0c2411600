//! TCP proxy on loopback that delays bytes. Like a host name, it can be pointed at another node
//! without affecting open connections.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// Returns a runtime whose tasks go on while the test's thread blocks.
pub(crate) fn background_runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

pub(crate) struct Proxy {
    pub(crate) address: String,
    target: Arc<Mutex<String>>,
    round_trip: Arc<Mutex<Duration>>,
    /// Dropping it closes the listener and every connection.
    _runtime: Runtime,
}

impl Proxy {
    pub(crate) fn start(target: String, round_trip: Duration) -> Self {
        let runtime = background_runtime();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let target = Arc::new(Mutex::new(target));
        let current = target.clone();
        let round_trip = Arc::new(Mutex::new(round_trip));
        let delay = round_trip.clone();
        runtime.spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                let target = current.lock().clone();
                let Ok(node) = TcpStream::connect(target).await else { continue };
                let [(from_caller, to_caller), (from_node, to_node)] =
                    [caller, node].map(|stream| {
                        stream.set_nodelay(true).unwrap();
                        stream.into_split()
                    });
                forward(from_caller, to_node, delay.clone());
                forward(from_node, to_caller, delay.clone());
            }
        });
        Self { address, target, round_trip, _runtime: runtime }
    }

    pub(crate) fn set_round_trip(&self, round_trip: Duration) {
        *self.round_trip.lock() = round_trip;
    }

    pub(crate) fn point_at(&self, target: String) {
        *self.target.lock() = target;
    }
}

/// Reads on while earlier bytes wait, so that delays do not add up.
fn forward(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, round_trip: Arc<Mutex<Duration>>) {
    let (queue, mut queued) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut buffer = vec![0; 64 * 1024];
        while let Ok(read @ 1..) = from.read(&mut buffer).await {
            let delay = *round_trip.lock() / 2;
            if queue.send((Instant::now() + delay, buffer[..read].to_vec())).is_err() {
                return;
            }
        }
    });
    tokio::spawn(async move {
        while let Some((due, bytes)) = queued.recv().await {
            sleep_until(due).await;
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
    });
}
