# Sourced. Unpacks packages of a given Debian release on any host. apt uses a private state directory, so the
# host's packages and lists do not change. The caller defines `fail MESSAGE` and a temporary directory $work.
# DEBIAN_MIRROR replaces Debian's server; it must serve /debian and /debian-security.

# The release of the image. Debian 13 has nft 1.1.3; older versions crash on sets that nft 1.1.3 on the host has written.
IMAGE_RELEASE=trixie

# configure_apt RELEASE ARCHITECTURE: writes $work/apt/apt.conf.
configure_apt() {
  release=$1 architecture=$2
  mirror=${DEBIAN_MIRROR:-http://deb.debian.org}
  keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  [ -e $keyring ] || fail "$keyring is missing (install debian-archive-keyring)"
  mkdir -p "$work/apt/lists/partial" "$work/apt/archives/partial"
  cat >"$work/apt/sources.list" <<END
deb [signed-by=$keyring] $mirror/debian $release main
deb [signed-by=$keyring] $mirror/debian-security $release-security main
END
  cat >"$work/apt/apt.conf" <<END
#clear APT::Architectures;
#clear APT::Update;
#clear APT::Default-Release;
APT { Architecture "$architecture"; Architectures { "$architecture"; }; Sandbox::User "$(id -un)"; };
Acquire { Languages "none"; Retries "3"; };
Debug::NoLocking "true";
Dir { State "$work/apt"; State::status "/dev/null"; Cache "$work/apt"; };
Dir::Etc { SourceList "$work/apt/sources.list"; SourceParts "/dev/null"; Preferences "/dev/null"; PreferencesParts "/dev/null"; };
END
}

# unpack_release RELEASE ARCHITECTURE FOLDER PACKAGE...: unpacks the packages and their dependencies.
# The .deb files stay in $work/apt/archives.
unpack_release() (
  configure_apt "$1" "$2"
  folder=$3
  shift 3
  {
    apt-get -c "$work/apt/apt.conf" update --error-on=any &&
      apt-get -c "$work/apt/apt.conf" install --yes --download-only --no-install-recommends "$@"
  } >"$work/apt/log" 2>&1 || fail "apt-get could not fetch $* of Debian $release: $(tail -n 5 "$work/apt/log")"
  for package in "$work"/apt/archives/*.deb; do dpkg -x "$package" "$folder"; done
)
