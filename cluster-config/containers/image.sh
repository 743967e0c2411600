#!/bin/sh
# Builds a container image of one program, without a registry: image.sh TAG PROGRAM [DOCKERFILE]
set -eu
# Root owns these files in the image, and the program runs as another user.
umask 022
tag=$1 program=$2
dockerfile=${3:-$(dirname "$0")/Dockerfile}
context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
root=$context/root
mkdir -p "$root/usr/bin" "$root/etc" "$context/data"
install -m 755 "$program" "$root/usr/bin/"
# ldd prints the loader's path on a line of its own, and each library's path after an arrow.
ldd "$program" | grep -o '/[^ ]*' | while read -r library; do
    install -D "$library" "$root$library"
done
# The engine's DNS server resolves the names of other containers.
echo 'hosts: files dns' > "$root/etc/nsswitch.conf"
touch "$context/data/.keep"
docker build --quiet --tag "$tag" --file "$dockerfile" "$context"
