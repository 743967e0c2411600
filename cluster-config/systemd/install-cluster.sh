#!/bin/sh
# Installs the machines of this cluster over ssh, one at a time, and stops at the first failure.
# Run it on your own machine. It can be repeated.
set -eu

folder=$(CDPATH='' cd "$(dirname "$0")" && pwd)
# This file exists from `stampede generate cluster --restore` until the backup is restored.
before_restore=$folder/shared.toml.before-restore
backup_host=$(cat "$folder/backup-host/host" 2>/dev/null || true)
usage="usage: sh $0 [--any-host] [--replace] [HOST... | --restore TARGET [OPTIONS OF backup restore]]"

fail() {
    printf 'error: %s\n  %s\n' "$2" "$3" >&2
    exit "$1"
}

# Quotes the arguments for the remote shell.
quoted() {
    for word in "$@"; do
        printf " '%s'" "$(printf '%s\n' "$word" | sed "s/'/'\\\\''/g")"
    done
}

copy=
remove_copy() {
    [ -n "$copy" ] || return 0
    ssh -n "$machine" rm -rf "$copy" ||
        echo "warning: remove ~/$copy on $machine, because it holds secrets" >&2
    copy=
}
trap remove_copy EXIT
trap 'exit 130' HUP INT TERM

# run_installer HOST OPTIONS FILE...: runs the install.sh among the files in a temporary copy.
run_installer() {
    machine=$1
    installer_options=$2
    shift 2
    name=stampede-install.$(date +%s).$$
    ssh -n "$machine" mkdir -m 700 "$name"
    copy=$name
    case $machine in
    *:*) scp -r "$@" "[$machine]:$copy" ;;
    *) scp -r "$@" "$machine:$copy" ;;
    esac
    ssh -t "$machine" sudo sh "$copy/install.sh" "$installer_options"
    remove_copy
}

install_node() { run_installer "$1" "$options ${2-}" "$folder/machines/$1"/*; }

install_backup_host() { [ -z "$backup_host" ] || run_installer "$backup_host" "" "$folder"/backup-host/*; }

install_all() {
    for host in $members; do
        install_node "$host"
    done
    install_backup_host
}

install_named() {
    for host in "$@"; do
        [ -d "$folder/machines/$host" ] || [ "$host" = "$backup_host" ] ||
            fail 2 "$host is not a machine of this cluster" "$usage"
    done
    for host in "$@"; do
        [ ! -d "$folder/machines/$host" ] || install_node "$host"
        [ "$host" != "$backup_host" ] || install_backup_host
    done
}

# The first member gets the backup. It is installed last, so that every node's machine has passed
# its checks before the restore writes its restore record to the old target.
restore() {
    [ $# -gt 1 ] || fail 2 "--restore needs the target that holds the backups" "$usage"
    [ -e "$before_restore" ] ||
        fail 5 "this folder is not prepared for a restore, or its restore is done" \
            "see docs/operate/lost-everything.md"
    first=${members%% *}
    for host in $members; do
        [ "$host" = "$first" ] || install_node "$host" --empty
    done
    restore_options="$options $(quoted "$@")"
    set -- "$folder/machines/$first"/*
    [ ! -e "$folder/backup-identity.txt" ] || set -- "$@" "$folder/backup-identity.txt"
    run_installer "$first" "$restore_options" "$@"
    rm "$before_restore"
    echo "the backup is restored, and all nodes are running"
    install_backup_host
}

options=
while [ "${1-}" = --any-host ] || [ "${1-}" = --replace ]; do
    options="$options $1"
    shift
done
members=$(cat "$folder/members")

if [ "${1-}" = --restore ]; then
    restore "$@"
elif [ -e "$before_restore" ]; then
    fail 5 "this folder is prepared for a restore" \
        "pass --restore and the old target; see docs/operate/lost-everything.md"
elif [ $# = 0 ]; then
    install_all
else
    install_named "$@"
fi
