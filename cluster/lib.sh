# Helpers for the local three-replica cluster. Source this file; don't run it.
# shellcheck shell=bash disable=SC2034

source "$(dirname "${BASH_SOURCE[0]}")/../tools/lib.sh"

replicas=(1 2 3)
# Each replica uses these ports on its own loopback address. See cluster/nodeN.yaml.
tcp_ports=(8080 8443 9090 7946)
udp_ports=(3478)

config() { printf '%s/cluster/node%s.yaml' "$root" "$1"; }
run_dir() { printf '%s/run/node%s' "$root" "$1"; }
address() { printf '127.0.0.%s' "$1"; }

# server N ARGUMENTS...: runs a CLI command against replica N.
server() {
  local replica=$1
  shift
  "$binary" -c "$(config "$replica")" "$@"
}

# pid_of N: prints the PID of replica N if it is running. A stale PID file can refer to an unrelated process.
pid_of() {
  local pid
  pid=$(cat "$(run_dir "$1")/pid" 2>/dev/null) || return 1
  is_replica "$pid" "$1" || return 1
  printf '%s\n' "$pid"
}

# is_replica PID N: succeeds if the process is our server, running with replica N's configuration.
is_replica() {
  [[ $1 =~ ^[0-9]+$ ]] && [ -r "/proc/$1/cmdline" ] || return 1
  local command
  command=$(tr '\0' ' ' <"/proc/$1/cmdline")
  [[ $command == "$binary "*"serve"* && $command == *"$(config "$2")"* ]]
}
