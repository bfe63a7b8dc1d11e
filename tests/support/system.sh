# Manages a Debian chroot in $system with its own network namespace, for installation tests. Requires root. Source this
# file; don't run it.
# shellcheck shell=bash disable=SC2154

[ "$(id -u)" -eq 0 ] || die "run this as root: it creates a chroot"

# base_system: prints the path of a cached archive of a minimal Debian system. It uses the host's release and mirror, so
# that binaries built on the host run in it.
base_system() {
  local suite base work from
  suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  base=$cache_dir/base-$suite.tar
  if [ ! -f "$base" ]; then
    have debootstrap || apt_install debootstrap
    from=$(mirror "$suite")
    if [ -z "$from" ]; then
      apt-get update -q >&2
      from=$(mirror "$suite")
    fi
    say "bootstrapping Debian $suite (first run only)"
    mkdir -p "$cache_dir"
    work=$(mktemp -d "$cache_dir/base.XXXXXX")
    debootstrap --variant=minbase "$suite" "$work/system" "$from" >"$work/log" 2>&1 || {
      tail -n 20 "$work/log" >&2
      rm -rf "$work"
      die "debootstrap failed"
    }
    rm -rf "$work"/system/var/cache/apt/archives/*.deb "$work"/system/var/lib/apt/lists/*
    tar -C "$work/system" -cf "$work/base.tar" .
    mv "$work/base.tar" "$base"
    rm -rf "$work"
  fi
  printf '%s\n' "$base"
}

mirror() {
  # shellcheck disable=SC2016 # the variable is apt's
  apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' "Codename: $1" | head -n 1
}

# make_system [ARCHIVE]: creates the chroot from an archive, by default the minimal system.
# shellcheck disable=SC2120 # the argument is optional
make_system() {
  local base
  base=${1:-$(base_system)}
  mkdir -p "$system"
  tar -C "$system" -xf "$base"
  mount -t proc proc "$system/proc"
  mount --bind /dev "$system/dev"
  # This process keeps the network namespace alive.
  unshare --net sh -c 'ip link set lo up && exec sleep infinity' >/dev/null 2>&1 &
  holder=$!
  until [ "$(readlink "/proc/$holder/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
}

# Runs a command in the chroot and its network namespace, where the server's default ports are free.
inside() { nsenter_net chroot "$system" /usr/bin/env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C "$@"; }

nsenter_net() { nsenter --net="/proc/$holder/ns/net" "$@"; }

# system_processes: prints the PIDs of all processes in the chroot.
system_processes() {
  local process
  for process in /proc/[0-9]*; do
    [ "$(readlink "$process/root" 2>/dev/null)" != "$system" ] || printf '%s\n' "${process#/proc/}"
  done
}

# remove_system: kills the chroot's processes and deletes it, unless /dev or /proc is still mounted in it.
remove_system() {
  local tries
  [ -z "${holder:-}" ] || kill "$holder"
  for ((tries = 0; tries < 50; tries++)); do
    system_processes | xargs --no-run-if-empty kill -KILL 2>/dev/null
    [ -n "$(system_processes)" ] || break
    sleep 0.1
  done
  umount "$system/dev" "$system/proc"
  mountpoint -q "$system/dev" || mountpoint -q "$system/proc" || rm -rf "$system"
}
