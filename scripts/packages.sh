# Sourced. Unpacks prebuilt programs without installing them, so that no service starts.
# The caller defines `fail MESSAGE`, which must exit, and calls lock_cache first.

# lock_cache FOLDER: locks the cache until the script exits, and sets $work to a temporary directory in it.
lock_cache() {
  [ -z "$work" ] || return 0
  mkdir -p "$1"
  exec 9>"$1/lock"
  flock 9
  work=$(mktemp -d "$1/work.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' INT TERM
}
work=

has_micromamba() {
  command -v micromamba >/dev/null
}

# unpack_conda FOLDER NAME=VERSION...: creates FOLDER with the programs of these conda-forge packages.
# These are Go programs that need only the system's libc, so they run outside their environment.
unpack_conda() {
  target=$1
  shift
  echo "fetching $* from conda-forge into $target" >&2
  micromamba create --quiet --yes --no-deps --always-copy --root-prefix "$work/mamba" --prefix "$work/mamba/env" \
    --override-channels --channel conda-forge "$@" >&2 || fail "micromamba could not install $*"
  mv -T "$work/mamba/env/bin" "$target"
  rm -rf "$work/mamba/env"
}

# unpack_debian PACKAGE...: unpacks packages from the host's apt sources into $work/debian.
unpack_debian() {
  echo "fetching the system packages $*" >&2
  download_debian "$@" || { apt-get update -q >/dev/null 2>&1 && download_debian "$@"; } ||
    fail "apt-get download $* failed (no network, or not Debian?)"
  for package in "$@"; do dpkg -x "$work/${package}"_*.deb "$work/debian"; done
}

download_debian() {
  (cd "$work" && apt-get download -q -o APT::Sandbox::User=root "$@" >/dev/null 2>&1)
}
