# The guest's PID 1 after init.sh has switched root. Sets up the standard mounts, runs FOLDER/command.sh with
# its output on the second serial port, writes its exit code to FOLDER/status, and powers off.
# usage: busybox sh main.sh FOLDER
folder=$1
checkout=${folder%/.build/guest}
image=$(readlink -f "$folder/image")
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
mount -t tmpfs -o mode=755 tmpfs /run
# The checkout may be inside /tmp, so keep it visible when /tmp is replaced.
mkdir /run/checkout
mount --rbind "$checkout" /run/checkout
mount -t tmpfs -o mode=1777 tmpfs /tmp
mkdir -p "$checkout"
mount --move /run/checkout "$checkout"
mkdir -p /run/lock /run/wireguard /run/netns /dev/pts /dev/shm /lib/modules
mount -t devpts devpts /dev/pts
mount -t tmpfs tmpfs /dev/shm
# udev would create this link. wg-quick needs it for process substitution.
ln -s /proc/self/fd /dev/fd
mount --bind "$image/lib/modules" /lib/modules
# Without udev, /dev/net/tun appears only when its module is loaded. ipip adds a tunl0 to every network
# namespace. The rest is preloaded because five hosts that load them on demand can stall for minutes.
/sbin/modprobe -a tun ipip wireguard veth bridge nft_chain_nat nft_masq nft_nat nft_ct nft_fib_inet nft_reject_inet nft_numgen nft_queue
hostname guest
ip link set lo up
set -o pipefail
echo "guest: up"
# To diagnose hangs, list the user processes on the console periodically. /bin/ps avoids busybox's own ps.
while sleep 150; do /bin/ps -eo pid,ppid,stat,wchan:20,args --no-headers | grep -v ' \[' | cut -c 1-160; done &
{ echo "guest: $(uname -sr)"; /bin/sh "$folder/command.sh"; } 2>&1 </dev/null | cat >/dev/ttyS1
echo $? >"$folder/status"
sync
echo "guest: done"
"$folder/busybox" poweroff -f
