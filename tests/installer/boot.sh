#!/bin/sh
# First process of a test machine: confines systemd to the container, adds the user ops, and boots.
set -eu

fail() {
    echo "error: $1" >&2
    exit 1
}

[ $$ = 1 ] || fail "this script runs only as the first process of a container"
[ ! -w /proc/sys/kernel/panic ] || fail "systemd could change the settings of the host's kernel"

# systemd gets only the container's own control group. A process outside the container is listed
# as 0, and the host's root group has no type.
umount --recursive /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
if [ ! -e /sys/fs/cgroup/cgroup.type ] || grep -qx 0 /sys/fs/cgroup/cgroup.procs; then
    fail "Docker gave this container no control group of its own in the cgroup v2 hierarchy"
fi

# These units act on the kernel, devices or consoles, which belong to the host, or call a mirror.
for unit in systemd-sysctl.service systemd-modules-load.service modprobe@.service \
    kmod-static-nodes.service systemd-udevd.service systemd-udev-trigger.service \
    systemd-binfmt.service proc-sys-fs-binfmt_misc.automount proc-sys-fs-binfmt_misc.mount \
    getty.target console-getty.service systemd-logind.service systemd-timesyncd.service \
    systemd-random-seed.service systemd-pstore.service systemd-remount-fs.service \
    systemd-repart.service systemd-firstboot.service systemd-journald-audit.socket \
    dev-hugepages.mount sys-fs-fuse-connections.mount sys-kernel-config.mount \
    sys-kernel-debug.mount sys-kernel-tracing.mount fstrim.timer e2scrub_all.timer \
    e2scrub_reap.service apt-daily.timer apt-daily-upgrade.timer motd-news.timer; do
    ln -sf /dev/null "/etc/systemd/system/$unit"
done
systemctl disable --quiet haproxy
: >/etc/machine-id
sed -i 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf

# A service's sandbox hides the home folder in which the programs would look for RocksDB.
echo /opt/test/lib >/etc/ld.so.conf.d/00-test.conf
ldconfig -X

useradd --create-home --shell /bin/bash ops
echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops
install -d -m 700 -o ops /home/ops/.ssh
install -m 600 -o ops /opt/test/id_ed25519.pub /home/ops/.ssh/authorized_keys
# All machines have the image's host key.
echo "*.example $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts

exec env container=docker /lib/systemd/systemd
