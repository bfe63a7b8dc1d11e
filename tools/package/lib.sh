# Helpers shared by tools/package/deb, tools/package/archive and tools/package/image. Source this file; don't run it.
#
# QUORUMSCALE_BINARY overrides target/release/quorumscale, and ARCHITECTURE is that binary's Debian architecture. When
# cross-compiling, set QUORUMSCALE_HOST_BINARY to a binary that runs on this machine. RELEASE_PUBLIC_KEY is the file
# with the key that the package pins when it is first installed.
# shellcheck shell=bash disable=SC2034

source "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

server=${QUORUMSCALE_BINARY:-$binary}
host_server=${QUORUMSCALE_HOST_BINARY:-$server}
[ -x "$server" ] || die "$server does not exist: run \"make build\" first"
# src/edge/console/build/bundle.rs embeds this text in place of the bundle.
! grep -qaF 'This console was built without its npm packages.' "$server" ||
  die "$server lacks the console's policy editor: install Node.js 26 or later with npm, and build it again"
[ "$(uname -m)" = aarch64 ] && host_architecture=arm64 || host_architecture=amd64
architecture=${ARCHITECTURE:-$host_architecture}
version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$root/Cargo.toml" | head -n 1)

# Use the commit time for timestamps, so that archives are reproducible.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$root" log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH

# Maps Debian architectures to GNU triples.
declare -A triples=([amd64]=x86_64-linux-gnu [arm64]=aarch64-linux-gnu)

# strip_program TO: copies the server without debug information. Function names are kept for profiles (/debug/pprof/).
strip_program() {
  local strip=${triples[$architecture]}-strip
  have "$strip" || strip="strip"
  have "$strip" || apt_install binutils
  mkdir -p "$(dirname "$1")"
  "$strip" --strip-debug -o "$1" "$server"
  chmod 755 "$1"
}

# stage_licenses TREE: writes the server's license and the notices of its third-party code.
stage_licenses() {
  local docs=$1/usr/share/doc/quorumscale
  have python3 || apt_install python3
  install -D -m 644 "$root/LICENSE" "$docs/copyright"
  "$root/tools/package/notices" >"$docs/third-party-notices"
  chmod 644 "$docs/third-party-notices"
}

# stage TREE: copies all installed files to their paths under TREE.
stage() {
  local tree=$1 name names
  put() { install -D -m "$1" "$2" "$tree/$3"; }
  strip_program "$tree/usr/bin/quorumscale"
  for name in quorumscale.service quorumscale-install.{path,service}; do
    put 644 "$root/packaging/systemd/$name" "lib/systemd/system/$name"
  done
  [ -z "${RELEASE_PUBLIC_KEY:-}" ] || put 644 "$RELEASE_PUBLIC_KEY" usr/share/quorumscale/release.pub
  put 644 "$root/packaging/systemd/virtual-ip.conf" usr/share/quorumscale/virtual-ip.conf
  put 755 "$root/packaging/systemd/allow-virtual-ip" usr/share/quorumscale/allow-virtual-ip
  put 644 "$root/packaging/deb/config.yaml" etc/quorumscale/config.yaml
  put 644 "$root/config-example.yaml" usr/share/doc/quorumscale/config-example.yaml
  stage_licenses "$tree"
  put 644 "$root/packaging/grafana/quorumscale.json" usr/share/quorumscale/grafana-dashboard.json
  put 644 "$root/packaging/monitoring/alerts.yaml" usr/share/quorumscale/prometheus-alerts.yaml

  # The generated man pages and completions depend on the name that the binary is invoked with.
  names=$(mktemp -d)
  for name in quorumscale headscale; do ln -s "$(realpath "$host_server")" "$names/$name"; done
  "$names/quorumscale" generate man "$tree/usr/share/man/man1" >/dev/null
  chmod 644 "$tree"/usr/share/man/man1/*
  gzip -9n "$tree"/usr/share/man/man1/*
  ln -s quorumscale.1.gz "$tree/usr/share/man/man1/headscale.1.gz"
  for name in quorumscale headscale; do
    "$names/$name" completion bash >"$names/bash" && put 644 "$names/bash" "usr/share/bash-completion/completions/$name"
    "$names/$name" completion zsh >"$names/zsh" && put 644 "$names/zsh" "usr/share/zsh/vendor-completions/_$name"
    "$names/$name" completion fish >"$names/fish" && put 644 "$names/fish" "usr/share/fish/vendor_completions.d/$name.fish"
  done
  rm -rf "$names"
}

# needed_glibc PROGRAM: prints the minimum glibc version that the program requires.
needed_glibc() {
  have readelf || apt_install binutils
  readelf --wide --version-info "$1" | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1 | sed 's/GLIBC_//'
}

# pack DIRECTORY PATH...: writes a reproducible tar archive to standard output.
pack() {
  tar -C "$1" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -c "${@:2}"
}
