# Measures the leader's cost for different numbers of nodes and non-voting replicas. Run it through
# tools/bench-scenario.
#
# All other replicas serve the clients, so the leader's CPU time is the part that more replicas cannot take over. The
# load generator starts more processes and uses more source addresses when it needs them.
# shellcheck shell=bash disable=SC2154

sizes=${NODES:-25000 100000} learner_counts=${LEARNERS:-4 8} rounds=${ROUNDS:-500}

prepare() {
  check_variable NODES '( *[1-9][0-9]*)+ *' 'numbers separated by spaces, such as "25000 100000"'
  check_variable LEARNERS '( *(0|[1-9][0-9]?))+ *' 'numbers below 100 separated by spaces, such as "4 8"'
  check_numbers IDLE ROUNDS RECONNECTS
  # A replica reserves 640 file descriptors and uses some more itself.
  local nodes learners needed capacity=$(($(ulimit -Hn) - 1000))
  ((capacity > 0)) || die "the open file limit of $(ulimit -Hn) is too low. Raise it with ulimit -n."
  for nodes in $sizes; do
    needed=$(((nodes + capacity - 1) / capacity - (voters - 1)))
    for learners in $learner_counts; do
      ((learners >= needed)) || die "with $(ulimit -Hn) open files per process, $nodes nodes need LEARNERS=$needed or more"
    done
  done
}

measure() {
  local nodes learners
  echo "| nodes | replicas | nodes with all peers | registrations per second | all nodes connect, s" \
    "| leader's CPU time per registration, ms | per first connection, ms | per reconnect, ms | per change, ms" \
    "| idle, % of a core | leader's memory, MiB | other replicas' largest memory, MiB | elections |"
  echo "|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|"
  for nodes in $sizes; do
    for learners in $learner_counts; do
      say "$nodes nodes on $voters voters and $learners non-voting replicas"
      measure_leader "$nodes" "$learners"
    done
  done
}

status() { server "$cluster" 1 cluster status -o json | jq -er "$1"; }

# measure_leader NODES LEARNERS: prints one row.
measure_leader() {
  # All replicas share this machine's cores, so the default timeouts would start elections.
  export QUORUMSCALE_CLUSTER_ELECTION_TIMEOUT_MIN=5s QUORUMSCALE_CLUSTER_ELECTION_TIMEOUT_MAX=7s QUORUMSCALE_CLUSTER_SLOW_SYNC=0
  # Busy replicas also seem distant, which could move leadership away from the measured process.
  local leader=1
  export QUORUMSCALE_CLUSTER_PREFERRED_LEADER=$leader
  set_learners "$2"
  fresh_cluster "$cluster"
  wait_until "replica $leader to lead" status ".leader | tostring == \"$leader\""
  # The first nodes would otherwise be deleted before the last ones have registered.
  server "$cluster" 1 settings set node.ephemeral.inactivity_timeout 24h >/dev/null
  local term servers progress peak latest_term='.members | map(.term) | max'
  term=$(status "$latest_term")
  servers=$(tr , '\n' <<<"$bench_servers" | sed "${leader}d" | paste -sd ,)
  show_progress &
  progress=$!
  swarm "${REPORT:-/dev/null}" -c "$(config "$cluster" "$leader")" --servers "$servers" --pids "$(cat "$cluster/node$leader/pid")" \
    --policy fleet --nodes "$1" --idle "${IDLE:-30}s" --reconnects "${RECONNECTS:-10000}" --rounds "$rounds" \
    --until fanout --wait 20m --keep
  kill "$progress"
  peak=$(seq "$replicas" | sed "${leader}d" | while read -r replica; do
    awk '/^VmHWM:/ { print int($2 / 1024) }' "/proc/$(cat "$cluster/node$replica/pid")/status"
  done | sort -n | tail -n 1)
  # The idle cost is subtracted, because the phases' durations depend on how busy the machine is. Each round has two
  # changes.
  jq -r --argjson replicas "$replicas" --argjson rounds "$rounds" --argjson peak "$peak" \
    --argjson elections $(($(status "$latest_term") - term)) '
    (.connected_idle | .server_cpu_s / .wall_s) as $idle
    | def each($phase; $count): if $count > 0 then ([$phase.server_cpu_s - $idle * $phase.wall_s, 0] | max) * 1000 / $count else null end;
    [.nodes, $replicas, .connect.nodes_with_all_peers, (.join.per_s | round), .connect.all_peers_s, each(.join; .nodes),
      each(.connect; .nodes), each(.reconnect; .reconnect.count), each(.fanout; 2 * $rounds), $idle * 100,
      (.connected_idle.server_rss_mib | round), $peak, $elections]
    | "| \(map(if . then . * 1000 | round / 1000 | tostring else "missing" end) | join(" | ")) |"' "$work/swarm.json"
  stop "$cluster"
}

show_progress() {
  local started=$SECONDS
  while sleep 1; do
    (((SECONDS - started) % 30 == 0)) || continue
    say "  $((SECONDS - started)) s: $(status '"\(.members | map(.applied) | max) log entries, \(.members | map(.clients) | add) nodes connected"' || true)"
  done
}
