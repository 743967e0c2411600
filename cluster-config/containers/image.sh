#!/bin/sh
# Makes a container image of one program, without a registry: image.sh TAG PROGRAM [DOCKERFILE]
set -eu
# What is made here belongs to root in the image, and the program runs as another user.
umask 022
tag=$1 program=$2
dockerfile=${3:-$(dirname "$0")/Dockerfile}
context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
root=$context/root
mkdir -p "$root/usr/bin" "$root/etc" "$context/data"
install -m 755 "$program" "$root/usr/bin/"
# The loader stands in a line of its own, the others behind an arrow.
ldd "$program" | grep -o '/[^ ]*' | while read -r library; do
    install -D "$library" "$root$library"
done
# Names of other containers come from the engine's own resolver.
echo 'hosts: files dns' > "$root/etc/nsswitch.conf"
touch "$context/data/.keep"
docker build --quiet --tag "$tag" --file "$dockerfile" "$context"
