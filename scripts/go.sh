# Sourced. Sets GO to a Go command that can build modules that require Go 1.26. The caller defines
# `fail MESSAGE`, which must exit.
# Go 1.21 and newer download the required toolchain themselves. An older Go (Debian 12 has 1.19) is used to
# download the toolchain module. If there is no Go at all, Debian's golang-go package is installed.

GO_VERSION=1.26.0
OLDEST_SWITCHING_MINOR=21

# go_retry ARGUMENT...: tries a Go command three times. Go stops at the first interrupted download, but keeps
# the modules that it already has.
go_retry() {
  for attempt in 1 2 3; do
    "$GO" "$@" && return
    [ $attempt -lt 3 ] || return
    echo "go $* failed (attempt $attempt of 3); retrying in 10 s" >&2
    sleep 10
  done
}

# go_minor COMMAND: prints 26 for go1.26.8, or nothing if the command does not run.
go_minor() {
  "$1" env GOVERSION 2>/dev/null | sed -n 's/^go1\.\([0-9]*\).*/\1/p'
}

# newest_go: prints the path of the newest installed Go.
newest_go() {
  best=0
  for candidate in "$(command -v go || true)" /usr/local/go/bin/go; do
    minor=$(go_minor "$candidate")
    if [ "${minor:-0}" -gt $best ]; then
      best=$minor
      found=$candidate
    fi
  done
  [ $best = 0 ] || echo "$found"
}

install_go() {
  [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || fail "Go is missing; install Go 1.26 or newer (go.dev) into /usr/local/go, or Debian's package golang-go"
  echo "installing the package golang-go" >&2
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -q >/dev/null || fail "apt-get update failed (no network?)"
  apt-get install -q -y --no-install-recommends golang-go >/dev/null || fail "apt-get install golang-go failed"
}

# download_toolchain COMMAND: uses an old Go to download Go $GO_VERSION, and prints its path.
download_toolchain() {
  case $(uname -m) in
  x86_64) arch=amd64 ;;
  aarch64) arch=arm64 ;;
  *) fail "$1 is older than 1.$OLDEST_SWITCHING_MINOR and cannot fetch Go for $(uname -m); install Go 1.26 or newer (go.dev)" ;;
  esac
  folder=$(mktemp -d)
  printf 'module fetch\n' >"$folder/go.mod"
  fetched=$(cd "$folder" && GOFLAGS=-mod=mod "$1" mod download -json "golang.org/toolchain@v0.0.1-go$GO_VERSION.linux-$arch" | sed -n 's/^[[:space:]]*"Dir": "\(.*\)",$/\1/p')
  rm -rf "$folder"
  [ -n "$fetched" ] || fail "$1 is older than 1.$OLDEST_SWITCHING_MINOR and could not download Go $GO_VERSION (no network?); install Go 1.26 or newer (go.dev)"
  # Files in the module cache are not executable.
  chmod +x "$fetched"/bin/* "$fetched"/pkg/tool/*/*
  echo "$fetched/bin/go"
}

GO=$(newest_go)
if [ -z "$GO" ]; then
  install_go
  GO=$(newest_go)
fi
[ -n "$GO" ] || fail "the golang-go package did not provide a working Go"
if [ "$(go_minor "$GO")" -lt $OLDEST_SWITCHING_MINOR ]; then
  echo "fetching Go $GO_VERSION as a module (77 MB, once)" >&2
  GO=$(download_toolchain "$GO")
  export GO
fi
# Distributions and user settings may disable toolchain downloads.
GOTOOLCHAIN=auto
export GOTOOLCHAIN
