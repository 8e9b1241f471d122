#!/bin/sh
# Prints the path of flanneld, built from the Go module in scripts/flannel. Builds it once for each version of
# that module. Optimization is off to shorten the build.
set -eu

fail() {
  echo "cannot provide flanneld: $1" >&2
  exit 1
}

SCRIPTS=$(cd "$(dirname "$0")" && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/flannel
cd "$SCRIPTS/flannel"
FOLDER=$CACHE/$(cat go.mod go.sum tencent-vpc/*/*.go | sha256sum | cut -c 1-12)

. "$SCRIPTS/packages.sh"
lock_cache "$CACHE"
if [ ! -e "$FOLDER/flanneld" ]; then
  echo "building $FOLDER/flanneld" >&2
  . "$SCRIPTS/go.sh"
  # flannel's udp backend is partly C.
  export CGO_ENABLED=1
  go_retry build -mod=readonly -trimpath -buildvcs=false -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' \
    -o "$work/flanneld" github.com/flannel-io/flannel >&2 || fail "go build failed (see above)"
  mkdir -p "$FOLDER"
  mv "$work/flanneld" "$FOLDER"
fi
echo "$FOLDER/flanneld"
