#!/bin/sh
# Installs muster, and starts nothing. The release workflow fills in the three values below.
set -eu

address='@ADDRESS@'
# The oldest comes first.
versions='@VERSIONS@'
# The public OpenPGP key that signs the releases.
key='@KEY@'

keyring=/etc/apt/keyrings/muster.gpg
sources=/etc/apt/sources.list.d/muster.sources
unpacked_program=/usr/local/bin/muster
# With this or apt's keyring, muster upgrade verifies files.
unpacked_keyring=/usr/local/etc/muster.gpg

usage() {
  cat <<END
usage: curl -fsSL $address/install.sh | sh -s [VERSION]

With apt, this adds muster's repository and installs the package. On other systems, it verifies the tar file and
unpacks it in /usr/local. Without VERSION, it installs the newest release, or keeps the one that is installed.

The versions: $versions
END
}

fail() { # MESSAGE...
  echo "install.sh: $*" >&2
  exit 1
}

has() { # PROGRAM
  command -v "$1" >/dev/null
}

# Sets method, architecture and installed. A machine keeps the method with which it got muster.
inspect_machine() {
  if has apt-get && has dpkg && [ ! -e $unpacked_program ]; then
    method=apt
    architecture="$(dpkg --print-architecture)"
    installed="$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' muster 2>/dev/null |
      sed -n 's/^installed //p')"
  else
    method=archive
    architecture="$(uname -m | sed 's/^x86_64$/amd64/; s/^aarch64$/arm64/')"
    installed="$($unpacked_program version 2>/dev/null | sed -n '1s/^muster //p')"
  fi
  case "$(uname -s) $architecture" in
    "Linux amd64" | "Linux arm64") ;;
    *) fail "muster needs a 64-bit Linux on amd64 or arm64, and this is $(uname -s) on $architecture." ;;
  esac
}

check_version() {
  case " $versions " in
    *" $version "*) ;;
    *) fail "$address has no version $version. It has: $versions" ;;
  esac
  if [ "$(printf '%s\n' "$installed" "$version" | sort -V | tail -n 1)" != "$version" ]; then
    fail "muster $installed is installed, and there is no downgrade to $version."
  fi
}

# DPkg::Lock::Timeout does not cover apt's lists, which cloud-init or a daily job may be updating.
update_lists() { # OPTION...
  for _ in $(seq 120); do
    said="$(LC_ALL=C apt-get update -q "$@" 2>&1)" && echo "$said" && return
    case "$said" in *"Could not get lock"*) sleep 5 ;; *) break ;; esac
  done
  echo "$said" >&2
  return 1
}

add_repository() {
  was_added=no
  if [ -e $sources ]; then was_added=yes; fi
  mkdir -p "${keyring%/*}" "${sources%/*}"
  echo "$key" | base64 -d >$keyring
  printf 'Types: deb\nURIs: %s\nSuites: ./\nSigned-By: %s\n' "$address/packages" $keyring >$sources
  # Only this source, so that a fault of another one is not taken for a fault of muster's.
  if ! update_lists -o Dir::Etc::SourceList=$sources -o Dir::Etc::SourceParts=- \
    -o APT::Get::List-Cleanup=no -o APT::Update::Error-Mode=any; then
    if [ $was_added = no ]; then rm $sources $keyring; fi
    fail "apt cannot fetch or verify $address/packages, for the reason above. Nothing was installed."
  fi
}

install_package() {
  update_lists || echo "install.sh: apt cannot update all of its lists, and uses the old ones." >&2
  DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-remove --install-recommends \
    -o DPkg::Lock::Timeout=600 "muster=$version" ||
    fail "apt has not installed muster $version, for the reason above."
  # With the recommendations of this package, apt may install another kernel.
  DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-remove --no-install-recommends \
    -o DPkg::Lock::Timeout=600 wireguard-tools ||
    echo "install.sh: apt has not installed wireguard-tools, which only a cluster that encrypts needs." >&2
}

download_archive() { # into the current directory
  sums="SHA256SUMS-$architecture"
  for file in "$sums" "$sums.asc" "$archive"; do
    curl -fsSL --retry 3 --connect-timeout 30 --speed-time 60 -o "$file" "$address/packages/$version/$file" ||
      fail "cannot download $address/packages/$version/$file. Nothing was installed."
  done
  echo "$key" | base64 -d >muster.gpg
  gpgv --homedir . --keyring ./muster.gpg "$sums.asc" "$sums" ||
    fail "muster's key has not signed $sums. Nothing was installed."
  checksum="$(sha256sum "$archive")"
  grep -qxF "$checksum" "$sums" || fail "$archive does not have the signed checksum. Nothing was installed."
}

install_archive() {
  for program in curl gpgv gzip sha256sum tar; do
    has $program || fail "$program is missing. Install it, and run this line again."
  done
  archive="muster-$version-linux-$architecture.tar.gz"
  # Beside the program, so that a rename replaces it. /tmp may also forbid programs.
  mkdir -p "${unpacked_program%/*}"
  work="$(mktemp -d "$unpacked_program-install.XXXXXX")"
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM
  cd "$work"
  download_archive
  tar -xzf "$archive" bin/muster
  bin/muster version >/dev/null ||
    fail "muster does not start here: it needs glibc 2.34 and libstdc++ 11, or later. Nothing was installed."
  install -D -m 644 muster.gpg $unpacked_keyring
  # The program comes last, so that the next run completes an interrupted one.
  tar -C /usr/local -xzf "$archive" --exclude bin/muster
  sync bin/muster
  mv bin/muster $unpacked_program
  # On RHEL, sudo does not search /usr/local/bin.
  has muster || ln -sf $unpacked_program /usr/bin/muster
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl try-restart muster.service || fail "muster $version did not start. See: systemctl status muster"
  fi
}

main() {
  case "$#:${1:-}" in
    1:-h | 1:--help) usage && exit 0 ;;
    0: | 1:[0-9]*) ;;
    *) usage >&2 && exit 2 ;;
  esac
  [ "$(id -u)" = 0 ] || fail "this needs root. Run: curl -fsSL $address/install.sh | sudo sh${1:+ -s $1}"
  umask 022
  inspect_machine
  version="${1:-${installed:-${versions##* }}}"
  if [ "$version" != "$installed" ]; then check_version; fi
  if [ $method = apt ]; then add_repository; fi

  if [ "$version" = "$installed" ]; then
    echo "muster $version is installed already."
    return
  fi
  if [ $method = apt ]; then install_package; else install_archive; fi
  echo "muster $version is installed."
  if [ -z "$installed" ]; then echo "To start a cluster, run: muster init"; fi
}

# A download that is cut off runs nothing. No program may read the rest of this script from the pipe.
{ main "$@" </dev/null; }
