#!/bin/sh
# Prints the path of a folder with what the tests of multi-cluster Services need, from the Go module in scripts/mcs:
#   coredns       CoreDNS, statically linked; conda-forge's build is too old for the multicluster option
#   conformance   the test binary of sigs.k8s.io/mcs-api/conformance, unmodified
#   crds/         the CRDs of sigs.k8s.io/mcs-api
# Builds them once for each version of that module. The compiler flags and the version of client-go are those of
# scripts/flannel.sh, so the builds share Go's cache.
set -eu

fail() {
  echo "cannot provide CoreDNS and the conformance suite: $1" >&2
  exit 1
}

SCRIPTS=$(cd "$(dirname "$0")" && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/mcs
cd "$SCRIPTS/mcs"
FOLDER=$CACHE/$(cat go.mod go.sum ./*.go | sha256sum | cut -c 1-12)

. "$SCRIPTS/packages.sh"
lock_cache "$CACHE"
if [ ! -d "$FOLDER" ]; then
  echo "building $FOLDER" >&2
  . "$SCRIPTS/go.sh"
  export CGO_ENABLED=1
  set -- -mod=readonly -trimpath -buildvcs=false -gcflags='all=-N -l -dwarf=false'
  go_retry build "$@" -ldflags='-s -w -linkmode=external -extldflags=-static' -o "$work/out/coredns" . >&2 ||
    fail "go build failed (see above)"
  "$GO" test -c -vet=off "$@" -ldflags='-s -w' -o "$work/out/conformance" sigs.k8s.io/mcs-api/conformance >&2 ||
    fail "go test -c failed (see above)"
  install -D -m 644 -t "$work/out/crds" "$("$GO" list -m -f '{{.Dir}}' sigs.k8s.io/mcs-api)"/config/crd/*.yaml
  mv "$work/out" "$FOLDER"
fi
echo "$FOLDER"
