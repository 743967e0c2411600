#!/bin/sh
# Installs the timer that verifies and prunes a cluster's backups, with their private key.
# Run it as root on the backup host. It replaces no file of a node on the same machine.
set -eu
umask 077
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")"
# shellcheck source=cluster-config/systemd/install-common.sh
. ./install-common.sh

etc=/etc/stampede-verify
units=/etc/systemd/system

check_folder cluster etc/verify.env stampede-verify.service stampede-verify.timer
if [ -e $etc/cluster ] && ! cmp -s cluster $etc/cluster; then
    fail 5 "this machine is the backup host of cluster $(cat $etc/cluster)" \
        "give each cluster its own, or move $etc away"
fi
load_environment etc/backup.env etc/verify.env
case $TARGET in s3://*)
    read_target "$TARGET" ||
        fail 9 "this machine cannot read $TARGET" "check its network and the credentials, and run this again"
    ;;
esac

systemd-sysusers "$PWD/stampede.sysusers.conf"
case $TARGET in /*)
    as_service_user test -w "$TARGET" ||
        fail 9 "the user stampede cannot write to $TARGET" "mount that folder as on the nodes, and run this again"
    ;;
esac
install -m 755 stampede /usr/bin/stampede-verify
install -d -m 750 -g stampede $etc
install -m 640 -g stampede -t $etc cluster etc/*
install -D -m 644 -t $units stampede-verify.service stampede-verify.timer
[ ! -e backup-target.conf ] || install -D -m 644 -t $units/stampede-verify.service.d backup-target.conf
systemctl daemon-reload
systemctl enable --quiet --now stampede-verify.timer
echo "$(cat host) verifies and prunes $TARGET every day"
