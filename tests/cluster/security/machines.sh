#!/bin/bash
# Stands in for scp, ssh, sudo and systemctl in machines.rs, by the name under which it is called.
# A machine is a folder in $MACHINES whose parts are mounted over /etc, /usr/bin and /var/lib.
set -euo pipefail

prepare() {
    machine=$MACHINES/$1
    [ ! -d "$machine" ] || return 0
    mkdir -p "$machine"/{etc,usr,bin,lib,home}
    chmod 755 "$machine"/{etc,bin,lib}
    echo 'root:x:0:0::/root:/bin/sh' >"$machine/etc/passwd"
    echo 'root:x:0:' >"$machine/etc/group"
    printf '%s: files\n' passwd group hosts >"$machine/etc/nsswitch.conf"
    cp /etc/hosts "$machine/etc/"
    [ ! -e /etc/ld.so.cache ] || cp /etc/ld.so.cache "$machine/etc/"
    chmod 644 "$machine"/etc/*
    install -D -m 644 -t "$machine/etc/ssl/certs" /etc/ssl/certs/ca-certificates.crt
    find /usr/bin/ -mindepth 1 -maxdepth 1 ! -name 'stampede*' -printf "$machine/usr/bin/%f\0" | xargs -0 ln -s -t "$machine/bin"
    # Unlike a release, a test build may load RocksDB from a home folder, which the node cannot read.
    ldd "$(command -v stampede)" | awk '$3 ~ "^/" && $3 !~ "^/(usr/)?lib" { print $3 }' |
        xargs -r install -D -m 755 -t "$machine/lib/libraries"
}

is_running() { [ -e /var/lib/pid ] && kill -0 "$(cat /var/lib/pid)" 2>/dev/null; }

stop() {
    ! is_running || kill "$(cat /var/lib/pid)"
    while is_running; do sleep 0.05; done
}

setting() { sed -n "s/^$2=-\?//p" "/etc/systemd/system/$1.service"; }

read_variables() {
    mapfile -t variables < <({
        setting "$1" Environment
        setting "$1" EnvironmentFile | xargs grep -hs '^[A-Z]'
    } | tr -d "\"'")
}

# Runs the commands of a service of the type `oneshot`.
run_once() {
    read_variables "$1"
    env -i -C / LD_LIBRARY_PATH=/var/lib/libraries "${variables[@]}" \
        setpriv --reuid stampede --regid stampede --clear-groups sh -ec "$(setting "$1" ExecStart)"
}

# All machines share one network, so each listens on its own loopback address.
start() {
    ! is_running || return 0
    address=$(getent hosts "$HOST" | sed -n '1s/ .*//p')
    read_variables stampede
    # A restore waits for two of these intervals.
    variables+=(STAMPEDE_BACKUP__ARCHIVE_INTERVAL=500ms)
    for port in CLIENT:7700 PEER:7701 WEBHOOK:7702 ADMIN:7703 METRICS:9464; do
        variables=("STAMPEDE_LISTEN__${port%:*}=$address:${port#*:}" "${variables[@]}")
    done
    read -ra command < <(setting stampede ExecStart)
    : >/var/lib/journal
    env -i -C / LD_LIBRARY_PATH=/var/lib/libraries "${variables[@]}" \
        setpriv --reuid stampede --regid stampede --clear-groups "${command[@]}" </dev/null >>/var/lib/journal 2>&1 &
    echo $! >/var/lib/pid
    until grep -q '"node_ready"' /var/lib/journal; do
        is_running || { cat /var/lib/journal >&2; exit 1; }
        sleep 0.05
    done
}

while [[ $1 == -o* ]]; do shift; done

case ${0##*/} in
scp)
    destination=${*: -1}
    prepare "${destination%%:*}"
    cp -RLlf "${@:2:$#-2}" "$machine/home/${destination#*:}"
    ;;
ssh)
    prepare "$2"
    # shellcheck disable=SC2016 # The inner shell expands these.
    HOST=$2 LD_LIBRARY_PATH=/var/lib/libraries exec unshare --mount bash -ec '
        mount --rbind /usr "$0/usr"; mount --bind "$0/lib" /var/lib; mount --bind "$0/etc" /etc
        mount --bind "$0/bin" /usr/bin; mount -t tmpfs tmpfs /run
        cd "$0/home"; eval "$1"' "$machine" "${*:3}"
    ;;
sudo) exec "$@" ;;
systemctl)
    [[ ${*: -1} != *.timer ]] || exit 0
    case $1 in
    daemon-reload | enable | is-enabled) ;;
    is-active) is_running ;;
    start) if [ "$2" = stampede ]; then start; else run_once "$2"; fi ;;
    stop | disable) stop ;;
    restart) stop && start ;;
    *) exit 2 ;;
    esac
    ;;
esac
