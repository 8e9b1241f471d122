#!/bin/sh
# Prints the path of promtool, for the tests of the charts' alerts. If it is not on the PATH, Debian's prometheus
# package (19 MB) is unpacked once into ${KILOMESH_PROMTOOL_CACHE:-~/.cache/kilomesh/promtool}.
set -eu

CACHE=${KILOMESH_PROMTOOL_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/promtool}

fail() {
  echo "cannot provide promtool: $1; install promtool" >&2
  exit 1
}

command -v promtool && exit 0
if [ ! -x "$CACHE/promtool" ]; then
  # shellcheck source=scripts/packages.sh
  . "$(dirname "$0")/packages.sh"
  lock_cache "$CACHE"
  unpack_debian prometheus
  mv "$work/debian/usr/bin/promtool" "$CACHE/promtool"
fi
echo "$CACHE/promtool"
