//! Proxy for one directed link: accepts connections from one node and forwards their bytes to
//! another, subject to the link's state.

use std::net::SocketAddr;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::Direction;
use crate::link_state::{LinkEffect, LinkMatrix, LinkState};

/// Bytes that are read at once.
const CHUNK_BYTES: usize = 16 * 1024;
/// Maximum number of chunks in flight. Together with the socket buffers, this limits how much a
/// sender can write into a cut.
const CHUNKS_IN_FLIGHT_MAX: usize = 64;

/// One direction of a link, as seen by the task that forwards its bytes.
#[derive(Clone)]
pub(super) struct DirectedLink {
    matrix: LinkMatrix,
    direction: Direction,
}

impl DirectedLink {
    pub(super) fn new(matrix: LinkMatrix, direction: Direction) -> Self {
        Self { matrix, direction }
    }

    /// Returns the generator for per-chunk jitter. Its seed depends only on the direction.
    fn random(&self) -> ChaCha8Rng {
        let (from, to) = self.direction;
        ChaCha8Rng::seed_from_u64(u64::from(from) << 16 | u64::from(to))
    }

    /// Returns the arrival time of data sent now, unless a cut delays it.
    fn due(&self, random: &mut ChaCha8Rng) -> Instant {
        match self.matrix.state(self.direction) {
            LinkState::Free | LinkState::Cut | LinkState::Reset => Instant::now(),
            LinkState::Impaired(by) => {
                self.matrix.record(self.direction, LinkEffect::Late);
                Instant::now() + by.delay + by.jitter.mul_f64(random.random())
            }
        }
    }

    async fn until_open(&self) {
        if self.matrix.state(self.direction) == LinkState::Cut {
            self.matrix.record(self.direction, LinkEffect::Cut);
            self.matrix.until_open(&[self.direction]).await;
        }
    }
}

/// Accepts and forwards connections until it is dropped.
pub(super) async fn serve(
    listener: TcpListener,
    target: SocketAddr,
    forward: DirectedLink,
    backward: DirectedLink,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                // Ignore a connection that closed before it was accepted.
                if let Ok((dialled, _)) = accepted {
                    connections.spawn(proxy_connection(dialled, target, forward.clone(), backward.clone()));
                }
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn proxy_connection(
    mut dialled: TcpStream,
    target: SocketAddr,
    forward: DirectedLink,
    backward: DirectedLink,
) {
    // A TCP handshake needs both directions. A cut that holds it up counts as a hit.
    tokio::join!(forward.until_open(), backward.until_open());
    forward.matrix.until_open(&[forward.direction, backward.direction]).await;
    let Ok(mut accepted) = TcpStream::connect(target).await else {
        // Returning closes the connection, which tells the dialling node that its peer is down.
        return;
    };
    // Turn off Nagle's algorithm, so that the only delay is the one that a fault adds.
    let _ = dialled.set_nodelay(true);
    let _ = accepted.set_nodelay(true);
    let reset = forward.clone();
    let (dialled_read, dialled_write) = dialled.split();
    let (accepted_read, accepted_write) = accepted.split();
    let carried = async {
        tokio::join!(
            pump(dialled_read, accepted_write, forward),
            pump(accepted_read, dialled_write, backward)
        )
    };
    tokio::select! {
            biased;
            () = reset.matrix.until_reset(reset.direction) => {
                reset.matrix.record(reset.direction, LinkEffect::Reset);
                // Zero linger makes each close a reset. It fails harmlessly on a closed connection.
                let _ = dialled.set_zero_linger();
    let _ = accepted.set_zero_linger();
            }
            _ = carried => {}
        }
}

/// Forwards until the sender closes, and then closes the receiver's side.
async fn pump(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, link: DirectedLink) {
    let (sent, mut arriving) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_IN_FLIGHT_MAX);
    let read = async {
        let mut buffer = vec![0; CHUNK_BYTES];
        let mut random = link.random();
        while let Ok(length) = from.read(&mut buffer).await
            && length > 0
        {
            if sent.send((link.due(&mut random), buffer[..length].to_vec())).await.is_err() {
                break;
            }
        }
        drop(sent);
    };
    let write = async {
        while let Some((due, chunk)) = arriving.recv().await {
            tokio::time::sleep_until(due).await;
            link.until_open().await;
            if to.write_all(&chunk).await.is_err() {
                break;
            }
        }
        link.until_open().await;
        let _closed = to.shutdown().await;
        // Unblock the reader if it is waiting for buffer space.
        arriving.close();
    };
    tokio::join!(read, write);
}
