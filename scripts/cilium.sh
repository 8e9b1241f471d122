#!/bin/sh
# Builds Cilium from the Go module in scripts/cilium, once, and prints the folder that has the result:
#   bin/               clustermesh-apiserver, cilium-dbg and cilium-cni
#   libexec/           cilium-agent. It changes machine-wide settings: start it only through test/e2e/cilium/guard.sh
#   lib/               what Cilium's images have in /var/lib/cilium
#   chart/, crds/      Cilium's Helm chart and CRDs
# usage: scripts/cilium.sh [--present] [1.20|1.19]
#   --present   build nothing; exit with 1 if the folder is missing
set -eu

ROOT=$(cd "$(dirname "$0")/.." && pwd)
MODULE=github.com/cilium/cilium
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/cilium

fail() {
  echo "cannot provide Cilium: $1" >&2
  exit 1
}

build() {
  echo "building Cilium $VERSION; this takes minutes, once" >&2
  # shellcheck source=scripts/go.sh
  . "$ROOT/scripts/go.sh"
  cd "$ROOT/scripts/cilium"
  out=$work/cilium
  mkdir -p "$out/bin" "$out/libexec" "$out/lib" "$out/crds"
  export CGO_ENABLED=0 GOFLAGS=-mod=readonly
  # Optimization is off to shorten the build, so these programs are not fit for benchmarks.
  go_retry build -modfile=$modfile -trimpath -buildvcs=false -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' -o "$out/bin/" tool >&2 ||
    fail "the build failed (see above)"
  mv "$out/bin/daemon" "$out/libexec/cilium-agent"
  source=$("$GO" list -modfile=$modfile -m -f '{{.Dir}}' $MODULE)
  cp -r "$source/bpf" "$source/clustermesh-apiserver/etcd-config.yaml" "$out/lib"
  cp -r "$source/install/kubernetes/cilium" "$out/chart"
  cp "$source"/pkg/k8s/apis/cilium.io/client/crds/*/*.yaml "$out/crds"
  # Files in the module cache are read-only.
  chmod -R u+w "$out"
  mv "$out" "$FOLDER"
}

only_present=
modfile=go.mod
for argument in "$@"; do
  case $argument in
  --present) only_present=1 ;;
  1.20) modfile=go.mod ;;
  1.19) modfile=v1.19.mod ;;
  *) echo "usage: scripts/cilium.sh [--present] [1.20|1.19]" >&2 && exit 2 ;;
  esac
done
VERSION=$(sed -n "s|^[[:space:]]*$MODULE v\([0-9.]*\).*|\1|p" "$ROOT/scripts/cilium/$modfile")
FOLDER=$CACHE/$VERSION
if [ ! -d "$FOLDER" ]; then
  [ -z "$only_present" ] || fail "$FOLDER is missing (run $0 ${VERSION%.*})"
  # shellcheck source=scripts/packages.sh
  . "$ROOT/scripts/packages.sh"
  lock_cache "$CACHE"
  [ -d "$FOLDER" ] || build
fi
echo "$FOLDER"
