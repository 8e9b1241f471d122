#!/bin/sh
# Runs a command in its own PID and mount namespaces, with its own TMPDIR. When the command ends or this script
# is interrupted, the kernel kills whatever is left in the namespace. The TMPDIR is private because a lab tells
# abandoned folders from others by the PID in their name.
# usage: contain.sh REPORT "UNSHARE_FLAGS" COMMAND...
# Programs and folders of Kilomesh that the command leaves behind are failures, and are appended to REPORT.

PROGRAMS='^[^ ]*(wireguard-go|qemu-system|etcd|kube-apiserver)|dist/(kg|lab)\.cjs'

# A killed lab cleans up in about 0.6 s on an idle machine.
GRACE_SECONDS=10

leftovers() {
  # The drivers' tests start wireguard-go as a daemon, and leave it to their own network namespace.
  [ "$(readlink /proc/self/ns/net)" != "$KILOMESH_OUTER_NETNS" ] ||
    pgrep --list-full --full "$PROGRAMS" | sed 's/^/process /'
  ls -d "$TMPDIR"/kilomesh-* 2>/dev/null | sed 's/^/folder /'
}

# This part is PID 1 of the namespace. The shell reaps orphans while it waits.
if [ "$1" = --init ]; then
  report=$2
  shift 2
  "$@"
  status=$?
  for _ in $(seq $((GRACE_SECONDS * 5))); do
    [ -n "$(leftovers)" ] || exit $status
    sleep 0.2
  done
  leftovers | sed 's/^/fail left behind: /' | tee -a "$report"
  exit 1
fi

report=$1 flags=$2
shift 2
TMPDIR=$(mktemp -d -t kilomesh-XXXXXX) && chmod 1777 "$TMPDIR" || exit
KILOMESH_OUTER_NETNS=$(readlink /proc/self/ns/net)
export TMPDIR KILOMESH_OUTER_NETNS
trap 'rm -rf "$TMPDIR"' EXIT
# The pause lets the killed processes stop writing to TMPDIR.
trap 'trap "" INT TERM HUP; kill -KILL $!; sleep 0.5; exit 130' INT TERM HUP
# Only a wait for a background job can be interrupted. The shell makes such a job ignore two signals.
env --default-signal=INT,QUIT setpriv --pdeathsig KILL unshare $flags sh "$0" --init "$report" "$@" &
wait $!
