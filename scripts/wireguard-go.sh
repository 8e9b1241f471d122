#!/bin/sh
# Prints a directory with wireguard-go. Builds or fetches it once.
# usage: scripts/wireguard-go.sh [RELEASE]
#   RELEASE  a Debian release, whose program a released image has. Default: the image's, which the lab prefers
set -eu

SCRIPTS=$(dirname "$0")
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/wireguard-go
RELEASE=${1:-}
NAME=${RELEASE:-$(cat "$SCRIPTS"/wireguard-go/* | sha256sum | cut -c 1-12)}

fail() {
  echo "cannot provide wireguard-go: $1" >&2
  exit 1
}

. "$SCRIPTS/packages.sh"
. "$SCRIPTS/debian.sh"

[ -d "$CACHE/$NAME" ] || lock_cache "$CACHE"
if [ ! -d "$CACHE/$NAME" ]; then
  mkdir "$work/bin"
  if [ -z "$RELEASE" ]; then
    "$SCRIPTS/wireguard-go/build.sh" "$work/bin/wireguard-go"
  else
    unpack_release "$RELEASE" "$(dpkg --print-architecture)" "$work/root" wireguard-go
    cp -L "$work/root/usr/bin/wireguard-go" "$work/bin"
  fi
  mv "$work/bin" "$CACHE/$NAME"
fi
[ -n "$RELEASE" ] || [ "$(readlink "$CACHE/image")" = "$NAME" ] || ln -sfn "$NAME" "$CACHE/image"
echo "$CACHE/$NAME"
