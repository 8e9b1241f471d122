#!/bin/busybox sh
# /init of the guest's initramfs, which run.mjs builds. Mounts the host's root under a tmpfs overlay, switches
# to it and runs main.sh. A failure is printed to the console and powers the guest off.
/bin/busybox --install -s /bin
export PATH=/bin

fail() {
  echo "guest: cannot $1"
  poweroff -f
}

mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
for module in virtio_pci 9pnet_virtio 9p overlay; do
  modprobe $module || fail "load $module"
done
mkdir -p /host /changes /root
# msize is the largest message that virtio accepts, which minimizes round trips.
plan9=trans=virtio,version=9p2000.L,msize=512000
mount -t 9p -o ro,cache=loose,$plan9 root /host || fail "mount the host's root"
mount -t tmpfs tmpfs /changes
mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work overlay /root || fail "make the root writable"
build=$(sed -n 's/.*guest_build=\([^ ]*\).*/\1/p' /proc/cmdline)
mount -t 9p -o cache=none,$plan9 build "/root$build" || fail "mount $build"
for folder in proc sys dev; do mount --move /$folder /root/$folder; done
exec switch_root /root "$build/guest/busybox" sh "$build/guest/main.sh" "$build/guest"
