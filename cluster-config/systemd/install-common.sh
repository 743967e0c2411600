# shellcheck shell=sh
# Functions that the installers of a node and of the backup host share.

fail() {
    printf 'error: %s\n  %s\n' "$2" "$3" >&2
    exit "$1"
}

# Checks the machine, the program, and that the given files are in the current folder.
check_folder() {
    [ "$(id -u)" = 0 ] || fail 4 "only root can install this folder" "run it with sudo"
    for tool in systemctl systemd-sysusers systemd-tmpfiles; do
        command -v $tool >/dev/null || fail 1 "$tool is missing" "use a machine with systemd"
    done
    for file in host stampede stampede.sysusers.conf "$@"; do
        [ -f "$file" ] || fail 1 "the file $file is missing" "copy the whole folder again"
    done
    chmod u+x stampede
    ./stampede --version >/dev/null ||
        fail 1 "the program does not run on this machine" \
            "generate the folder with --program and a build for this system, and copy it to a disk without noexec"
}

# Replaces the caller's settings with those of a unit's environment files, which may be missing.
# They are not sourced, because systemd allows values that a shell would split or expand.
load_environment() {
    for name in $(env | sed -nE 's/^((AWS|STAMPEDE)_[A-Z0-9_]*)=.*/\1/p'); do
        unset "$name"
    done
    for file in "$@"; do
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
}

# Lists a target, and prints the cause if that fails. Exit code 7 means that the target has no
# backups, which counts as success.
read_target() {
    status=0
    cause=$(./stampede backup list "$1" --context none --timeout 30s 2>&1) || status=$?
    case $status in 0 | 7) return 0 ;; esac
    printf '%s\n' "$cause" >&2
    return $status
}

as_service_user() { setpriv --reuid stampede --regid stampede --init-groups "$@"; }
