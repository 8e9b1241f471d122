#!/bin/sh
# Builds stand-ins for the images that Kubernetes' network tests name, as Docker archives. agnhost is the real program.
# The others hold Debian's dig, curl, nc and BusyBox, whatever their tags say. Also builds CoreDNS's image.
# usage: test/e2e/kubernetes-network/images.sh FOLDER
set -eu

ROOT=$(cd "$(dirname "$0")/../../.." && pwd)
FOLDER=${1:?usage: test/e2e/kubernetes-network/images.sh FOLDER}

fail() {
  echo "cannot build the images: $1" >&2
  exit 1
}

mkdir -p "$FOLDER"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

# image ROOT NAME:TAG CONFIG
image() {
  name=${2##*/}
  "$ROOT/scripts/image/archive.sh" "$work/$1" "$2" "$FOLDER/${name%:*}.tar" "{\"Env\":[\"PATH=/usr/bin:/bin\"],$3}"
}

install -D "$("$ROOT/scripts/mcs.sh")/coredns" "$work/coredns/coredns"
image coredns kilomesh.local/coredns:1.14.7 '"Entrypoint":["/coredns"]'

. "$ROOT/scripts/debian.sh"
unpack_release trixie "$(dpkg --print-architecture)" "$work/tools" base-files busybox-static bash libc-bin bind9-dnsutils netcat-openbsd curl
rm -rf "$work/tools/usr/share"
ln -s nc.openbsd "$work/tools/usr/bin/nc"
install -D "$work/tools/usr/bin/busybox" "$work/busybox/bin/busybox"
mkdir -p "$work/busybox/tmp"
for applet in $("$work/busybox/bin/busybox" --list); do
  [ -e "$work/busybox/bin/$applet" ] || ln -s busybox "$work/busybox/bin/$applet"
  [ -e "$work/tools/usr/bin/$applet" ] || ln -sf busybox "$work/tools/usr/bin/$applet"
done
# The static BusyBox's shell would prefer its own applets to nc and curl.
ln -sf bash "$work/tools/usr/bin/sh"

TESTS=registry.k8s.io/e2e-test-images
image busybox registry.k8s.io/pause:3.10.1 '"Entrypoint":["sleep","2147483647"]'
image busybox $TESTS/busybox:1.37.0-1 '"Cmd":["sh"]'
image busybox $TESTS/nginx:1.14-4 '"Cmd":["httpd","-f"]'
image tools $TESTS/jessie-dnsutils:1.7 '"Cmd":["sh"]'
programs=$("$ROOT/scripts/network-tests.sh")
cp "$programs/agnhost" "$programs"/localhost.* "$work/tools/"
image tools $TESTS/agnhost:2.56 '"Entrypoint":["/agnhost"],"Cmd":["pause"]'
