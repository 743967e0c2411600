#!/bin/sh
# Makes the machines match this folder. `stampede install --help` lists the options.
set -eu
folder=$(dirname "$0")
[ ! -f "$folder/stampede" ] || chmod u+x "$folder/stampede"

# The folder's program may be for another system, or of a release without this command.
for program in "$folder/stampede" stampede; do
    if "$program" install --help >/dev/null 2>&1; then
        exec "$program" install --dir "$folder" "$@"
    fi
done

echo "error: neither $folder/stampede nor a stampede on the PATH can install this folder here" >&2
echo " next: install the current release on this machine, and run this again" >&2
exit 1
