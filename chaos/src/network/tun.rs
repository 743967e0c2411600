//! TUN device: a network interface whose packets the tool reads and writes through a file.
#![expect(unsafe_code, reason = "the kernel creates a TUN device only through ioctls")]

use std::ffi::c_char;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;

use nix::libc::{self, ifreq};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

pub(crate) const DEVICE: &str = "/dev/net/tun";

mod call {
    // Request numbers from `include/uapi/linux/if_tun.h`. The first is declared with an `int`, but
    // takes an `ifreq`.
    nix::ioctl_write_ptr!(set_interface, b'T', 202, i32);
    nix::ioctl_write_int!(set_persistent, b'T', 203);
}

/// Creates the interface `name` in this thread's namespace. It persists until the namespace
/// disappears, because it identifies the run that owns the namespace.
///
/// # Errors
/// The process is not root, `/dev/net/tun` is missing, or the name is in use or too long.
pub(crate) fn open(name: &str) -> io::Result<File> {
    let device = open_temporary(name)?;
    // SAFETY: the descriptor is open, and the argument is a number.
    unsafe { call::set_persistent(device.as_raw_fd(), 1) }?;
    Ok(device)
}

/// As [`open`], but the kernel removes the interface and its routes when the file is closed.
pub(crate) fn open_temporary(name: &str) -> io::Result<File> {
    let device =
        File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open(DEVICE)?;
    // SAFETY: `ifreq` is plain data, for which all zeros is valid.
    let mut request: ifreq = unsafe { std::mem::zeroed() };
    if name.len() >= request.ifr_name.len() {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("the interface name {name} is too long"),
        ));
    }
    for (at, byte) in request.ifr_name.iter_mut().zip(name.bytes()) {
        *at = c_char::from_ne_bytes([byte]);
    }
    // Raw packets, without a packet information prefix.
    request.ifr_ifru.ifru_flags =
        i16::try_from(libc::IFF_TUN | libc::IFF_NO_PI).expect("the flags fit in 16 bits");
    // SAFETY: the descriptor is open, and the kernel reads and writes this one structure.
    unsafe { call::set_interface(device.as_raw_fd(), (&raw mut request).cast::<i32>()) }?;
    Ok(device)
}

/// The tool's end of a TUN device.
pub(crate) struct Tun(AsyncFd<File>);

impl Tun {
    /// Must be called in a Tokio runtime.
    ///
    /// # Errors
    /// The device cannot be registered with the runtime.
    pub(crate) fn new(device: File) -> io::Result<Self> {
        // SAFETY: a `File` owns its descriptor, which stays the same and stays open while it lives.
        Ok(Self(unsafe { AsyncFd::register_with_interest(device, Interest::READABLE) }?))
    }

    /// Reads the next packet and returns its length.
    ///
    /// # Errors
    /// The interface is gone.
    pub(crate) async fn read(&self, packet: &mut [u8]) -> io::Result<usize> {
        self.0.async_io(Interest::READABLE, |mut device| device.read(packet)).await
    }

    /// Writes one packet, without blocking.
    ///
    /// # Errors
    /// The interface is down, or the packet is invalid.
    pub(crate) fn write(&self, packet: &[u8]) -> io::Result<()> {
        self.0.get_ref().write(packet).map(drop)
    }
}
