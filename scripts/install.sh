#!/bin/sh
# Installs the missing Debian packages that the build, the tests and the demo need, and builds the image's
# wireguard-go for the lab. Node.js must already be installed; its version is checked.
# usage: scripts/install.sh [guest] [image] [go] [cilium] [browser]
#   guest   also QEMU, for make test-kernel
#   image   also the tools to build images for the other architecture
#   go      also Go, unless it is installed
#   cilium  also the programs with which cilium-agent builds and loads its datapath
#   browser also Chromium and a font for the dashboard's tests, unless a browser is installed
set -eu

OLDEST_NODE=20.19
# wireguard-go, wireguard-tools, nftables, iproute2   run by the agent, or by tests to check its work
# containernetworking-plugins                         attaches the lab's pods
# iputils-ping, fping, tcpdump, conntrack, iperf3     send and inspect test traffic
# iptables                                            the lab's delay queues, which nftables lacks on some kernels
# faketime                                            clock skew in the lab
# procps, util-linux                                  sysctl and unshare
# gcc, libc6-dev                                      compile the netlink addon
# python3                                             the routing model that the planner is compared with
# debian-archive-keyring                              verifies the packages of the image
# git                                                 builds the last release for the compatibility tests
# graphviz, zsh, fish                                 read the graphs and completion scripts of kgctl in tests
PACKAGES="wireguard-go wireguard-tools nftables iproute2 containernetworking-plugins iputils-ping fping tcpdump conntrack
iperf3 iptables faketime procps util-linux gcc libc6-dev python3 ca-certificates make debian-archive-keyring git
graphviz zsh fish"

# scripts/guest/image.sh fetches the guest's kernel, and needs kmod to index its modules.
PACKAGES_guest="qemu-system-x86 kmod"

# Debian 12's default clang is too old for Cilium.
PACKAGES_cilium="clang-19 bpftool"

# A cross compiler and a user-mode emulator. The names are the same on Debian and Ubuntu.
case $(uname -m) in
  aarch64) PACKAGES_image="gcc-x86-64-linux-gnu libc6-dev-amd64-cross qemu-user-static" ;;
  *) PACKAGES_image="gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user-static" ;;
esac

fail() {
  echo "cannot install: $1" >&2
  exit 1
}

# test/e2e/dashboard/browser.ts looks in the same places.
has_browser() {
  [ -n "${KILOMESH_BROWSER:-}" ] || command -v google-chrome >/dev/null || command -v chromium >/dev/null
}

for part in "$@"; do
  case $part in
    guest) PACKAGES="$PACKAGES $PACKAGES_guest" ;;
    go) command -v go >/dev/null || [ -x /usr/local/go/bin/go ] || PACKAGES="$PACKAGES golang-go" ;;
    cilium) PACKAGES="$PACKAGES $PACKAGES_cilium" ;;
    browser)
      PACKAGES="$PACKAGES fonts-liberation"
      if ! has_browser; then
        ! grep -qs '^ID=ubuntu' /etc/os-release || fail "Ubuntu has Chromium only as a snap; install Google Chrome, or set KILOMESH_BROWSER"
        PACKAGES="$PACKAGES chromium"
      fi
      ;;
    image) PACKAGES="$PACKAGES $PACKAGES_image" ;;
    *)
      echo "usage: scripts/install.sh [guest] [image] [go] [cilium] [browser]" >&2
      exit 2
      ;;
  esac
done

node_is_new_enough() {
  node -e 'const [a, b] = process.versions.node.split(".").map(Number);
    const [c, d] = process.argv[1].split(".").map(Number);
    process.exit(a > c || (a === c && b >= d) ? 0 : 1)' "$OLDEST_NODE"
}

has_node_headers() {
  prefix=$(dirname "$(dirname "$(readlink -f "$(command -v node)")")")
  [ -e "$prefix/include/node/node_api.h" ] || [ -e /usr/include/node/node_api.h ] || [ -e /usr/include/nodejs/src/node_api.h ]
}

is_installed() {
  [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

command -v node >/dev/null || fail "Node.js is missing; install $OLDEST_NODE or newer with npm (nodejs.org, or NodeSource's packages)"
node_is_new_enough || fail "Node.js $(node --version) is too old; $OLDEST_NODE or newer is needed"
command -v npm >/dev/null || fail "npm is missing; it comes with Node.js, or as Debian's package npm"
command -v dpkg-query >/dev/null || fail "this system is not Debian or Ubuntu; install the equivalents of these packages: $PACKAGES"

missing=
for package in $PACKAGES; do
  is_installed "$package" || missing="$missing $package"
done
has_node_headers || missing="$missing libnode-dev"
if [ -n "$missing" ]; then
  [ "$(id -u)" = 0 ] || fail "not root, and these packages are missing:$missing (run it with sudo, or install them)"
  echo "installing:$missing"
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -q >/dev/null || fail "apt-get update failed (no network?)"
  # shellcheck disable=SC2086  # word splitting is intended
  apt-get install -q -y --no-install-recommends $missing >/dev/null || fail "apt-get install$missing failed"
fi

# A demo works without it. The tests and benchmarks require it themselves.
"$(dirname "$0")/wireguard-go.sh" >/dev/null || echo "the lab will run this machine's wireguard-go instead" >&2
