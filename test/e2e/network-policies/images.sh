#!/bin/sh
# Builds the images of the NetworkPolicy tests, as Docker archives. kube-router's is a stand-in for the published one:
# the real program with Debian's iptables and ipset.
# usage: test/e2e/network-policies/images.sh FOLDER
set -eu

ROOT=$(cd "$(dirname "$0")/../../.." && pwd)
FOLDER=${1:?usage: test/e2e/network-policies/images.sh FOLDER}

fail() {
  echo "cannot build the images: $1" >&2
  exit 1
}

mkdir -p "$FOLDER"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

. "$ROOT/scripts/debian.sh"
unpack_release bookworm "$(dpkg --print-architecture)" "$work/kube-router" iptables ipset
for name in iptables ip6tables; do
  for suffix in "" -save -restore; do ln -s xtables-nft-multi "$work/kube-router/usr/sbin/$name$suffix"; done
done
install "$("$ROOT/scripts/kube-router.sh")" "$work/kube-router/kube-router"
"$ROOT/scripts/image/archive.sh" "$work/kube-router" kilomesh.local/kube-router:test "$FOLDER/kube-router.tar" \
  '{"Entrypoint":["/kube-router"],"Env":["PATH=/usr/sbin:/sbin"]}'

install -D "$("$ROOT/scripts/network-tests.sh")/agnhost" "$work/agnhost/agnhost"
"$ROOT/scripts/image/archive.sh" "$work/agnhost" registry.k8s.io/e2e-test-images/agnhost:2.56 "$FOLDER/agnhost.tar" \
  '{"Entrypoint":["/agnhost"]}'
