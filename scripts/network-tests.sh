#!/bin/sh
# Prints the path of a folder with Kubernetes' own network tests, from the Go module in scripts/network-tests:
#   network.test  the specs of test/e2e/network and test/e2e/common/network, unmodified
#   ginkgo        runs them in parallel
#   agnhost       the program in most of their pods, statically linked, with its certificate localhost.*
# Builds them once for each version of that module, without optimization, which takes about ten minutes.
set -eu

fail() {
  echo "cannot provide Kubernetes' network tests: $1" >&2
  exit 1
}

SCRIPTS=$(cd "$(dirname "$0")" && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/network-tests
cd "$SCRIPTS/network-tests"
FOLDER=$CACHE/$(cat go.mod go.sum ./*.go | sha256sum | cut -c 1-12)

. "$SCRIPTS/packages.sh"
lock_cache "$CACHE"
if [ ! -d "$FOLDER" ]; then
  echo "building $FOLDER" >&2
  . "$SCRIPTS/go.sh"
  export CGO_ENABLED=0
  set -- -mod=readonly -trimpath -buildvcs=false -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w'
  go_retry build "$@" -o "$work/out/" k8s.io/kubernetes/test/images/agnhost github.com/onsi/ginkgo/v2/ginkgo >&2 ||
    fail "go build failed (see above)"
  go_retry test -c -vet=off "$@" -o "$work/out/network.test" . >&2 || fail "go test -c failed (see above)"
  install -m 644 -t "$work/out" "$("$GO" list -m -f "{{.Dir}}" k8s.io/kubernetes)"/test/images/agnhost/porter/localhost.*
  mv "$work/out" "$FOLDER"
fi
echo "$FOLDER"
