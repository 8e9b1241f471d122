#!/bin/sh
# Builds the last release from git history, once, and prints the path of that checkout.
# usage: scripts/last-release.sh [image]     image: also build its container image, as image.tar in the checkout
set -eu

COMMIT=36eba798547e094aa1c6e768aa369e8f80ac331f
ROOT=$(cd "$(dirname "$0")/.." && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/releases
TARGET=$CACHE/$COMMIT

fail() {
  echo "cannot build the last release: $1" >&2
  exit 1
}

. "$ROOT/scripts/packages.sh"
. "$ROOT/scripts/debian.sh"

build_programs() {
  git -C "$ROOT" cat-file -e "$COMMIT" 2>/dev/null || git -C "$ROOT" fetch --quiet origin "$COMMIT" ||
    fail "commit $COMMIT is not in this clone (run git fetch --unshallow)"
  git -C "$ROOT" archive --prefix=source/ "$COMMIT" | tar -x -C "$work"
  (cd "$work/source" && npm ci --ignore-scripts --no-audit --no-fund && node scripts/build.mjs) >&2 || fail "its build failed"
  mv "$work/source" "$TARGET"
}

build_image() {
  # That release's script uses the host's apt configuration, and its Dockerfile was based on Debian 12.
  configure_apt bookworm "$(dpkg --print-architecture)"
  APT_CONFIG=$work/apt/apt.conf "$TARGET/scripts/image/build.sh" kilomesh.local/kilomesh:released "$work/image.tar" >&2
  mv "$work/image.tar" "$TARGET"
}

# ensure PATH FUNCTION: takes the lock only if there is something to build.
ensure() {
  [ -e "$1" ] || lock_cache "$CACHE"
  [ -e "$1" ] || "$2"
}

ensure "$TARGET" build_programs
[ "${1:-}" != image ] || ensure "$TARGET/image.tar" build_image
echo "$TARGET"
