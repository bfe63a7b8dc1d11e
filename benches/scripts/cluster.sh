# Manages a fresh cluster of REPLICAS (default 3) replicas for benchmarks, in the directory $cluster. It uses separate
# loopback addresses, so it can run alongside `make up`. HTTPS=1 serves clients with a generated certificate. Source this
# file; don't run it.
# shellcheck shell=bash disable=SC2034,SC2119,SC2120

source "$(dirname "${BASH_SOURCE[0]}")/../../tools/lib.sh"

# handle_help ARGUMENT...: for -h or --help, prints the comment at the top of the script and exits.
handle_help() {
  [[ ${1:-} == -h || ${1:-} == --help ]] || return 0
  sed -n '1d; /^#/!q; s/^# \?//p' "$0"
  exit
}

# no_arguments ARGUMENT...
no_arguments() {
  handle_help "$@"
  [ $# -eq 0 ] || die "unexpected argument \"$1\". Options are environment variables: see $0 --help"
}

# check_variable NAME REGEX DESCRIPTION: fails if the variable is set and doesn't match.
check_variable() {
  [[ -z ${!1:-} || ${!1} =~ ^($2)$ ]] || die "$1=${!1}: must be $3"
}

# check_binaries PATH...: ignores empty paths, which stand for the default.
check_binaries() {
  local path
  for path in "$@"; do
    [[ -z $path || (-f $path && -x $path) ]] || die "$path is not an executable file. Specify the path of a quorumscale binary."
  done
}

check_binaries "${BINARY:-}"
check_variable REPLICAS '[3-9]' 'a number from 3 to 9'
check_variable HTTPS '[01]' '1 or 0'
binary=${BINARY:-$binary}
voters=${REPLICAS:-3}
healthy_within=60
stopped_within=135
scheme=http
[ "${HTTPS:-0}" = 0 ] || scheme=https
ulimit -n "$(ulimit -Hn)" 2>/dev/null || true
# A replica reserves 640 file descriptors and uses some more itself.
clients_each=$(($(ulimit -n) - 1000))

# set_learners COUNT: sets the number of non-voting replicas in the next cluster.
set_learners() {
  replicas=$((voters + $1))
  servers=$(seq -s , -f "$scheme://127.0.77.%g:8080" "$replicas")
}
set_learners 0

# Sets $work and $cluster. When the script exits, its processes are stopped and the directory is deleted.
create_work_directory() {
  # /tmp may be in memory, where syncs cost nothing and writes are not counted.
  work=$(mktemp -d "${TMPDIR:-/var/tmp}/quorumscale-bench.XXXXXX")
  cluster=$work/cluster
  trap 'trap "" HUP INT TERM; kill_jobs; stop; rm -rf "$work"' EXIT
}

# Kills the background jobs and their children. tailscaled can hang while it shuts down, and may be suspended.
kill_jobs() {
  local job children
  for job in $(jobs -p); do
    mapfile -t children < <(pgrep -P "$job" || true)
    { kill -KILL "$job" "${children[@]}"; wait "$job"; } 2>/dev/null || true
  done
}

config() { printf '%s/node%s.yaml' "$cluster" "$1"; }
pid() { cat "$cluster/node$1/pid"; }
cli() { "$binary" -c "$(config 1)" "$@"; }
# status FILTER: applies a jq filter to the cluster's status.
status() { cli cluster status -o json | jq -er "$1"; }
is_listening() { (: <>"/dev/tcp/$1/$2") 2>/dev/null; }

# memory REPLICA FIELD: prints a field of /proc/PID/status in MiB.
memory() { awk -v field="$2:" '$1 == field { printf "%.1f\n", $2 / 1024 }' "/proc/$(pid "$1")/status"; }

check_ports_are_free() {
  local replica
  for replica in $(seq "$replicas"); do
    ! is_listening "127.0.77.$replica" 8080 ||
      die "127.0.77.$replica:8080 is in use, perhaps by another benchmark. Find the process with: ss -ltnp sport = 8080"
  done
}

# Starts an empty cluster, waits until it is healthy, and creates user 1.
fresh_cluster() {
  local replica
  stop
  check_ports_are_free
  rm -rf "$cluster"
  write_configurations
  [ "$scheme" = http ] || enable_https "$cluster" "$cluster"/node*.yaml
  start
  for replica in $(seq $((voters + 1)) "$replicas"); do
    wait_until_healthy 1
    wait_until "replica $replica to join" cli cluster add "$replica" "127.0.77.$replica:7946"
  done
  wait_until_healthy
  cli users create bench >/dev/null
}

# Derives each replica's configuration from cluster/node1.yaml, changing the addresses and directories. Fixed IDs let
# some replicas remain learners.
write_configurations() (
  local replica secret peers=
  umask 077
  secret=$("$binary" generate secret)
  for replica in $(seq "$voters"); do peers+="{ id: $replica, address: \"127.0.77.$replica:7946\" }, "; done
  for replica in $(seq "$replicas"); do
    mkdir -p "$cluster/node$replica"
    sed -e '/virtual_ip:/d' -e "s/127\.0\.0\.10*/127.0.77.$replica/g" \
      -e "s|\.\./run/node1|$cluster/node$replica|" \
      -e "s/^  servers: .*/  id: $replica\n  peers: [${peers%, }]/" \
      "$root/cluster/node1.yaml" >"$(config "$replica")"
    printf '%s\n' "$secret" >"$cluster/node$replica/secret"
  done
)

# enable_https DIR CONFIG...: adds a certificate to the configurations, and makes child processes trust it. Like those
# from Let's Encrypt, it has a P-256 key.
enable_https() {
  have openssl || apt_install openssl
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 30 -subj /CN=bench \
    -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=$(seq -s , -f 'IP:127.0.77.%g' "$replicas")" \
    -keyout "$1/key.pem" -out "$1/cert.pem" 2>"$1/openssl.log" || die "cannot create a certificate: $(cat "$1/openssl.log")"
  sed -i "s|^server_url: http:|tls_cert_path: $1/cert.pem\ntls_key_path: $1/key.pem\nserver_url: https:|" "${@:2}"
  export SSL_CERT_FILE=$1/cert.pem
}

# start [REPLICA]: starts one replica or all of them. The same goes for stop and wait_until_healthy.
start() {
  local replica
  for replica in ${1:-$(seq "$replicas")}; do
    TOKIO_WORKER_THREADS=$threads_each "${launcher:-setsid}" "$binary" serve -c "$(config "$replica")" \
      >>"$cluster/node$replica/log" 2>&1 </dev/null &
    printf '%s\n' "$!" >"$cluster/node$replica/pid"
    # Otherwise, the shell reports a killed leader as if it were an error.
    disown
  done
}

# is_ours PID: succeeds if the process is a replica of this cluster. PIDs can be reused.
is_ours() { [[ $({ tr '\0' ' ' <"/proc/$1/cmdline"; } 2>/dev/null) == *" serve -c $cluster/"* ]]; }

stop() {
  local file pid pids=() deadline=$((SECONDS + stopped_within))
  for file in "$cluster"/node${1:-*}/pid; do
    pid=$(cat "$file" 2>/dev/null) || continue
    is_ours "$pid" || continue
    kill -INT "$pid"
    pids+=("$pid")
  done
  for pid in "${pids[@]}"; do
    while is_ours "$pid"; do
      [ "$SECONDS" -lt "$deadline" ] || kill -KILL "$pid" 2>/dev/null || true
      # Fast polling would take CPU time from a long handover.
      if ((deadline - SECONDS > stopped_within - 2)); then sleep 0.02; else sleep 0.25; fi
    done
    wait_for_exit "$pid"
  done
}

wait_until_healthy() {
  local replica deadline=$((SECONDS + healthy_within))
  for replica in ${1:-$(seq "$replicas")}; do
    until "$binary" -c "$(config "$replica")" health >/dev/null 2>&1; do
      [ "$SECONDS" -lt "$deadline" ] ||
        die "replica $replica did not become healthy within $healthy_within s: $(tail -n 15 "$cluster/node$replica/log")"
      sleep 0.2
    done
  done
}
