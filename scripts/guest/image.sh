#!/bin/sh
# Prints the directory that a guest VM boots from, with vmlinuz, lib/modules/VERSION and bin/busybox.
# They come from Debian's packages, unpacked once into ${KILOMESH_KERNEL_CACHE:-~/.cache/kilomesh/kernel}.
# Installing them would build an initramfs, change /boot and replace busybox. Needs Debian on x86-64.
set -eu

CACHE=${KILOMESH_KERNEL_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/kilomesh/kernel}

fail() {
  echo "cannot provide a kernel for the guest: $1" >&2
  exit 1
}

# The package that linux-image-amd64 depends on, for example linux-image-6.1.0-57-amd64.
image_package() {
  apt-cache depends linux-image-amd64 2>/dev/null | sed -n 's/.*Depends: \(linux-image-[0-9].*-amd64\)$/\1/p' | head -n 1
}

download() {
  package=$(image_package)
  [ -n "$package" ] && apt-get -q -o APT::Sandbox::User=root download "$package" busybox-static >/dev/null 2>&1
}

for cached in "$CACHE"/linux-image-*; do
  [ -e "$cached/vmlinuz" ] || continue
  echo "$cached"
  exit 0
done

[ "$(uname -m)" = x86_64 ] || fail "this machine is $(uname -m), and the guest is x86-64"
command -v apt-get >/dev/null || fail "apt-get is missing; the kernel comes from Debian's linux-image-amd64 package"
mkdir -p "$CACHE"
work=$(mktemp -d "$CACHE/fetch.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
cd "$work"
echo "fetching Debian's linux-image-amd64 and busybox-static into $CACHE (71 MB, once)" >&2
# The package lists may be missing, or name versions that the mirror no longer has.
download || { apt-get update -q >/dev/null 2>&1 && download; } || fail "apt-get download linux-image-amd64 busybox-static failed (no network, or not Debian?)"
for archive in *.deb; do
  dpkg-deb -x "$archive" unpacked || fail "dpkg-deb -x $archive failed"
done

version=${package#linux-image-}
modules=ready/lib/modules/$version
mkdir -p ready/bin "$modules"
mv "unpacked/boot/vmlinuz-$version" ready/vmlinuz
mv unpacked/lib/modules/"$version"/* "$modules"
mv "$(find unpacked -path '*bin/busybox' -type f)" ready/bin/busybox
# Two thirds of the modules are for hardware that the guest lacks.
find "$modules/kernel/drivers" -mindepth 1 -maxdepth 1 ! -name net ! -name virtio -exec rm -rf {} +
rm -rf "$modules/kernel/sound"
# Build the indexes for kmod, whose modprobe (unlike busybox's) waits for a module that is already being loaded.
PATH=$PATH:/usr/sbin:/sbin depmod -b "$work/ready" "$version" || fail "depmod failed (install kmod)"
# The rename is atomic, so concurrent runs never see a partial directory. The slower run discards its copy.
mv -T ready "$CACHE/$package" 2>/dev/null || [ -e "$CACHE/$package/vmlinuz" ] || fail "cannot write $CACHE/$package"
echo "$CACHE/$package"
