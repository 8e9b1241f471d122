#!/bin/sh
# Provides Kubernetes and etcd for the tests and the lab, and prints one line each: NAME VERSION PATH.
# usage: scripts/kubernetes.sh [--present] [nodes]
#   --present   fetch and build nothing; exit with 1 if something is missing
#   nodes       also provide two folders: `nodes` (kubelet, kube-proxy, controller manager, scheduler) and `containerd`
# Environment:
#   KILOMESH_KUBERNETES         a minor version: 1.29, 1.34 or 1.37. Default: the quickest to get
#   KILOMESH_ETCD               3.4 for an etcd that cannot serve WatchList
#   KUBEBUILDER_ASSETS          a folder with kube-apiserver and etcd
#   KILOMESH_KUBERNETES_CACHE   default: ~/.cache/kilomesh/kubernetes
# The first source that has the version wins: KUBEBUILDER_ASSETS, conda-forge if micromamba is installed,
# or a build of the Go modules in scripts/kubernetes.
set -eu

ROOT=$(cd "$(dirname "$0")/.." && pwd)
SOURCES=$ROOT/scripts/kubernetes
CACHE=${KILOMESH_KUBERNETES_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/kubernetes}
ASSETS=${KUBEBUILDER_ASSETS:-}
MINOR=${KILOMESH_KUBERNETES:-}
NODE_PROGRAMS="kubelet kube-proxy kube-controller-manager kube-scheduler"

only_present=
with_nodes=
for argument in "$@"; do
  case $argument in
  --present) only_present=1 ;;
  nodes) with_nodes=1 ;;
  *) echo "usage: scripts/kubernetes.sh [--present] [nodes]" >&2 && exit 2 ;;
  esac
done

fail() {
  echo "cannot provide Kubernetes: $1" >&2
  exit 1
}

# shellcheck source=scripts/packages.sh
. "$ROOT/scripts/packages.sh"

# ensure PATH FUNCTION ARGUMENT...: if PATH is missing, calls FUNCTION PATH ARGUMENT... to create it atomically.
ensure() {
  path=$1 make=$2
  shift 2
  [ ! -e "$path" ] || return 0
  [ -z "$only_present" ] || fail "$path is missing (run $0${with_nodes:+ nodes})"
  lock_cache "$CACHE"
  [ -e "$path" ] || "$make" "$path" "$@"
}

# version_of PROGRAM: prints its version, such as 1.34.3.
version_of() {
  "$1" --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1 | grep . || fail "$1 --version printed no version"
}

# version_in FILE MODULE: prints the version of MODULE that a Go module file requires.
version_in() {
  sed -n "s|^\(require\)\{0,1\}[[:space:]]*$2 v\([0-9][0-9.]*\).*|\2|p" "$SOURCES/$1" | head -n 1 | grep . ||
    fail "scripts/kubernetes/$1 does not require $2"
}

# build OUTPUT MODULE_FILE [LINKER_FLAGS]. Leaving out debug information saves a seventh of the time.
build() {
  echo "building $1 from scripts/kubernetes/$2; this takes minutes, once" >&2
  (
    # shellcheck source=scripts/go.sh
    . "$ROOT/scripts/go.sh"
    cd "$SOURCES/${2%/*}"
    export GOFLAGS=-mod=readonly
    go_retry build -modfile="${2#*/}" -trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags "-s -w ${3:-}" -o "$work/built" .
  ) >&2 || fail "building $1 failed (see above)"
  mv "$work/built" "$1"
}

# Without these flags Kubernetes reports its version as v0.0.0, which misleads clients.
version_flags() {
  printf -- '-X k8s.io/component-base/version.%s ' "gitVersion=v$1" gitMajor=1 "gitMinor=$(echo "$1" | cut -d . -f 2)"
}

build_nodes() {
  mkdir "$work/nodes"
  build "$work/nodes/kube" kube/go.mod "$(version_flags "$version")"
  for program in $NODE_PROGRAMS; do ln -s kube "$work/nodes/$program"; done
  mv "$work/nodes" "$1"
}

unpack_old_etcd() {
  if has_micromamba; then
    unpack_conda "$1" etcd=3.4.16
    return
  fi
  unpack_debian etcd-server
  case $(version_of "$work/debian/usr/bin/etcd") in
  3.4.*) mv "$work/debian/usr/bin" "$1" ;;
  *) fail "this system's etcd-server package is not 3.4; install micromamba" ;;
  esac
}

unpack_containerd() {
  unpack_debian containerd runc
  mkdir "$work/containerd"
  for program in usr/bin/containerd usr/bin/containerd-shim-runc-v2 usr/bin/ctr usr/sbin/runc; do
    mv "$work/debian/$program" "$work/containerd/"
  done
  mv "$work/containerd" "$1"
}

# envtest's folders have no node programs. A cluster then takes all of Kubernetes from the next source,
# because a kubelet must not be newer than its API server.
assets_match() {
  [ -n "$ASSETS" ] || return 1
  for program in ${with_nodes:+$NODE_PROGRAMS}; do [ -x "$ASSETS/$program" ] || return 1; done
  version=$(version_of "$ASSETS/kube-apiserver") || exit 1
  [ -z "$MINOR" ] || [ "${version%.*}" = "$MINOR" ]
}

conda_has_version() {
  case ${MINOR:-1.34} in
  1.29) version=1.29.4 ;;
  1.34) version=1.34.3 ;;
  *) return 1 ;;
  esac
  [ -d "$CACHE/conda-$version" ] || has_micromamba
}

provide_kubernetes() {
  if assets_match; then
    nodes=$ASSETS server=$ASSETS/kube-apiserver
  elif conda_has_version; then
    nodes=$CACHE/conda-$version server=$CACHE/conda-$version/kube-apiserver
    ensure "$nodes" unpack_conda "kubernetes-server=$version" "kubernetes-node=$version"
  else
    case ${MINOR:-1.37},$with_nodes in
    1.37,*) module=kube-apiserver/go.mod ;;
    1.34,) module=kube-apiserver/v1.34.mod ;;
    1.29,* | 1.34,*) fail "$MINOR needs micromamba, or its programs in KUBEBUILDER_ASSETS" ;;
    *) fail "KILOMESH_KUBERNETES is $MINOR; use 1.29, 1.34, 1.37 or the minor version in KUBEBUILDER_ASSETS" ;;
    esac
    version=$(version_in $module k8s.io/kubernetes)
    nodes=$CACHE/nodes-$version server=$CACHE/kube-apiserver-$version
    ensure "$server" build $module "$(version_flags "$version")"
    [ -z "$with_nodes" ] || ensure "$nodes" build_nodes
  fi
  echo "kube-apiserver $version $server"
  [ -z "$with_nodes" ] || echo "nodes $version $nodes"
}

provide_etcd() {
  if [ -n "${KILOMESH_ETCD:-}" ]; then
    ensure "$CACHE/etcd-3.4" unpack_old_etcd
    etcd=$CACHE/etcd-3.4/etcd
  elif [ -n "$ASSETS" ] && [ -x "$ASSETS/etcd" ]; then
    etcd=$ASSETS/etcd
  else
    # conda-forge and Debian 12 have only 3.4.
    etcd=$CACHE/etcd-$(version_in etcd/go.mod go.etcd.io/etcd/server/v3)
    ensure "$etcd" build etcd/go.mod
  fi
  version=$(version_of "$etcd")
  echo "etcd $version $etcd"
}

[ "${KILOMESH_ETCD:-3.4}" = 3.4 ] || fail "KILOMESH_ETCD is $KILOMESH_ETCD; use 3.4 or leave it unset"
if [ -n "$ASSETS" ]; then
  [ -x "$ASSETS/kube-apiserver" ] || fail "KUBEBUILDER_ASSETS ($ASSETS) has no executable kube-apiserver"
  ASSETS=$(cd "$ASSETS" && pwd)
fi
provide_kubernetes
provide_etcd
if [ -n "$with_nodes" ]; then
  ensure "$CACHE/containerd-debian" unpack_containerd
  version=$(version_of "$CACHE/containerd-debian/containerd")
  echo "containerd $version $CACHE/containerd-debian"
fi
