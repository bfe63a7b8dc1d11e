# The load generator, and the modes of tools/bench that run its phases on a mesh: swarm, compare and headscale.
# shellcheck shell=bash disable=SC2154

driver=${DRIVER:-$binary}
report=${REPORT:-/dev/null}

# swarm FLAG...: runs the load generator against $servers. Its report replaces $work/swarm.json, and is appended to $report.
swarm() {
  "$driver" debug swarm --servers "$servers" --concurrency "${CONCURRENCY:-64}" -o json "$@" >"$work/swarm.json" ||
    die "the load generator failed: $(cat "$work/swarm.json")"
  cat "$work/swarm.json" >>"$report"
  jq -r '.complaints[] | "warning: \(.)"' "$work/swarm.json" >&2
}

# compare TITLE FIRST SECOND: calls the functions FIRST and SECOND in turn, and prints the medians, ranges and ratios. Each
# call appends a JSON object to $report. ${names[@]} has the two column headings.
compare() {
  local run report
  rm -f "$work"/{first,second}.json
  for run in $(seq "${RUNS:-3}"); do
    say "$1: run $run of ${RUNS:-3}"
    report=$work/first.json "$2"
    report=$work/second.json "$3"
  done
  printf '\n| %s | %s | %s | ratio |\n|---|--:|--:|--:|\n' "$1" "${names[@]}"
  jq -Rr --slurpfile first "$work/first.json" --slurpfile second "$work/second.json" '
    def rounded: if . >= 100 then round else . * 100 | round / 100 end;
    def median: (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
    def cell: if .[0] == null then "missing" else "\(median | rounded) (\(first | rounded) to \(last | rounded))" end;
    def ratio: if all(.[0] != null) and (.[1] | median) > 0 then (.[0] | median) / (.[1] | median) | rounded else "" end;
    capture("(?<path>\\S+) +(?<name>.*)") as $row
    | [$first, $second | map(getpath($row.path / ".")) | sort]
    | select(any(last != null))
    | "| \($row.name) | \(.[0] | cell) | \(.[1] | cell) | \(ratio) |"' <<<"$rows"
}

# The path and the label of each value that comparisons show, if the reports have it.
rows='join.per_s                   registrations per second
join.failed                  failed registrations
join.p99_ms                  registration latency (p99), ms
join.server_cpu_s            CPU time for registrations, s
connect.p50_ms               initial map latency (p50), ms
connect.all_peers_s          all nodes have all peers, s
connect.nodes_with_all_peers nodes that received all peers
connect.server_cpu_s         CPU time for connecting, s
connect.connections          new connections for the first maps
connect.received_mib         maps received, MiB
connect.server_rss_mib       memory of all servers, MiB
connected_idle.cpu_percent_of_a_core_per_server idle CPU per server, %
reconnect.failed             failed reconnects
reconnect.server_cpu_ms_each CPU time per reconnect, ms
reconnect.p50_ms             reconnect to first map (p50), ms
reconnect.p99_ms             reconnect to first map (p99), ms
fanout.p50_ms                fan-out (p50), ms
fanout.p99_ms                fan-out (p99), ms
fanout.missing               changes that timed out, counted per peer
fanout.server_cpu_s          CPU time for fan-out, s
fanout.connections           new connections for fan-out
flap.p50_ms                  full map for one node (p50), ms
policy.one_site_s            a policy change reaches one site, s
policy.all_sites_s           a policy change reaches all nodes, s
storm.first_write_s          failover: writes resume, s
storm.survivor_delivery_s    failover: a change reaches the nodes that stayed connected, s
storm.revocation_s           failover: revocation latency, s
storm.all_streams_s          failover: all streams are back, s
storm.all_know_s             failover: a change reaches all nodes, s
storm.server_cpu_s           failover: CPU time, s
storm.offline_marks          failover: peers shown as offline
restart.serving_s            all replicas restart, s'

prepare_swarm() {
  if [ -n "${PROFILE:-}" ]; then
    [ "${UNTIL:-storm}" = storm ] || die "PROFILE samples the failover, which UNTIL=$UNTIL skips. Unset one of them."
    "$0" profile true >/dev/null
  fi
  if [ -n "${FEATURES:-}" ]; then
    [ -z "${POLICY:-}${SINGLE_USE:-}" ] || die "FEATURES has its own policy and auth key: unset POLICY and SINGLE_USE"
    build_feature_programs
  fi
}

measure_swarm() {
  local nodes reports=()
  for nodes in ${NODES:-100 300 1000}; do
    say "$nodes nodes on $replicas fresh replicas"
    run_phases "$nodes"
    mv "$work/swarm.json" "$work/$nodes.json"
    reports+=("$work/$nodes.json")
  done
  say "registrations, streams and changes ($replicas replicas and all nodes share $(nproc) cores)"
  "$driver" debug swarm-table "${reports[@]}"
}

# run_phases NODES
run_phases() {
  local features connected=$((${CONNECTED:-$1} < $1 ? ${CONNECTED:-$1} : $1))
  local last=${UNTIL:-storm}
  local options=(--nodes "$1" --until "$last" --wait 10m --keep)
  [ "$last" = join ] || options+=(--idle "${IDLE:-10}s")
  [[ $last = join || $last = connect ]] || options+=(--rounds "${ROUNDS:-30}")
  read -ra features <<<"${FEATURES:-}"
  fresh_cluster
  if [ -n "${POLICY:-}" ]; then
    options+=(--policy "$POLICY")
  elif [ ${#features[@]} -gt 0 ]; then
    enable_features "${features[@]}" >/dev/null
    options+=(--auth-key "$(cat "$cluster/auth-key")")
  else
    options+=(--user 1)
  fi
  ((connected == $1)) || options+=(--connected "$connected")
  [ -z "${RECONNECTS:-}" ] || options+=(--reconnects "$RECONNECTS")
  [ -z "${SINGLE_USE:-}" ] || options+=(--single-use)
  if ((connected / (replicas - 1) <= clients_each)); then
    [ "$last" != storm ] || options+=(--storm "$root/tools/bench kill-leader $cluster")
  else
    say "not killing the leader: with $(ulimit -n) open files each, the other replicas could not accept its clients"
  fi
  swarm -c "$(config 1)" "${options[@]}" --restart "$root/tools/bench restart $cluster"
  kill_jobs
  stop
  if [ -e "$cluster/profile" ]; then
    say "CPU time of the replicas and the load generator during the failover"
    flock "$cluster/profile.lock" cat "$cluster/profile" >&2
  fi
}

kill_leader() {
  local leader
  leader=$(status .leader) || die "the cluster has no leader: $(cli cluster status)"
  if [ -n "${PROFILE:-}" ]; then
    flock "$cluster/profile.lock" "$0" profile "$0" wait-for-failover >"$cluster/profile" 2>&1 &
  fi
  kill -KILL "$(pid "$leader")"
  say "killed the leader, replica $leader"
}

# Waits until less than half a core is busy for a second. Gives up after two minutes.
wait_for_failover() {
  local before after threshold=$(((2 * $(getconf _NPROCESSORS_ONLN) - 1) * $(getconf CLK_TCK) / 2))
  # The CPUs may also be idle during the election.
  sleep 3
  while ((SECONDS < 120)); do
    read -r _ _ _ _ before _ </proc/stat
    sleep 1
    read -r _ _ _ _ after _ </proc/stat
    ((after - before < threshold)) || break
  done
}

compare_variables() {
  [[ $# -eq 2 && $1 =~ ^[A-Z_]+= && $2 =~ ^[A-Z_]+= ]] ||
    die "specify two variable assignments, such as: tools/bench compare BINARY=new BINARY=old"
  local nodes names=("$@")
  [[ $1 != BINARY=* ]] || export DRIVER=${DRIVER:-${1#*=}}
  create_work_directory
  for nodes in ${NODES:-1000}; do compare "$nodes nodes" first_variant second_variant; done
}

first_variant() { env NODES="$nodes" REPORT="$report" "${names[0]}" "$0" swarm >&2; }
second_variant() { env NODES="$nodes" REPORT="$report" "${names[1]}" "$0" swarm >&2; }

prepare_headscale() {
  [[ $# -eq 1 && -f $1 && -x $1 ]] || die "usage: tools/bench headscale PATH, where PATH is a Headscale binary"
}

measure_headscale() {
  local headscale nodes=${NODES:-1000} names=(Quorumscale Headscale)
  local options=(--nodes "$nodes" --rounds "${ROUNDS:-10}" --idle 10s --until fanout --wait 15m --keep)
  headscale=$(realpath "$1")
  "$headscale" version | sed -n 1p
  compare "$nodes nodes over $scheme, $replicas replicas and one Headscale" load_quorumscale load_headscale
}

load_quorumscale() {
  fresh_cluster
  swarm "${options[@]}" --auth-key "$(cli preauthkeys create --user 1 --reusable --expiration 24h)"
  stop
}

load_headscale() {
  local key
  start_headscale "$work/headscale"
  headscale users create bench >/dev/null
  key=$(headscale preauthkeys create --user 1 --reusable --expiration 24h -o json | jq -er .key)
  servers=${servers%%,*} swarm "${options[@]}" --auth-key "$key"
  kill_jobs
}

headscale() { "$headscale" -c "$work/headscale/config.yaml" "$@"; }

# write_headscale_configuration DIR: like the replicas, the server has a relay, MagicDNS and no policy.
write_headscale_configuration() {
  cat >"$1/config.yaml" <<END
server_url: http://127.0.77.1:8080
listen_addr: 127.0.77.1:8080
metrics_listen_addr: 127.0.77.1:9090
grpc_listen_addr: 127.0.77.1:50443
unix_socket: $1/headscale.sock
disable_check_updates: true
noise: { private_key_path: $1/noise.key }
prefixes: { v4: 100.64.0.0/10, v6: "fd7a:115c:a1e0::/48", allocation: sequential }
database: { type: sqlite, sqlite: { path: $1/db.sqlite, write_ahead_log: true } }
dns: { magic_dns: true, base_domain: tailnet.internal, override_local_dns: false }
policy: { mode: database }
derp:
  urls: []
  auto_update_enabled: false
  server:
    enabled: true
    region_id: 901
    region_code: bench
    region_name: Bench
    stun_listen_addr: 127.0.77.1:3478
    private_key_path: $1/derp.key
    automatically_add_embedded_derp_region: true
END
}

# start_headscale DIR: starts an empty server.
start_headscale() {
  rm -rf "$1"
  mkdir "$1"
  write_headscale_configuration "$1"
  [ "$scheme" = http ] || enable_https "$1" "$1/config.yaml"
  "$headscale" -c "$1/config.yaml" serve >"$1/log" 2>&1 </dev/null &
  (wait_until "Headscale to start" is_headscale_ready) || die "$(tail -n 15 "$1/log")"
}

is_headscale_ready() { is_listening 127.0.77.1 8080 && headscale users list; }
