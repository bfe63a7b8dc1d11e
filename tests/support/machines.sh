# Runs Debian machines with systemd and sshd on a subnet that has no route out. Machine N has the address 192.0.2.N and
# the files in $work/machineN. The chroot of tests/support/system.sh is their administrator's workstation, with Ansible
# and an SSH key for root. Source this file after that one; don't run it.
# shellcheck shell=bash disable=SC2154

machine_packages=(systemd openssh-server python3 sudo openssl ca-certificates ansible-core openssh-client)
# The PIDs of each machine's systemd, and of its parent.
inits=() launchers=()

# machine_image: prints the path of a cached archive of the base system with those packages.
machine_image() {
  local base image tree
  base=$(base_system)
  image=${base%.tar}-$(cksum <<<"${machine_packages[*]}" | cut -d ' ' -f 1).tar
  if [ ! "$image" -nt "$base" ]; then
    say "installing ${machine_packages[*]} in the machines' image (first run only)"
    tree=$work/image
    mkdir -p "$tree/srv/packages/partial"
    tar -C "$tree" -xf "$base"
    # The host's apt downloads, because it has the settings for the mirror.
    local download=(apt-get install -y -q --download-only --no-install-recommends -o "Dir::Cache::archives=$tree/srv/packages"
      -o "Dir::State::status=$tree/var/lib/dpkg/status" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= "${machine_packages[@]}")
    "${download[@]}" >&2 || { apt-get update -q >&2 && "${download[@]}" >&2; } || die "apt-get could not download the packages"
    printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$tree/usr/sbin/policy-rc.d"
    unshare --net --mount --pid --fork chroot "$tree" /usr/bin/env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive \
      sh -ec 'mount -t proc proc /proc; apt-get install -y -q --no-install-recommends /srv/packages/*.deb' >"$work/image.log" 2>&1 ||
      die "the packages could not be installed: $(tail -n 20 "$work/image.log")"
    rm -rf "$tree/srv/packages" "$tree/usr/sbin/policy-rc.d"
    : >"$tree/etc/machine-id"
    tar -C "$tree" -cf "$image.$$" .
    mv "$image.$$" "$image"
    rm -rf "$tree"
  fi
  printf '%s\n' "$image"
}

# make_subnet: creates the workstation and the subnet. Every new machine gets the files in $work/overlay.
make_subnet() {
  have ip || apt_install iproute2
  have pgrep || apt_install procps
  local hierarchy unit
  hierarchy=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || die "systemd needs cgroup2, which is not mounted"
  cgroups=$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}
  mkdir "$cgroups" || die "cannot create a control group for the machines: run this where $hierarchy is writable"
  image=$(machine_image)
  make_system "$image"
  nsenter_net ip link add name subnet address 02:00:00:00:00:64 up type bridge
  nsenter_net ip address add 192.0.2.100/24 dev subnet

  install -d -m 700 "$system/root/.ssh"
  inside ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
  echo "* $(cat "$system/etc/ssh/ssh_host_ed25519_key.pub")" >"$system/root/.ssh/known_hosts"
  mkdir -p "$work"/overlay/etc/{ssh/sshd_config.d,systemd/system}
  install -D -m 644 "$system/root/.ssh/id_ed25519.pub" "$work/overlay/etc/ssh/authorized_keys"
  # PAM's session modules need privileges that the machines lack.
  printf '%s\n' 'AuthorizedKeysFile /etc/ssh/authorized_keys' 'UsePAM no' >"$work/overlay/etc/ssh/sshd_config.d/test.conf"
  for unit in getty.target timers.target; do ln -s /dev/null "$work/overlay/etc/systemd/system/$unit"; done
}

# boot MACHINE: starts a newly installed machine.
boot() {
  local machine=$1 tree=$work/machine$1
  mkdir "$tree" "$cgroups/$machine"
  tar -C "$tree" -xf "$image"
  cp -a --remove-destination "$work/overlay/." "$tree/"
  echo "server$machine" >"$tree/etc/hostname"
  unshare --net --mount --uts --ipc --pid --fork --kill-child "$root/tests/support/boot" "$tree" "$cgroups/$machine" \
    </dev/null >"$logs/boot$machine.log" 2>&1 &
  launchers[machine]=$!
  wait_until "the first process of machine $machine" pgrep -P "${launchers[machine]}"
  inits[machine]=$(pgrep -P "${launchers[machine]}")
  nsenter_net ip link add name "port$machine" master subnet up type veth \
    peer name eth0 address "02:00:00:00:00:0$machine" netns "${inits[machine]}"
  nsenter --target "${inits[machine]}" --net sh -ec "ip link set lo up; ip address add 192.0.2.$machine/24 dev eth0; ip link set eth0 up"
  # Until then, the process can still have the host's root directory.
  wait_until "systemd on machine $machine" grep -qx systemd "/proc/${inits[machine]}/comm"
  wait_until "sshd on machine $machine" on "$machine" systemctl is-active ssh.service
}

# on MACHINE COMMAND...: runs a command as root.
on() {
  nsenter --target "${inits[$1]}" --mount --uts --ipc --net --pid /usr/bin/env -i PATH=/usr/sbin:/usr/bin LC_ALL=C.UTF-8 "${@:2}"
}

# destroy MACHINE: cuts the machine's power and erases its disk.
destroy() {
  nsenter_net ip link delete "port$1" || true
  kill -KILL "${inits[$1]:-${launchers[$1]}}" || true
  wait "${launchers[$1]}" 2>/dev/null || true
  unset "inits[$1]" "launchers[$1]"
  wait_until "the processes of machine $1 to exit" find "$cgroups/$1" -depth -type d -exec rmdir {} +
  rm -rf "$work/machine$1"
}

remove_subnet() {
  local machine
  for machine in "${!launchers[@]}"; do destroy "$machine"; done
  [ ! -d "${cgroups:-}" ] || find "$cgroups" -depth -type d -exec rmdir {} +
  [ ! -d "$system" ] || remove_system
}
