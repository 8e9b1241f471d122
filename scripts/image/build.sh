#!/bin/sh
# Builds the container image without Docker, as an archive with the same root filesystem as the Dockerfile's.
# usage: scripts/image/build.sh NAME:TAG FILE [ROOT]     then: docker load -i FILE, or ctr -n k8s.io images import FILE
# ROOT is a new directory in which the root filesystem is built and kept. For ARCHITECTURE, see root.sh.
set -eu

[ $# -ge 2 ] || { echo "usage: scripts/image/build.sh NAME:TAG FILE [ROOT]" >&2 && exit 2; }
ROOT=$(cd "$(dirname "$0")/../.." && pwd)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

root=${3:-$work/root}
"$ROOT/scripts/image/root.sh" "$root"
entrypoint=$(sed -n 's/^ENTRYPOINT //p' "$ROOT/Dockerfile")
"$ROOT/scripts/image/archive.sh" "$root" "$1" "$2" "{\"Entrypoint\":$entrypoint,\"Env\":[\"PATH=/usr/sbin:/usr/bin\"]}"
