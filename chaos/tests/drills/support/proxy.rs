//! Loopback proxies that a command can cut: the file `cut-1-2` holds back traffic from node 1 to 2.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

/// Polling interval of the file.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A set of proxies, which stop when it is dropped.
pub struct Relays {
    folder: PathBuf,
    runtime: Runtime,
}

impl Relays {
    pub fn new(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), runtime: Runtime::new().unwrap() }
    }

    /// Returns the address at which `from` must dial `to`, which listens on `peer`.
    pub fn dial(&self, from: usize, to: usize, peer: SocketAddr) -> SocketAddr {
        let listener = self.runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).unwrap();
        let address = listener.local_addr().unwrap();
        let cuts = [format!("cut-{from}-{to}"), format!("cut-{to}-{from}")]
            .map(|name| self.folder.join(name));
        self.runtime.spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                tokio::spawn(relay(caller, peer, cuts.clone()));
            }
        });
        address
    }
}

async fn relay(
    mut caller: TcpStream,
    peer: SocketAddr,
    [forth, back]: [PathBuf; 2],
) -> io::Result<()> {
    let mut node = TcpStream::connect(peer).await?;
    caller.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let (from_caller, to_caller) = caller.split();
    let (from_node, to_node) = node.split();
    tokio::select! {
        ended = carry(from_caller, to_node, &forth) => ended,
        ended = carry(from_node, to_caller, &back) => ended,
    }
}

async fn carry(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, cut: &Path) -> io::Result<()> {
    let mut bytes = vec![0; 1 << 16];
    loop {
        let count = from.read(&mut bytes).await?;
        if count == 0 {
            return Ok(());
        }
        while cut.exists() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        to.write_all(&bytes[..count]).await?;
    }
}
