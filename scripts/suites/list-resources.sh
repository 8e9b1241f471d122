#!/usr/bin/env bash
# Lists what tests could leak outside their namespaces. The runner compares the list before and after a run.
ip netns list 2>/dev/null | awk '{ print "namespace " $1 }'
ip -o link 2>/dev/null | awk -F ': ' '{ sub(/@.*/, "", $2); print "link " $2 }'
nft list tables 2>/dev/null | sed -n '/kilomesh/p'
ip rule 2>/dev/null | awk '/lookup 1107/ { print "rule " $0 }'
ls -d /run/wireguard/* /var/run/netns/* /tmp/kilomesh-* 2>/dev/null | sed 's/^/file /'
ls -d /sys/fs/cgroup{,/*}/kilomesh-* 2>/dev/null | sed 's/^/folder /'
# Outside CI, someone may be editing while the tests run.
[ -z "${CI:-}" ] || git status --porcelain 2>/dev/null | sed 's/^/checkout /'
