//! Test of the notifications that a node sends to systemd (`Type=notify`).

use std::os::unix::net::UnixDatagram;

use crate::harness::{Cluster, WAIT_TIMEOUT};

#[test]
fn systemd_is_notified_of_ready_and_stopping() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("notify");
    let systemd = UnixDatagram::bind(&socket).unwrap();
    systemd.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let next_notification = || {
        let mut state = [0; 64];
        let length = systemd.recv(&mut state).unwrap();
        String::from_utf8_lossy(&state[..length]).into_owned()
    };
    let mut cluster = Cluster::new(1);
    cluster.start_in(1, &[("NOTIFY_SOCKET", socket.as_os_str())]);
    assert_eq!(next_notification(), "READY=1\n");
    assert_eq!(cluster.http(1, "/startupz").unwrap().0, 200);
    cluster.send_sigterm(1);
    assert_eq!(next_notification(), "STOPPING=1\n");
    assert!(cluster.wait(1).success());
}
