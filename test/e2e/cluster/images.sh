#!/bin/sh
# Builds the images that are preloaded on the nodes of a real cluster, as Docker archives:
#   kilomesh.local/kilomesh:test       this checkout
#   kilomesh.local/kilomesh:released   the last release
#   kilomesh.local/busybox:test        the pod sandbox and the test pods
# Existing archives are replaced atomically, because another suite may be importing them.
# usage: test/e2e/cluster/images.sh FOLDER
set -eu

ROOT=$(cd "$(dirname "$0")/../../.." && pwd)
FOLDER=${1:?usage: test/e2e/cluster/images.sh FOLDER}

mkdir -p "$FOLDER"
# A rename is atomic only within one file system.
work=$(mktemp -d "$FOLDER/new.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
mkdir -p "$work/busybox/bin" "$work/busybox/tmp" "$work/busybox/www"
"$ROOT/scripts/image/build.sh" kilomesh.local/kilomesh:test "$work/kilomesh.tar" "$work/kilomesh"
cp "$work/kilomesh/usr/bin/busybox" "$work/busybox/bin/busybox"
for applet in sh sleep httpd nc ip ping hostname cat echo; do ln -s busybox "$work/busybox/bin/$applet"; done
"$ROOT/scripts/image/archive.sh" "$work/busybox" kilomesh.local/busybox:test "$work/busybox.tar" \
  '{"Entrypoint":["/bin/sleep","2147483647"],"Env":["PATH=/bin"]}'
released=$("$ROOT/scripts/last-release.sh" image)
ln -s "$released/image.tar" "$work/released.tar"
mv "$work"/*.tar "$FOLDER"
