#!/bin/sh
# Prints a directory with a Debian release's wireguard-go. Fetches it once.
# usage: scripts/wireguard-go.sh [RELEASE]     default: the release of the image, whose program the lab prefers
set -eu

SCRIPTS=$(dirname "$0")
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/wireguard-go

fail() {
  echo "cannot provide wireguard-go: $1" >&2
  exit 1
}

. "$SCRIPTS/packages.sh"
. "$SCRIPTS/debian.sh"

RELEASE=${1:-$IMAGE_RELEASE}
[ -d "$CACHE/$RELEASE" ] || lock_cache "$CACHE"
if [ ! -d "$CACHE/$RELEASE" ]; then
  unpack_release "$RELEASE" "$(dpkg --print-architecture)" "$work/root" wireguard-go
  mkdir "$work/bin"
  cp -L "$work/root/usr/bin/wireguard-go" "$work/bin"
  "$work/bin/wireguard-go" --version >/dev/null || fail "the program of Debian $RELEASE does not run on this system"
  mv "$work/bin" "$CACHE/$RELEASE"
fi
[ "$RELEASE" != "$IMAGE_RELEASE" ] || ln -sfn "$RELEASE" "$CACHE/image"
echo "$CACHE/$RELEASE"
