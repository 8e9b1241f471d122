#!/bin/sh
# Prints the path of the member in scripts/memberlist, which runs hashicorp/memberlist. Builds it once for each
# version of its source.
set -eu

fail() {
  echo "cannot provide the memberlist peer: $1" >&2
  exit 1
}

SCRIPTS=$(cd "$(dirname "$0")" && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/memberlist
cd "$SCRIPTS/memberlist"
PEER=$CACHE/peer-$(cat go.mod go.sum ./*.go | sha256sum | cut -c 1-12)

. "$SCRIPTS/packages.sh"
lock_cache "$CACHE"
if [ ! -e "$PEER" ]; then
  echo "building $PEER" >&2
  . "$SCRIPTS/go.sh"
  go_retry build -mod=readonly -trimpath -buildvcs=false -o "$work/peer" . >&2 || fail "go build failed (see above)"
  mv "$work/peer" "$PEER"
fi
echo "$PEER"
