#!/bin/sh
# Packs a directory as a single-layer image archive for `docker load` or `ctr images import`. The output is
# reproducible, and needs no registry or daemon.
# usage: scripts/image/archive.sh FOLDER NAME:TAG FILE CONFIG
#   CONFIG        the `config` object of the OCI image configuration, such as {"Entrypoint": [...]}
#   ARCHITECTURE  in the environment: the image's architecture. Default: this machine's
set -eu

[ $# = 4 ] || { echo "usage: scripts/image/archive.sh FOLDER NAME:TAG FILE CONFIG" >&2 && exit 2; }
folder=$1 name=$2 file=$3 config=$4

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

# make_tar FOLDER FILE: a reproducible tar, with fixed order, owner and timestamps.
make_tar() {
  tar --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 --format=gnu -C "$1" -cf "$2" $(ls -A "$1")
}

digest_of() {
  sha256sum "$1" | cut -d ' ' -f 1
}

mkdir "$work/archive"
make_tar "$folder" "$work/archive/layer.tar"
architecture=${ARCHITECTURE:-$(dpkg --print-architecture)}
cat >"$work/config" <<END
{"architecture":"$architecture","os":"linux","created":"1970-01-01T00:00:00Z","config":$config,
"rootfs":{"type":"layers","diff_ids":["sha256:$(digest_of "$work/archive/layer.tar")"]},"history":[{"created":"1970-01-01T00:00:00Z"}]}
END
id=$(digest_of "$work/config")
mv "$work/config" "$work/archive/$id.json"
echo "[{\"Config\":\"$id.json\",\"RepoTags\":[\"$name\"],\"Layers\":[\"layer.tar\"]}]" >"$work/archive/manifest.json"
make_tar "$work/archive" "$file"
