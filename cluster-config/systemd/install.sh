#!/bin/sh
# Installs and starts the node of this folder, which `stampede generate` made for one machine.
# Run it as root on that machine. It checks everything before it changes anything, restarts the node
# only if a file has changed, and never replaces a serial key or touches a cluster's data.
set -eu
umask 077
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")"
# shellcheck source=cluster-config/systemd/install-common.sh
. ./install-common.sh

etc=/etc/stampede
drop_ins=/etc/systemd/system/stampede.service.d
# Checksums of all that this script has ever installed. Any other content is an operator's edit.
installed=$etc/installed.sha256
# This file exists from a change until the node has started with that change. It lets the next run
# complete an interrupted one.
pending=$etc/restart-pending
# Describes the restore that this script last made, so that a repeat recognises its result.
last_restore=$etc/last-restore
usage="usage: sh install.sh [--any-host] [--replace] [--empty | --restore TARGET [OPTIONS OF backup restore]]"

any_host=no
replace=no
# A restore needs machines without data. One machine has the mode `restore`, and the others have
# `empty`.
mode=update
while [ $# -gt 0 ] && [ $mode != restore ]; do
    case $1 in
    --any-host) any_host=yes ;;
    --replace) replace=yes ;;
    --empty) mode=empty ;;
    --restore) mode=restore ;;
    *) fail 2 "unknown option $1" "$usage" ;;
    esac
    shift
done
[ $mode != restore ] || [ $# -gt 0 ] || fail 2 "--restore needs a target" "$usage"
case " $* " in *" --rehearsal "*)
    fail 2 "a rehearsal is not installed on the cluster's machines" "see docs/operate/rehearse.md"
    ;;
esac

effective() {
    ./stampede config print --effective --config etc/shared.toml --config etc/node.toml |
        sed -n "s/^$1 = \"\(.*\)\"\$/\1/p"
}

# Uses the variables that the service will have.
check_configuration() {
    credentials=etc/backup.env
    [ -e $credentials ] || credentials=$etc/backup.env
    load_environment $credentials $etc/node.env
    ./stampede config validate --config etc/shared.toml --config etc/node.toml ||
        fail 9 "the node would not start with these files and $etc/node.env" \
            "correct that file, or those in the cluster's folder and generate this one again"
}

# An outage of the target must not prevent an update, so only new credentials have to work.
check_bucket() {
    case $target in s3://*) ;; *) return 0 ;; esac
    code=0
    read_target "$target" || code=$?
    [ $code != 0 ] || return 0
    next="nothing was changed; other AWS_* variables go to \`stampede generate cluster --backup-credentials\`"
    # An operator's drop-in may set variables that this script does not know.
    if [ $code = 9 ] && ! grep -qs '^Environment' $drop_ins/*.conf; then
        fail 9 "the node would not start with these settings for $target" "$next"
    elif [ -e etc/backup.env ] && ! cmp -s etc/backup.env $etc/backup.env; then
        fail 9 "this machine cannot read $target with the new credentials" "$next"
    fi
    echo "warning: this machine cannot read $target" >&2
}

# The service's sandbox admits only a folder that exists at its start.
check_target_folder() {
    case $target in /*) ;; *) return 0 ;; esac
    if cmp -s etc/shared.toml $etc/shared.toml || grep -qs '^ReadWritePaths=/' $drop_ins/*.conf; then
        return 0
    fi
    as_service_user test -w "$target" ||
        fail 9 "the user stampede cannot write to $target" \
            "create that folder on the shared volume, give it to that user, and run this again"
}

check_host() {
    [ $any_host = no ] || return 0
    addresses=$(getent ahosts "$host" | cut -d ' ' -f 1 | sort -u)
    if [ -z "$addresses" ] || ! command -v ip >/dev/null; then
        echo "warning: cannot tell whether this machine is $host" >&2
        return 0
    fi
    for address in $addresses; do
        case $(ip route get "$address" 2>/dev/null) in local*) return 0 ;; esac
    done
    fail 5 "this folder is for $host, which is not an address of this machine" \
        "copy this machine's own folder; behind NAT, pass --any-host"
}

digits() { grep -v '^[[:space:]]*#' "$1" | tr -cd '0-9a-fA-F' | tr 'A-F' 'a-f'; }

check_serial_keys() {
    while read -r key; do
        if [ -e "$etc/$key" ] && [ "$(digits "$etc/$key")" != "$(digits "etc/$key")" ]; then
            fail 5 "$etc/$key is another serial key, and its stamps cannot be verified without it" \
                "use the folder of the cluster that this machine belongs to"
        fi
    done <serial-keys
}

setting() { sed -n "s/^[[:space:]]*$1[[:space:]]*=\([^#]*\).*/\1/p" "$2" 2>/dev/null | tr -d ' "'; }

# A founding member is known by its id, and one that joined by its token.
check_member() {
    [ -e "$data/NODE" ] && [ -e $etc/node.toml ] || return 0
    token=$(setting STAMPEDE_JOIN $etc/node.env)
    if [ "$(setting id $etc/node.toml)" != "$(setting id etc/node.toml)" ] ||
        { [ -n "$token" ] && [ "$token" != "$(setting STAMPEDE_JOIN join.env)" ]; }; then
        fail 5 "$data holds the data of another member than this folder's" \
            "copy this machine's own folder; to replace its member, stop the node and move that directory away"
    fi
}

has_node() { [ -e "$data/NODE" ] && [ ! -e "$data/RESTORING" ]; }

# NODE holds the cluster's id.
describe_restore() { printf '%s %s\n' "$this_restore" "$(sha256sum <"$data/NODE")"; }

is_restored() { has_node && describe_restore | cmp -s - $last_restore; }

# A restored node is uninitialised too, but has applied entries.
is_running_empty() {
    report=$(./stampede status --context none --admin "unix:$data/admin.sock" -o yaml 2>/dev/null || true)
    echo "$report" | grep -qE '^  role: .?uninitialized' && echo "$report" | grep -qx '  applied: 0'
}

# An old member must never start with the new target. Only the old target has the restore record
# that would halt it.
check_no_data() {
    if has_node && ! is_running_empty; then
        fail 5 "$data may hold a cluster's data, which a restore never replaces" \
            "data that survives may be newer than the backup: see docs/operate/disaster-recovery.md"
    fi
}

# A node that was started on an empty disk has created files, although it is in no cluster.
clear_unused_node() {
    [ ! -e /etc/systemd/system/stampede.service ] || systemctl disable --quiet --now stampede
    [ ! -e $etc/node.env ] || sed -i '/^STAMPEDE_JOIN=/d' $etc/node.env
    has_node || [ -e "$data/JOINER" ] || return 0
    aside=$(mktemp -d "$data.unused.XXXXXX")
    find "$data/" -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t "$aside" {} +
    echo "moved the files of a node without a cluster to $aside"
}

# The node's user gets the private key only in memory, and only while no node runs.
restore() (
    keys=$(mktemp -d /run/stampede-restore.XXXXXX)
    trap 'rm -rf "$keys"' EXIT
    trap 'exit 130' HUP INT TERM
    if [ -e backup-identity.txt ]; then
        cp backup-identity.txt "$keys/"
        set -- "$@" --identity "$keys/backup-identity.txt"
    fi
    chown -R stampede "$keys"
    cd /
    as_service_user /usr/bin/stampede backup restore "$@" --context none \
        --config $etc/shared.toml --config $etc/node.toml
    describe_restore >$last_restore
)

# Runs "$1" SOURCE TARGET MODE GROUP for each file. A serial key that exists is left out.
for_each_file() {
    "$1" stampede /usr/bin/stampede 755 root
    "$1" stampede.service /etc/systemd/system/stampede.service 644 root
    "$1" stampede.sysusers.conf /etc/sysusers.d/stampede.conf 644 root
    "$1" stampede.tmpfiles.conf /etc/tmpfiles.d/stampede.conf 644 root
    [ ! -e backup-target.conf ] || "$1" backup-target.conf $drop_ins/backup-target.conf 644 root
    for file in etc/* etc/tls/*; do
        name=${file#etc/}
        if [ -d "$file" ]; then
            continue
        elif [ -e "$etc/$name" ] && grep -qxF "$name" serial-keys; then
            "$1" "$etc/$name" "$etc/$name" 640 stampede
        else
            "$1" "$file" "$etc/$name" 640 stampede
        fi
    done
}

check_unedited() {
    if [ $replace = no ] && [ -e "$2" ] && ! cmp -s "$1" "$2" && ! grep -qsxF "$(sha256sum <"$2")" $installed; then
        fail 5 "$2 was changed on this machine, and differs from this folder's" \
            "make that change in the cluster's folder and generate this one again, or pass --replace to undo it"
    fi
}

# A leftover folder would bring back an old program, or a certificate that has been revoked since.
check_not_older() {
    if [ $replace = no ] && [ -e "$2" ] && ! cmp -s "$1" "$2" && grep -qsxF "$(sha256sum <"$1")" $installed; then
        fail 5 "this folder has an earlier $2 than the one that is installed" \
            "generate and copy the folder again, or pass --replace to go back"
    fi
}

place() {
    if cmp -s "$1" "$2"; then
        chown "root:$4" "$2"
        chmod "$3" "$2"
        return 0
    fi
    sha256sum <"$1" >>$installed
    touch $pending
    install -D -m "$3" -o root -g "$4" "$1" "$2.new"
    sync "$2.new"
    mv -f "$2.new" "$2"
    echo "installed $2"
}

# The operator's variables stay, and only the token is this folder's.
place_environment() {
    current=$etc/node.env
    [ -e $current ] || current=node.env
    if [ -e join.env ] && [ "$(setting STAMPEDE_JOIN $current)" != "$(setting STAMPEDE_JOIN join.env)" ]; then
        { grep -v '^STAMPEDE_JOIN=' $current || true; cat join.env; } >$etc/node.env.joined
        current=$etc/node.env.joined
    fi
    place $current $etc/node.env 640 stampede
    rm -f $etc/node.env.joined
}

start() {
    systemctl daemon-reload
    systemctl enable --quiet stampede
    action=start
    [ ! -e $pending ] || action=restart
    # The unit reports readiness, so this returns once all ports are open. It has no time limit,
    # and a node that cannot reach the cluster to join it would wait forever.
    if ! timeout --foreground 10m systemctl $action stampede || ! systemctl is-active --quiet stampede; then
        fail 1 "the node is installed, but has not started" "read \`journalctl -u stampede -o cat\`, and run this again"
    fi
    rm -f $pending
}

check_folder serial-keys stampede.service stampede.tmpfiles.conf node.env
check_configuration
host=$(cat host)
data=$(effective data_dir)
target=$(effective target)
this_restore="$* into $target"
if [ $mode = restore ] && is_restored; then
    echo "an earlier run has restored the backup"
    mode=update
fi
check_host
check_serial_keys
if [ $mode = update ]; then check_member; else check_no_data; fi
for_each_file check_unedited
check_not_older stampede /usr/bin/stampede
check_not_older etc/tls/tls.crt $etc/tls/tls.crt
check_bucket
systemd-sysusers "$PWD/stampede.sysusers.conf"
check_target_folder

[ $mode = update ] || clear_unused_node
systemd-tmpfiles --create "$PWD/stampede.tmpfiles.conf"
for_each_file place
place_environment
[ $mode != restore ] || restore "$@"
start
echo "the node of $host is running"
# The cluster's installer removes its own copies.
case $PWD in */stampede-install.*) ;; *) echo "remove $PWD, which holds the node's secrets" ;; esac
