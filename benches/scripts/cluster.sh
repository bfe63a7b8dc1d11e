# Manages a fresh cluster of REPLICAS (default 3) replicas for benchmarks. It uses separate loopback addresses, so it
# can run alongside `make up`. Each cluster is identified by its directory. HTTPS=1 serves clients with a generated
# certificate. Source this file; don't run it.
# shellcheck shell=bash disable=SC2034

source "$(dirname "${BASH_SOURCE[0]}")/../../tools/lib.sh"
source "$root/benches/scripts/options.sh"

check_binaries "${BINARY:-}"
binary=${BINARY:-$binary}
healthy_within=60
stopped_within=135
voters=${REPLICAS:-3}
[[ $voters =~ ^[3-9]$ ]] || die "REPLICAS=$voters: must be a number from 3 to 9"
check_variable HTTPS '[01]' '1 or 0'
scheme=http
[ "${HTTPS:-0}" = 0 ] || scheme=https

# set_learners COUNT: sets the number of non-voting replicas in the next cluster.
set_learners() {
  replicas=$((voters + $1))
  bench_servers=$(seq -s , -f "$scheme://127.0.77.%g:8080" "$replicas")
}
set_learners 0

config() { printf '%s/node%s.yaml' "$1" "$2"; }
server() { "$binary" -c "$(config "$1" "$2")" "${@:3}"; }

check_ports_are_free() {
  local replica
  for replica in $(seq "$replicas"); do
    (: <>"/dev/tcp/127.0.77.$replica/8080") 2>/dev/null || continue
    die "127.0.77.$replica:8080 is in use, perhaps by another benchmark. Find the process with: ss -ltnp sport = 8080"
  done
}

# fresh_cluster DIR: starts an empty cluster, waits until it is healthy, and creates user 1.
fresh_cluster() {
  stop "$1"
  check_ports_are_free
  rm -rf "$1"
  make_cluster "$1"
  [ "$scheme" = http ] || enable_https "$1" "$1"/node*.yaml
  start "$1"
  add_learners "$1"
  wait_until_healthy "$1"
  server "$1" 1 users create bench >/dev/null
}

# Derives each replica's configuration from cluster/node1.yaml, changing the addresses and directories.
make_cluster() (
  local replica secret peers=
  umask 077
  secret=$("$binary" generate secret)
  for replica in $(seq "$voters"); do peers+="{ id: $replica, address: \"127.0.77.$replica:7946\" }, "; done
  for replica in $(seq "$replicas"); do
    mkdir -p "$1/node$replica"
    sed -e '/^ *- { id:/d' -e '/virtual_ip:/d' -e "s/127\.0\.0\.10*/127.0.77.$replica/g" \
      -e "s|\.\./run/node1|$1/node$replica|" \
      -e "s/^  id: 1$/  id: $replica/" -e "s/^  peers:$/  peers: [${peers%, }]/" \
      "$root/cluster/node1.yaml" >"$(config "$1" "$replica")"
    printf '%s\n' "$secret" >"$1/node$replica/secret"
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

add_learners() {
  local replica
  for replica in $(seq $((voters + 1)) "$replicas"); do
    wait_until_healthy "$1" 1
    wait_until "replica $replica to join" server "$1" 1 cluster add "$replica" "127.0.77.$replica:7946"
  done
}

# start DIR [REPLICA]: starts one replica or all of them. The same goes for stop and wait_until_healthy.
start() {
  local replica
  for replica in ${2:-$(seq "$replicas")}; do
    TOKIO_WORKER_THREADS=$threads_each "${launcher:-setsid}" "$binary" serve -c "$(config "$1" "$replica")" >>"$1/node$replica/log" 2>&1 </dev/null &
    printf '%s\n' "$!" >"$1/node$replica/pid"
    # Otherwise, the shell reports a killed leader as if it were an error.
    disown
  done
}

# is_ours PID DIR: succeeds if the process is a replica of this cluster. PIDs can be reused.
is_ours() {
  local command
  # The process can exit at any moment.
  { command=$(tr '\0' ' ' <"/proc/$1/cmdline"); } 2>/dev/null || return 1
  [[ $command == "$binary serve -c $2/"* ]]
}

stop() {
  local file pid pids=() deadline=$((SECONDS + stopped_within))
  for file in "$1"/node${2:-*}/pid; do
    pid=$(cat "$file" 2>/dev/null) || continue
    is_ours "$pid" "$1" || continue
    kill -TERM "$pid"
    pids+=("$pid")
  done
  for pid in "${pids[@]}"; do
    while is_ours "$pid" "$1"; do
      [ "$SECONDS" -lt "$deadline" ] || kill -KILL "$pid" 2>/dev/null || true
      # Fast polling would take CPU time from a long handover.
      if ((deadline - SECONDS > stopped_within - 2)); then sleep 0.02; else sleep 0.25; fi
    done
    wait_for_exit "$pid"
  done
}

wait_until_healthy() {
  local replica deadline=$((SECONDS + healthy_within))
  for replica in ${2:-$(seq "$replicas")}; do
    until server "$1" "$replica" health >/dev/null 2>&1; do
      if [ "$SECONDS" -ge "$deadline" ]; then
        tail -n 15 "$1/node$replica/log" >&2
        die "replica $replica did not become healthy within $healthy_within s"
      fi
      sleep 0.2
    done
  done
}
