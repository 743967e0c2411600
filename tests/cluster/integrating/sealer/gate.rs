//! Proxy between a sealer and a node that holds back one call, or its response. It finds the call
//! by bytes of its message, which plaintext gRPC leaves as they are.

use std::sync::{Arc, OnceLock};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::harness::until;
use crate::support::proxy::background_runtime;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Held {
    Call,
    Response,
}

#[derive(Default)]
struct State {
    rule: Option<(Vec<u8>, Held)>,
    was_found: bool,
}

pub(super) struct Gate {
    pub(super) address: String,
    state: watch::Sender<State>,
    /// Dropping it closes the listener and every connection.
    _runtime: Runtime,
}

impl Gate {
    pub(super) fn start(node: String) -> Self {
        let runtime = background_runtime();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = watch::Sender::new(State::default());
        let shared = state.clone();
        runtime.spawn(async move {
            while let Ok((sealer, _)) = listener.accept().await {
                let [(from_sealer, to_sealer), (from_node, to_node)] =
                    [sealer, TcpStream::connect(&node).await.unwrap()].map(|it| {
                        it.set_nodelay(true).unwrap();
                        it.into_split()
                    });
                let has_call = Arc::new(OnceLock::new());
                tokio::spawn(forward(
                    from_sealer,
                    to_node,
                    Held::Call,
                    shared.clone(),
                    has_call.clone(),
                ));
                tokio::spawn(forward(
                    from_node,
                    to_sealer,
                    Held::Response,
                    shared.clone(),
                    has_call,
                ));
            }
        });
        Self { address, state, _runtime: runtime }
    }

    pub(super) fn hold(&self, bytes: &[u8], held: Held) {
        self.state.send_replace(State { rule: Some((bytes.to_vec(), held)), was_found: false });
    }

    pub(super) fn until_called(&self) {
        until("the call has reached the gate", || self.state.borrow().was_found);
    }

    pub(super) fn release(&self) {
        self.state.send_replace(State::default());
    }
}

/// Forwards one direction. `has_call` is set once the call has come on this connection.
async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    carried: Held,
    state: watch::Sender<State>,
    has_call: Arc<OnceLock<Held>>,
) {
    let mut buffer = vec![0; 64 * 1024];
    while let Ok(read @ 1..) = from.read(&mut buffer).await {
        let bytes = &buffer[..read];
        state.send_if_modified(|state| {
            let found = state
                .rule
                .as_ref()
                .filter(|(wanted, _)| bytes.windows(wanted.len()).any(|window| window == wanted));
            let Some((_, held)) = found.filter(|_| carried == Held::Call) else { return false };
            has_call.get_or_init(|| *held);
            state.was_found = true;
            true
        });
        if has_call.get() == Some(&carried) {
            let _ = state.subscribe().wait_for(|state| !state.was_found).await;
        }
        if to.write_all(bytes).await.is_err() {
            return;
        }
    }
}
