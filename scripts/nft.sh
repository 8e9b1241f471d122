#!/bin/sh
# Prints a directory with a Debian release's nft, wrapped to use that release's libraries. Fetches it once.
# usage: scripts/nft.sh bookworm|trixie
set -eu

RELEASE=${1:?usage: scripts/nft.sh bookworm|trixie}
CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/nft

fail() {
  echo "cannot provide nft: $1" >&2
  exit 1
}

. "$(dirname "$0")/packages.sh"
. "$(dirname "$0")/debian.sh"

lock_cache "$CACHE"
if [ ! -d "$CACHE/$RELEASE" ]; then
  unpack_release "$RELEASE" "$(dpkg --print-architecture)" "$work/root" nftables
  libraries=lib/$(uname -m)-linux-gnu
  loader=$(find "$work/root" -type f -name 'ld-linux*.so.?' -printf '%P')
  cat >"$work/root/nft" <<END
#!/bin/sh
root=\${0%/*}
exec "\$root/$loader" --library-path "\$root/$libraries:\$root/usr/$libraries" "\$root/usr/sbin/nft" "\$@"
END
  chmod +x "$work/root/nft"
  mv "$work/root" "$CACHE/$RELEASE"
fi
echo "$CACHE/$RELEASE"
