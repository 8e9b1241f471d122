#!/bin/sh
# Builds the last release from git history, once, and prints the path of that checkout.
# usage: scripts/last-release.sh [image]     image: also build its container image, as image.tar in the checkout
# KILOMESH_RELEASE=36eba79 selects the release before it.
set -eu

case ${KILOMESH_RELEASE:-6704dade} in
6704dade) COMMIT=6704dade0af78b94cdc193e85d5fc809a1a0863b ;;
36eba79) COMMIT=36eba798547e094aa1c6e768aa369e8f80ac331f IMAGE_DEBIAN=bookworm ;;
*) echo "cannot build release $KILOMESH_RELEASE: choose 6704dade or 36eba79" >&2 && exit 2 ;;
esac
ROOT=$(cd "$(dirname "$0")/.." && pwd)
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/releases
TARGET=$CACHE/$COMMIT

fail() {
  echo "cannot build release $COMMIT: $1" >&2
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
  # The script of 36eba79 uses the host's apt configuration, not that of its Dockerfile's Debian release.
  if [ -n "${IMAGE_DEBIAN:-}" ]; then
    configure_apt "$IMAGE_DEBIAN" "$(dpkg --print-architecture)"
    export APT_CONFIG="$work/apt/apt.conf"
  fi
  "$TARGET/scripts/image/build.sh" kilomesh.local/kilomesh:released "$work/image.tar" >&2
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
