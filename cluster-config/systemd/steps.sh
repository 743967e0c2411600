#!/bin/sh
# The steps that `stampede install` runs as root on a machine: `sh steps.sh STEP [ARGUMENT...]`.
# They report, copy and restart. The program decides which step runs, and reads each line of the
# form `NAME VALUE` that `inspect` and `validate` print.
set -eu
umask 077
PATH=$PATH:/usr/sbin:/sbin
cd "$(dirname "$0")"

# The program puts its values in the place of the next line.
unit='' user='' etc='' program='' data='' target='' work=''

# The files that the last change has replaced. It exists until the whole run has been judged.
previous=/var/lib/stampede-previous/$unit

as_service_user() { setpriv --reuid "$user" --regid "$user" --init-groups "$@"; }

# Sets the variables that the service will have. The files are not sourced, because systemd allows
# values that a shell would split or expand.
load_environment() {
    for name in $(env | sed -nE 's/^((AWS|STAMPEDE)_[A-Z0-9_]*)=.*/\1/p'); do
        unset "$name"
    done

    for name in backup.env node.env verify.env; do
        file=etc/$name
        [ -e "$file" ] || file=$etc/$name
        [ -e "$file" ] || continue
        assignments=$(sed -nE 's/\s+$//; s/^\s*([A-Za-z_]\w*)\s*=\s*/\1=/p' "$file")
        while IFS= read -r assignment; do
            value=${assignment#*=}
            case $value in \"*\" | \'*\')
                value=${value#?}
                value=${value%?}
                ;;
            esac
            [ -z "$assignment" ] || export "${assignment%%=*}=$value"
        done <<END
$assignments
END
    done

    data=${STAMPEDE_NODE__DATA_DIR:-$data}
    data=${data%/}
    aside=$data.$work
    target=${STAMPEDE_BACKUP__TARGET:-$target}
}

# report NAME COMMAND...: prints the command's output, and its exit code.
report() {
    name=$1
    shift
    code=0
    output=$("$@" 2>&1 </dev/null) || code=$?
    [ -z "$output" ] || printf '%s\n' "$output" | sed "s|^|$name |"
    echo "$name:code $code"
}

# inspect HOST FILE...: prints the state of the machine, and the text of these files in `$etc`.
inspect() {
    report user id -u
    report systemd sh -c 'command -v systemctl && command -v systemd-sysusers && command -v systemd-tmpfiles'
    report active systemctl is-active "$unit"
    report enabled systemctl is-enabled "$unit"
    report interrupted test -e "$etc/restart-pending"
    report drop_ins sh -c "grep -hsoE '^(Environment|ReadWritePaths=/)' /etc/systemd/system/$unit.service.d/*.conf"
    for address in $(getent ahosts "$1" | cut -d ' ' -f 1 | sort -u); do
        ! command -v ip >/dev/null || report route ip route get "$address"
    done

    if [ -n "$data" ]; then
        echo "data_dir $data"
        report data ls -1 "$data"
        report identity sha256sum "$data/NODE"
        report recovery ls -1 "$aside"
        report endpoint grep -s AWS_ENDPOINT "$etc/backup.env"
        report status "$program" status --context none --admin "unix:$data/admin.sock" --timeout 3s -o yaml
    fi

    find -L "$program" "$etc" /etc/systemd/system/stampede* /etc/sysusers.d/stampede* /etc/tmpfiles.d/stampede* \
        -type f -exec sha256sum {} + 2>/dev/null | sed 's/^/checksum /'
    shift
    for file in "$@"; do
        [ ! -e "$etc/$file" ] || report "text:$file" cat "$etc/$file"
    done
}

# Gives the service's user a temporary copy of the new program and configuration, in `$staged`.
stage() {
    systemd-sysusers "$PWD/$user.sysusers.conf" >&2
    staged=$(mktemp -d "$etc.new.XXXXXX")
    keys=$(mktemp -d /run/stampede-restore.XXXXXX)
    trap 'rm -rf "$staged" "$keys"' EXIT
    trap 'exit 130' HUP INT TERM

    # Files that only the machine has keep their permissions.
    [ ! -d "$etc" ] || cp -a "$etc/." "$staged"
    find etc -type d | while read -r folder; do
        install -d -m 750 -g "$user" "$staged${folder#etc}"
    done
    find etc -type f | while read -r file; do
        install -m 640 -g "$user" "$file" "$staged${file#etc}"
    done
    if [ -e stampede ]; then install stampede "$staged"; else ln -s "$program" "$staged/stampede"; fi

    # A node's user gets the backups' private key only in memory, and only for a restore.
    if [ -e backup-identity.txt ]; then
        cp backup-identity.txt "$keys"
        chown -R "$user" "$keys"
        ln -sf "$keys/backup-identity.txt" "$staged"
    fi

    case ${SSL_CERT_FILE-} in "$etc"/*) SSL_CERT_FILE=$staged${SSL_CERT_FILE#"$etc"} ;; esac
    cd "$staged"
}

validate() {
    stage
    report runs as_service_user ./stampede --version
    [ -z "$data" ] || report valid as_service_user ./stampede config validate --config shared.toml --config node.toml
    echo "target $target"
    case $target in
    s3://*) report bucket as_service_user ./stampede backup list "$target" --context none --timeout 30s ;;
    /*) report writable as_service_user test -w "$target" ;;
    esac
}

# claim OLD NEW: records the folder's revision, unless another installer has been here meanwhile.
claim() {
    mkdir -p "$etc"
    [ "$(cat "$etc/revision" 2>/dev/null)" = "$1" ] || exit 5
    echo "$2" >"$etc/revision.new"
    move_in "$etc/revision"

    # An installer that was killed has left its copy of the secrets.
    for copy in ../stampede-install."$unit".*; do
        [ "${copy##*/}" = "${PWD##*/}" ] || rm -rf "$copy"
    done
}

move_in() {
    sync "$1.new"
    mv -f "$1.new" "$1"
}

# Keeps a file for `undo`. After an interruption, the earliest version stays.
save() {
    [ -d "$previous" ] || return 0
    ! grep -qxF "$1" "$previous/files" || return 0
    [ ! -e "$1" ] || (cd / && cp -a --parents "${1#/}" "$previous")
    sync -f "$previous"
    echo "$1" >>"$previous/files"
    sync "$previous/files"
}

# place first|update|renewal: installs each file that `changes` lists. A first installation cannot
# be undone, and a renewal needs no restart.
place() {
    find etc -type d | while read -r folder; do
        install -d -m 750 -g "$user" "$etc${folder#etc}"
    done

    if [ "$1" = first ] || [ ! -e "$etc/restart-pending" ]; then forget; fi
    [ "$1" = renewal ] || touch "$etc/restart-pending"
    if [ "$1" != first ]; then
        mkdir -p "$previous"
        touch "$previous/files"
    fi

    save "$etc/installed.sha256"
    while read -r source destination mode group; do
        save "$destination"
        sha256sum <"$source" >>"$etc/installed.sha256"
        install -D -m "$mode" -o root -g "$group" "$source" "$destination.new"
        move_in "$destination"
    done <changes

    [ ! -e "$user.tmpfiles.conf" ] || systemd-tmpfiles --create "$PWD/$user.tmpfiles.conf"
}

# undo update|renewal
undo() {
    [ "$1" = renewal ] || touch "$etc/restart-pending"
    while read -r file; do
        if [ -e "$previous$file" ]; then
            cp -a "$previous$file" "$file.new"
            move_in "$file"
        else
            rm -f "$file"
        fi
    done <"$previous/files"
}

# Records that the service runs with its present files.
keep() { rm -f "$etc/restart-pending"; }

forget() {
    rm -f "$previous/files"
    rm -rf "$previous"
}

# start ACTION SECONDS: returns once the service has opened its ports.
start() {
    systemctl daemon-reload
    systemctl enable --quiet "$unit"
    timeout --foreground "$2" systemctl "$1" "$unit" 9>&-
    systemctl is-active --quiet "$unit"
}

apply() {
    place "$1"
    start restart "$2"
}

retire() {
    [ -e "/etc/systemd/system/${unit%.timer}.service" ] || return 0
    systemctl disable --quiet --now "$unit"
}

# Deletes the keys and credentials that came from the cluster's folder, and names any other files.
delete_secrets() {
    forget
    ! grep -qs '^[^#]*AWS_' "$etc/node.env" || echo "warning: $etc/node.env stays, with your own AWS_ variables"
    find "$etc" -type f | while read -r file; do
        case ${file#"$etc"/} in *.toml | node.env | revision | installed.sha256 | last-restore) continue ;; esac
        if grep -qsF "$(sha256sum <"$file")" "$etc/installed.sha256"; then
            rm "$file"
        else
            echo "warning: $file stays, because the installer did not write it"
        fi
    done
}

log() { journalctl --unit "$unit" --lines 12 --output cat --no-pager; }

for_data() { find "$data/" -mindepth 1 -maxdepth 1 ! -name lost+found -exec "$@" {} +; }

# Moves away the files of a node that is in no cluster.
clear_unused() {
    unused=$(mktemp -d "$data.unused.XXXXXX")
    for_data mv -t "$unused"
    echo "moved the files of a node without a cluster to $unused"
}

# Packs a stopped survivor's data for the user who has logged in.
pack() {
    from=$aside/old
    [ -d "$from" ] || from=$data
    tar -cf survivor.tar -C "$from" --exclude lost+found --exclude admin.sock .
    chown --reference . survivor.tar
}

# unpack HOST: makes the copy of a survivor's data that the recovery may write to.
unpack() {
    copy=$aside/copies/$1
    rm -rf "$copy"
    install -d -m 750 -g "$user" "$aside" "$aside/copies" "$copy"
    tar -xf survivor.tar -C "$copy"
    rm survivor.tar
    chown -R "$user:$user" "$copy"
}

# Runs a restore with the new program and configuration.
run() {
    stage
    as_service_user env STAMPEDE_INSTALLER=1 ./stampede "$@" --config shared.toml --config node.toml
}

# Records the restore with this description, so that a repeat skips it.
record_restore() { echo "$1 $(sha256sum "$data/NODE")" >"$etc/last-restore"; }

# restore DESCRIPTION ARGUMENT...: restores a backup into the data directory.
restore() {
    description=$1
    shift
    run backup restore "$@" --context none
    record_restore "$description"
}

# recover DESCRIPTION ARGUMENT...: makes a new data directory beside the survivor's own.
recover() {
    description=$1
    shift
    install -d -m 700 -o "$user" -g "$user" "$aside/new"
    run recover apply "$@" --set "node.data_dir=$aside/new"
    touch "$aside/$description"
    find "$aside/copies" -mindepth 2 ! -name RECOVERED -delete
}

# Prints the restore records that the recovery has written to the copy of this host's data.
records() { report records cat "$aside/copies/$1/RECOVERED"; }

# set_aside RECORDS: empties a stopped survivor's data directory, once a whole copy is on the disk.
set_aside() {
    if [ ! -d "$aside/old" ]; then
        rm -rf "$aside/partial"
        install -d -m 750 -g "$user" "$aside"
        cp -a "$data/." "$aside/partial"
        printf '%s\n' "$1" >"$aside/partial/RECOVERED"
        chown "$user:$user" "$aside/partial/RECOVERED"
        sync -f "$aside"
        mv "$aside/partial" "$aside/old"
        sync "$aside"
    fi

    for_data rm -rf
    touch "$aside/emptied"
    sync "$aside"
    echo "the old node's data is now in $aside/old"
}

# adopt DESCRIPTION: moves the recovered data in. The files that the recovery has named stay too.
adopt() {
    for_data rm -rf
    cp -a "$aside/new/." "$data"
    sync -f "$data"

    rm "$aside/$1"
    sync "$aside"
    record_restore "$1"
    find "$aside/new" -mindepth 1 -maxdepth 1 ! -name 'discarded*' -exec rm -rf {} +
}

# One step runs at a time. That of an installer that was killed may still be running.
if [ "$(id -u)" = 0 ]; then
    exec 9>/run/stampede-install.lock
    flock 9
fi

load_environment
"$@"
