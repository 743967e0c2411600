//! Link sidecar: a process in a deployed node's network namespace that impairs what the node sends
//! to one peer.
//!
//! It routes those packets to a TUN device, applies the switch's filter, and sends the rest through
//! the original interface. Unlike with netem, nothing can be left behind: the kernel removes the
//! device and its route however the process ends. It also works on kernels without netem.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures_util::future::BoxFuture;
use nix::libc;
use nix::sys::stat::{Mode, SFlag, makedev, mknod};
use socket2::{Domain, SockAddr, Socket, Type};
use stampede_chaos_scenario::Share;
use stampede_chaos_util::{say, say_aside};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::delay_queue::{self, DELAYED_PACKETS_MAX, DelayedPacket};
use super::packet_filter::PacketFilter;
use super::{MTU_BYTES, destination};
use crate::tun::{self, Tun};
use crate::{Impairment, LinkState, routes};

/// The line on standard output which says that the link is impaired.
pub const READY: &str = "impaired";

/// Impairs the packets to `address`, until `lifetime` is over or [`stop`] is called for `peer`.
///
/// # Errors
/// The process lacks `NET_ADMIN` or `NET_RAW`, or the link is impaired already.
pub fn run(
    peer: &str,
    address: Ipv4Addr,
    impairment: Impairment,
    lifetime: Duration,
) -> BoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        let stops = UnixListener::bind(socket_name(peer))
            .with_context(|| format!("the link to {peer} has another sidecar"))?;
        let interface = routes::interface_to(address)?;
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(libc::IPPROTO_RAW.into()))
            .context("opening a raw socket")?;
        // Bind to the original interface. Otherwise the forwarded packets would follow the new
        // route back into the TUN device.
        socket.bind_device(Some(interface.as_bytes()))?;
        socket.set_nonblocking(true)?;
        create_tun_file().with_context(|| format!("creating {}", tun::DEVICE))?;
        let name = format!("drill-{:08x}", address.to_bits());
        let tun = Tun::new(tun::open_temporary(&name).context("creating a TUN device")?)?;
        routes::divert(address, &interface, &name, u32::try_from(MTU_BYTES)?)?;
        say!("{READY}");
        let (queue, queued) = mpsc::channel(DELAYED_PACKETS_MAX);
        let to = SockAddr::from(SocketAddrV4::new(address, 0));
        tokio::select! {
            result = filter(&tun, (peer, address), impairment, queue) => Ok(result?),
            () = delay_queue::deliver(queued, |packet| socket.send_to(packet, &to).map(drop)) => Ok(()),
            () = sleep(lifetime) => Ok(()),
            _stop = stops.accept() => Ok(()),
        }
    })
}

/// Ends the sidecar for `peer` in this network namespace, if there is one.
pub async fn stop(peer: &str) -> io::Result<()> {
    match UnixStream::connect(socket_name(peer)).await {
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => Ok(()),
        connected => connected.map(drop),
    }
}

/// The name of an abstract Unix socket. Every container in the network namespace can reach such a
/// socket, without a shared file system.
fn socket_name(peer: &str) -> String {
    format!("\0stampede-drill-{peer}")
}

/// Creates the TUN device file if it is missing, as it is in a pod's container.
fn create_tun_file() -> anyhow::Result<()> {
    if !Path::new(tun::DEVICE).exists() {
        std::fs::create_dir_all("/dev/net")?;
        mknod(tun::DEVICE, SFlag::S_IFCHR, Mode::S_IRUSR | Mode::S_IWUSR, makedev(10, 200))?;
    }
    Ok(())
}

/// Applies the impairment to each packet for `address`, and queues the packets that are not
/// dropped. Logs the first occurrence of each effect, as evidence of the fault.
async fn filter(
    tun: &Tun,
    (peer, address): (&str, Ipv4Addr),
    impairment: Impairment,
    queue: mpsc::Sender<DelayedPacket>,
) -> io::Result<()> {
    let mut filter = PacketFilter::new(address.to_bits().into(), (0, 0), Instant::now());
    let mut buffer = [0; MTU_BYTES];
    let mut number = 0;
    let mut effects = BTreeSet::new();
    loop {
        let length = tun.read(&mut buffer).await?;
        let packet = &mut buffer[..length];
        if destination(packet) != Some(address) {
            continue;
        }
        let decision = filter.pass(&LinkState::Impaired(impairment), packet, Instant::now());
        for effect in decision.hits.into_iter().filter(|effect| effects.insert(*effect as usize)) {
            say_aside!("a packet to {peer} was {}", format!("{effect:?}").to_lowercase());
        }
        for due in decision.due {
            number += 1;
            // A full queue drops the packet, as a switch does.
            let _dropped = queue.try_send(DelayedPacket { due, number, packet: packet.to_vec() });
        }
    }
}

/// Writes an impairment as the arguments of tc-netem(8), which a cluster file's command may use.
pub fn to_netem(impairment: &Impairment) -> String {
    let Impairment { delay, jitter, loss, reorder, duplicate, corrupt, bytes_per_s } = *impairment;
    let shares =
        [("loss", loss), ("reorder", reorder), ("duplicate", duplicate), ("corrupt", corrupt)];
    let shares = shares
        .into_iter()
        .filter(|(_, share)| *share > Share::default())
        .map(|(name, share)| format!(" {name} {share}"));
    let rest: String = shares.chain(bytes_per_s.map(|rate| format!(" rate {rate}ps"))).collect();
    format!("delay {}us {}us{rest}", delay.as_micros(), jitter.as_micros())
}

/// The inverse of [`to_netem`].
pub fn from_netem(text: &str) -> anyhow::Result<Impairment> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let ["delay", delay, jitter, rest @ ..] = &words[..] else {
        bail!("it must begin with `delay DELAY JITTER`")
    };
    let delay = humantime::parse_duration(delay)?;
    let jitter = humantime::parse_duration(jitter)?;
    let mut impairment = Impairment { delay, jitter, ..Impairment::default() };
    let share = |text: &str| Share::try_from(text.to_owned()).map_err(|error| anyhow!(error));
    for pair in rest.chunks(2) {
        match *pair {
            ["loss", value] => impairment.loss = share(value)?,
            ["reorder", value] => impairment.reorder = share(value)?,
            ["duplicate", value] => impairment.duplicate = share(value)?,
            ["corrupt", value] => impairment.corrupt = share(value)?,
            ["rate", value] => {
                let rate = value
                    .trim_end_matches("ps")
                    .to_owned()
                    .try_into()
                    .map_err(|error: String| anyhow!(error))?;
                impairment.bytes_per_s = Some(rate);
            }
            _ => bail!(
                "`{}` is not a loss, reorder, duplicate, corrupt or rate with its value",
                pair.join(" ")
            ),
        }
    }
    Ok(impairment)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn impairment_survives_its_netem_form() {
        for text in [
            "delay 0us 0us loss 2.5%",
            "delay 20000us 10000us reorder 1% duplicate 2% corrupt 3% rate 256KiBps",
        ] {
            assert_eq!(to_netem(&from_netem(text).unwrap()), text);
        }
        for text in [
            "",
            "loss 1%",
            "delay 1ms 0ms loss",
            "delay 1ms 0ms loss 200%",
            "delay 1ms 0ms limit 5",
        ] {
            assert!(from_netem(text).is_err(), "{text}");
        }
    }
}
