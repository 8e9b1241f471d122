#!/bin/sh
# Prints the path of kube-router, built from the Go module in scripts/kube-router. Builds it once for each version
# of that module. Optimization is off to shorten the build. KUBE_ROUTER names a statically linked binary to use instead.
set -eu

fail() {
  echo "cannot provide kube-router: $1" >&2
  exit 1
}

if [ -n "${KUBE_ROUTER:-}" ]; then
  [ -x "$KUBE_ROUTER" ] || fail "KUBE_ROUTER=$KUBE_ROUTER is not a program"
  exec realpath "$KUBE_ROUTER"
fi

SCRIPTS=$(cd "$(dirname "$0")" && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/kube-router
cd "$SCRIPTS/kube-router"
FOLDER=$CACHE/$(cat go.mod go.sum | sha256sum | cut -c 1-12)

. "$SCRIPTS/packages.sh"
lock_cache "$CACHE"
if [ ! -e "$FOLDER/kube-router" ]; then
  echo "building $FOLDER/kube-router" >&2
  . "$SCRIPTS/go.sh"
  export CGO_ENABLED=0
  go_retry build -mod=readonly -trimpath -buildvcs=false -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' \
    -o "$work/kube-router" github.com/cloudnativelabs/kube-router/v2/cmd/kube-router >&2 || fail "go build failed (see above)"
  mkdir -p "$FOLDER"
  mv "$work/kube-router" "$FOLDER"
fi
echo "$FOLDER/kube-router"
