#!/bin/sh
# Prints the path of a pinned release tool. Fetches it once: from conda-forge if micromamba is there, else as a Go module.
# usage: scripts/tool.sh actionlint|crane|oras|syft
set -eu

fail() {
  echo "cannot provide $name: $1" >&2
  exit 1
}

name=${1:-}
case $name in
actionlint) version=1.7.12 module=github.com/rhysd/actionlint ;;
crane) version=0.21.6 module=github.com/google/go-containerregistry ;;
oras) version=1.2.3 module=oras.land/oras ;;
syft) version=1.44.0 module=github.com/anchore/syft ;;
*) echo "usage: scripts/tool.sh actionlint|crane|oras|syft" >&2 && exit 2 ;;
esac
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/tools
FOLDER=$CACHE/$name-$version

. "$(dirname "$0")/packages.sh"
lock_cache "$CACHE"
if [ -d "$FOLDER" ]; then
  :
elif has_micromamba; then
  unpack_conda "$FOLDER" "$name=$version"
else
  . "$(dirname "$0")/go.sh"
  GOBIN=$work/bin "$GO" install "$module/cmd/$name@v$version" || fail "go install failed"
  mv "$work/bin" "$FOLDER"
fi
echo "$FOLDER/$name"
