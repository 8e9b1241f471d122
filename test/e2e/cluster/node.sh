#!/bin/bash
# What runs on a node of a real cluster, started on a host of the lab: containerd with the images, kubelet, kube-proxy. The host has its own network,
# processes and mounts already; cgroups and the folders of these programs are added here.
# usage: node.sh FOLDER CGROUP CONTAINERD KUBE IMAGES
#   FOLDER: the host's disk for these programs, with their configurations; CGROUP: name below each hierarchy of the machine
set -e
folder=$1 cgroup=$2 containerd=$3 kube=$4 images=$5

# Controllers of cgroup v1, in which the kubelet puts pods, and systemd's hierarchy without one, which container runtimes look for.
hierarchies="cpu cpuacct cpuset memory devices freezer blkio pids systemd"

mount_v1() {
  mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
  for name in $hierarchies; do
    mkdir "/sys/fs/cgroup/$name"
    case $name in systemd) options=none,name=systemd ;; *) options=$name ;; esac
    mount -t cgroup -o "$options" cgroup "/sys/fs/cgroup/$name"
  done
}

enter_v1() {
  for name in $hierarchies; do
    place=/sys/fs/cgroup/$name/$cgroup
    mkdir -p "$place"
    [ "$name" != cpuset ] || for list in cpus mems; do cat "/sys/fs/cgroup/cpuset/cpuset.$list" >"$place/cpuset.$list"; done
    echo $$ >"$place/cgroup.procs"
  done
}

mount_v2() {
  umount --recursive --lazy /sys/fs/cgroup 2>/dev/null || true
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
}

enter_v2() {
  share_controllers
  mkdir -p "/sys/fs/cgroup/$cgroup"
  echo $$ >"/sys/fs/cgroup/$cgroup/cgroup.procs"
}

# Lets the cgroups below the root have all controllers that it has.
share_controllers() {
  for name in $(cat /sys/fs/cgroup/cgroup.controllers); do echo "+$name" >/sys/fs/cgroup/cgroup.subtree_control; done
}

# First as the machine has them, to make a place in each for this node; then again, from where that place is the root of all.
if [ -z "$CGROUPS" ]; then
  # The kernel's number of the hierarchy that has this controller: none or 0 with version 2.
  hierarchy=$(awk '$1 == "memory" { print $2 }' /proc/cgroups)
  if [ "${hierarchy:-0}" = 0 ]; then CGROUPS=v2; else CGROUPS=v1; fi
  mount_$CGROUPS
  enter_$CGROUPS
  # Lazily: whoever looks through all mounts just now keeps them busy.
  umount --recursive --lazy /sys/fs/cgroup
  CGROUPS=$CGROUPS exec unshare --cgroup bash "$0" "$@"
fi
mount_$CGROUPS
if [ "$CGROUPS" = v2 ]; then
  # Whoever has children with controllers may have no processes itself; the machine's own root may.
  mkdir /sys/fs/cgroup/node
  echo $$ >/sys/fs/cgroup/node/cgroup.procs
  share_controllers
fi

# The kubelet shares mounts with pods in both directions.
mount --make-rshared /

# The kubelet insists on these settings of the whole machine: it is shown files that have the values already.
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$folder/${setting##*/}
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

mkdir -p /var/lib/kubelet /var/lib/containerd
# A layer over it: the machine's own gets no folder, and a checkout below it stays visible.
mkdir -p "$folder/disk/opt" "$folder/work"
mount -t overlay -o "lowerdir=/opt,upperdir=$folder/disk/opt,workdir=$folder/work" overlay /opt
mkdir -p /opt/cni
for place in /var/lib/kubelet /var/lib/containerd /var/lib/cni /var/log /opt/cni; do
  mkdir -p "$folder/disk$place"
  mount --bind "$folder/disk$place" "$place"
done

export PATH=$containerd:$PATH
containerd --config "$folder/containerd.toml" >>"$folder/containerd.log" 2>&1 &
until ctr version >/dev/null 2>&1; do sleep 0.1; done
for image in "$images"/*.tar; do
  ctr -n k8s.io images import "$image"
done
"$kube/kubelet" --config="$folder/kubelet.yaml" $(cat "$folder/kubelet.flags") >>"$folder/kubelet.log" 2>&1 &
"$kube/kube-proxy" --config="$folder/kube-proxy.yaml" >>"$folder/kube-proxy.log" 2>&1 &
echo started
wait
