#!/bin/sh
# Runs Debian's systemd-resolved with a system bus of its own, so that a test never touches the machine's.
# usage: resolved.sh unpack FOLDER    also writes FOLDER/path/resolvectl, which talks to that instance
#        resolved.sh run FOLDER       on a lab host, which has its own mounts
set -eu
root=$2

fail() {
  echo "cannot prepare systemd-resolved: $1" >&2
  exit 1
}

if [ "$1" = unpack ]; then
  ROOT=$(cd "$(dirname "$0")/../../.." && pwd)
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  . "$ROOT/scripts/debian.sh"
  unpack_release trixie "$(dpkg --print-architecture)" "$root" base-files systemd-resolved dbus-daemon dbus-system-bus-common
  printf '%s\n' root:x:0:0::/:/bin/sh systemd-resolve:x:990:990::/:/bin/false messagebus:x:991:991::/:/bin/false >"$root/etc/passwd"
  printf '%s\n' root:x:0: systemd-resolve:x:990: messagebus:x:991: >"$root/etc/group"
  echo 0123456789abcdef0123456789abcdef >"$root/etc/machine-id"
  printf '[Resolve]\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n' >"$root/etc/systemd/resolved.conf"
  mkdir -p "$root/path" "$root/run/dbus" "$root/run/systemd" "$root/proc" "$root/dev"
  printf '#!/bin/sh\nexec chroot %s resolvectl "$@"\n' "$root" >"$root/path/resolvectl"
  chmod +x "$root/path/resolvectl"
else
  mount -t proc proc "$root/proc"
  mount -t tmpfs tmpfs "$root/dev"
  cp -a /dev/null /dev/random /dev/urandom "$root/dev"
  chroot "$root" dbus-daemon --system --nofork --nopidfile &
  until [ -S "$root/run/dbus/system_bus_socket" ]; do sleep 0.1; done
  exec chroot "$root" /usr/lib/systemd/systemd-resolved
fi
