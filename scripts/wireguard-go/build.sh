#!/bin/sh
# Builds wireguard-go from its Go module, with one fix. GOARCH selects another architecture.
# usage: scripts/wireguard-go/build.sh PROGRAM [NOTICES]     NOTICES: a file for the licenses of its modules
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)

fail() {
  echo "cannot build wireguard-go: $1" >&2
  exit 1
}

. "$HERE/../go.sh"

source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
trap 'exit 1' INT TERM
cp "$HERE/go.mod" "$HERE/go.sum" "$source"
go_retry -C "$source" mod vendor || fail "its modules could not be downloaded"

# StdNetBind.Send reuses an address buffer, and copies into it before it restores its length. After a packet to an
# IPv4 endpoint, only 4 bytes of the next IPv6 endpoint are copied, and that packet goes to the wrong address.
bind=$source/vendor/golang.zx2c4.com/wireguard/conn/bind_std.go
grep -qF 'copy(ua.IP, as16[:])' "$bind" || fail "the fix for IPv6 endpoints does not apply to this version"
sed -i 's/copy(ua\.IP, as16/copy(ua.IP[:16], as16/' "$bind"

CGO_ENABLED=0 "$GO" -C "$source" build -trimpath -buildvcs=false -ldflags '-s -w' -o "$(realpath -m "$1")" golang.zx2c4.com/wireguard ||
  fail "go build failed"
[ -z "${2:-}" ] || (cd "$source/vendor" && find . -name LICENSE | sort | xargs tail -n +1) >"$2"
