#!/bin/sh
# Installs or upgrades Quorumscale. Run it as root:
#
#   sh install.sh [--archive] [--key FILE] [DIRECTORY | URL]
#
# DIRECTORY or URL is the location of the release files. It defaults to this script's directory, or else to the URL
# where the release was published. Existing configuration and data are kept. --archive installs the generic Linux
# archive even on Debian.
#
# The release must be signed with a key in /etc/quorumscale/release.pub. The first installation pins the key of this
# script's publisher there. --key verifies the release with the minisign public keys in FILE, and pins those instead.
set -eu

published_at=''
publisher_key=''
pinned=/etc/quorumscale/release.pub

say() { printf '%s\n' "$*"; }

fail() {
  printf 'install.sh: %s\n' "$*" >&2
  exit 1
}

have() { command -v "$1" >/dev/null 2>&1; }

main() {
  package=deb
  from=
  keys=
  while [ $# -gt 0 ]; do
    argument=$1
    shift
    case $argument in
      --archive) package=archive ;;
      --key) [ -f "${1:-}" ] || fail "--key ${1:-}: specify a minisign public key file"; keys=$1; shift ;;
      -h | --help) usage ;;
      -*) fail "unknown option $argument: see --help" ;;
      *) [ -z "$from" ] || fail "unexpected argument $argument: specify only one directory or URL"; from=$argument ;;
    esac
  done
  [ "$(uname -s)" = Linux ] || fail "$(uname -s) is not supported: the server requires Linux"
  case $(uname -m) in
    x86_64 | amd64) architecture=amd64 ;;
    aarch64 | arm64) architecture=arm64 ;;
    *) fail "no release is available for the $(uname -m) architecture: build from source (cargo install --locked --git URL quorumscale)" ;;
  esac
  [ "$(id -u)" -eq 0 ] || fail "this script must run as root: try again with sudo"
  [ -n "$from" ] || from=$(beside_this_script) || from=$published_at
  [ -n "$from" ] || fail "cannot find the release. Specify its directory or URL: sh install.sh DIRECTORY"
  have dpkg || package=archive

  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM
  get SHA256SUMS
  verify_signature
  case $package in
    deb) pick "quorumscale_[^ ]*_$architecture\.deb" && install_package ;;
    archive) pick "quorumscale-[^ ]*-linux-$architecture\.tar\.gz" && install_archive ;;
  esac
  pin_keys
  say ""
  say "Installed: $(quorumscale version | head -n 1)."
  if [ -n "$(ls -A /var/lib/quorumscale)" ]; then
    say "The existing configuration and data were kept. To check the cluster, run: quorumscale cluster status"
  else
    say "Next: quorumscale setup"
  fi
}

usage() {
  say "sh install.sh [--archive] [--key FILE] [DIRECTORY | URL]: installs Quorumscale from the files of a signed release"
  exit 0
}

beside_this_script() {
  case $0 in */*) directory=${0%/*} ;; *) directory=. ;; esac
  [ -f "$0" ] && [ -f "$directory/SHA256SUMS" ] && printf '%s\n' "$directory"
}

# get FILE: copies or downloads a release file into $work.
get() {
  case $from in
    https://* | http://127.0.0.1[:/]* | http://localhost[:/]*)
      if have curl; then
        curl -fsSL -o "$work/$1" "${from%/}/$1" || fail "cannot fetch ${from%/}/$1"
      elif have wget; then
        wget -q -O "$work/$1" "${from%/}/$1" || fail "cannot fetch ${from%/}/$1"
      else
        fail "neither curl nor wget is installed: install one, or download the files and specify their directory"
      fi
      ;;
    *://*) fail "$from: only https:// URLs are supported. Alternatively, download the files and specify their directory." ;;
    *) [ -f "$from/$1" ] || fail "$1 not found in $from"; cp "$from/$1" "$work/$1" ;;
  esac
}

# Verifies SHA256SUMS with the keys that root has chosen, and leaves them in $work/keys.
verify_signature() {
  [ -n "$keys" ] || [ ! -e "$pinned" ] || keys=$pinned
  if [ -n "$keys" ]; then
    cp "$keys" "$work/keys"
  elif [ -n "$publisher_key" ]; then
    printf 'untrusted comment: Quorumscale release key\n%s\n' "$publisher_key" >"$work/keys"
  else
    fail "this script is not part of a release, so it has no key: specify the publisher's release.pub with --key"
  fi
  (get SHA256SUMS.minisig) || fail "the release is not signed. Nothing was installed. For 0.5.0 or earlier, run its own install.sh."
  have openssl || ! have apt-get || apt-get install -y -q --no-install-recommends openssl || true
  have openssl || fail "openssl is needed to verify the release's signature: install it, and try again"
  # shellcheck disable=SC2013 # a key is one word
  for key in $(grep -v '^untrusted comment:' "$work/keys" | tr -d '\r'); do
    if is_signed_by "$key" 2>/dev/null; then
      say "Verified the signature of $comment"
      return
    fi
  done
  fail "the release was modified, or is not signed with the key in ${keys:-this script}. Nothing was installed. If the publisher has a new key, specify it with --key."
}

# is_signed_by KEY: verifies both Ed25519 signatures in minisign's file. One covers the checksums' BLAKE2b hash, and the
# other covers the first one and the trusted comment. Both KEY and the first signature start with a 10-byte header.
is_signed_by() {
  signature=$work/SHA256SUMS.minisig
  comment=$(sed -n '3s/^trusted comment: \(quorumscale [0-9][0-9A-Za-z.+-]*\)$/\1/p' "$signature")
  # The prefix makes a DER-encoded Ed25519 public key.
  { printf 'MCowBQYDK2VwAyEA' | base64 -d && printf '%s' "$1" | base64 -d | tail -c +11; } >"$work/key.der"
  sed -n 2p "$signature" | base64 -d | tail -c +11 >"$work/hash.sig"
  sed -n 4p "$signature" | base64 -d >"$work/comment.sig"
  openssl dgst -blake2b512 -binary "$work/SHA256SUMS" >"$work/hash"
  { cat "$work/hash.sig" && printf '%s' "$comment"; } >"$work/comment"
  [ -n "$comment" ] || return 1
  for part in hash comment; do
    openssl pkeyutl -verify -rawin -pubin -keyform DER -inkey "$work/key.der" -in "$work/$part" -sigfile "$work/$part.sig" >/dev/null || return 1
  done
}

pin_keys() {
  [ "$keys" != "$pinned" ] || return 0
  install -m 644 "$work/keys" "$pinned.new"
  mv "$pinned.new" "$pinned"
  say "Pinned the release key in $pinned"
}

# pick PATTERN: fetches the release file that matches PATTERN and verifies its checksum.
pick() {
  file=$(sed -n "s/^[0-9a-f]\{64\} [ *]\($1\)\$/\1/p" "$work/SHA256SUMS")
  [ -n "$file" ] || fail "the release in $from has no file for $architecture"
  [ "$(printf '%s\n' "$file" | wc -l)" -eq 1 ] || fail "$from contains more than one release"
  say "Fetching $file"
  get "$file"
  (cd "$work" && grep "[ *]$file\$" SHA256SUMS | sha256sum -c - >/dev/null 2>&1) ||
    fail "$file is corrupt: its checksum does not match SHA256SUMS. Nothing was installed. Download it again."
}

# Installs the Debian package. Keeps a modified configuration file without prompting.
install_package() {
  chmod 755 "$work"
  if have apt-get; then
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold \
      --allow-downgrades "$work/$file" || fail "apt-get could not install the package: see above"
  else
    dpkg --force-confdef --force-confold -i "$work/$file" || fail "dpkg could not install the package: see above"
  fi
  # The package does this too, but apt skips it if dpkg already lists its version.
  rm -f /var/lib/quorumscale-installer/dpkg-failure.json
}

install_archive() {
  tar -C "$work" -xzf "$work/$file" || fail "$file cannot be unpacked: see above"
  tree=$work/${file%.tar.gz}
  "$tree/usr/bin/quorumscale" version >/dev/null 2>&1 ||
    fail "the binary cannot run on this system: it requires glibc $(cat "$tree/needs-glibc") or newer. Nothing was installed."

  if ! grep -q '^quorumscale:' /etc/group; then groupadd --system quorumscale; fi
  if ! grep -q '^quorumscale:' /etc/passwd; then
    useradd --system --gid quorumscale --home-dir /var/lib/quorumscale --no-create-home --shell /sbin/nologin quorumscale
  fi
  (cd "$tree" && find usr -type f -o -type l) | while read -r path; do
    mkdir -p "/${path%/*}"
    # Copy and rename, because a running binary cannot be overwritten.
    cp -P "$tree/$path" "/$path.new"
    mv "/$path.new" "/$path"
  done
  [ -e /usr/bin/headscale ] || ln -s quorumscale /usr/bin/headscale
  mkdir -p /etc/quorumscale /var/lib/quorumscale
  [ -e /etc/quorumscale/config.yaml ] || cp "$tree/etc/quorumscale/config.yaml" /etc/quorumscale/config.yaml
  # The configuration can contain secrets. Members of the group are administrators.
  chown root:quorumscale /etc/quorumscale /etc/quorumscale/config.yaml
  chmod 750 /etc/quorumscale
  chmod 640 /etc/quorumscale/config.yaml
  chown quorumscale:quorumscale /var/lib/quorumscale
  chmod 700 /var/lib/quorumscale
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    # The replica waits for its turn if other servers are restarting too.
    systemctl try-restart quorumscale.service
  fi
}

main "$@"
