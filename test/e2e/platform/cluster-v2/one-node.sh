#!/bin/bash
# Runs in an emulated machine. Starts one node and prints the memory limits of its containers' cgroups.
# usage: one-node.sh SHARED FOLDER CONTAINERD KUBE
#   SHARED   the configuration files, which are copied to the writable FOLDER
set -eo pipefail
shared=$1 folder=$2 containerd=$3 kube=$4
cgroup=kilomesh-node
cp -r "$shared" "$folder"
mkdir -p /var/lib/cni /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
unshare --mount --pid --mount-proc --fork --kill-child --uts --ipc \
  bash test/e2e/cluster/node.sh "$folder" "$cgroup" "$containerd" "$kube" "$folder/images" >"$folder/node.log" 2>&1 &
node=$!

# Read the containers' cgroups, because a pod's cgroup has its limit before anything runs.
limits() {
  (cd "/sys/fs/cgroup/$cgroup" && grep -H '[0-9]' kubepods/pod*/*/memory.max | sed 's/^/\//; s/:/ /') 2>/dev/null
}

until limits; do
  kill -0 $node 2>/dev/null || break
  [ $SECONDS -lt 420 ] || break
  sleep 1
done
tail -n 20 "$folder"/*.log
