# The modes of tools/bench for large installations: workday, scale-out and tailnets.
# shellcheck shell=bash disable=SC2154,SC2034

prepare_workday() {
  nodes=${NODES:-10000} duration=${DURATION:-3600}
  export DAY=${DAY:-$duration}
  ((duration >= 10)) || die "DURATION=$duration: must be at least 10 seconds"
  ((nodes / (replicas - 1) <= clients_each)) ||
    die "with $(ulimit -n) open files each, the other replicas cannot accept a restarting one's clients. Raise REPLICAS."
  build_feature_programs
}

# The load generator plays the nodes, benches/workday.py the administrators' tools, and this function restarts the replicas.
measure_workday() {
  local swarm_pid helper_pid replica started
  helper_lifetime=$((duration + 3600))
  say "setting up a fleet of $nodes nodes with all features"
  fresh_cluster
  admin_tools prepare
  enable_features settings services webhooks operations lock >/dev/null
  # The signature of an auth key is valid for any other key.
  sed -i "s|\$|--TL$(sed 's/.*--TL//' "$cluster/auth-key")|" "$cluster/keys"

  say "registering and connecting the nodes"
  timeout "$helper_lifetime" "$driver" debug swarm --servers "$servers" --nodes "$nodes" --concurrency 64 \
    --auth-key "@$cluster/keys" --assume-fleet --until connect --wait 10m --keep -o json \
    --workday "${duration}s" --workday-pace "${DAY}s" --workday-command "touch '$cluster/started'" >"$cluster/swarm.json" &
  swarm_pid=$!
  until [ -e "$cluster/started" ]; do
    kill -0 "$swarm_pid" 2>/dev/null || die "the load generator failed: $(cat "$cluster/swarm.json")"
    sleep 0.1
  done
  started=$SECONDS
  admin_tools run &
  helper_pid=$!

  # A restart frees leaked memory, so all of them are in the first third, well before the period that is judged.
  for replica in $(seq "$replicas"); do
    [ "${RESTARTS:-1}" = 1 ] || break
    while ((SECONDS - started < duration * replica / (3 * replicas))); do sleep 1; done
    say "restarting replica $replica"
    stop "$replica"
    start "$replica"
    wait_until_healthy "$replica"
  done
  ((SECONDS - started <= duration)) || say "warning: the restarts outlasted the day, so nodes in transit count as failed. Raise DURATION."
  wait "$helper_pid" || die "the administrators' tools failed: see the errors above"
  wait "$swarm_pid" || die "the load generator failed: $(cat "$cluster/swarm.json")"
  jq -s add "$cluster/swarm.json" "$cluster/tools.json" >>"$report"
  admin_tools report || die "some operations failed or some nodes lacked peers: see the report above"
}

admin_tools() { "$root/benches/workday.py" "$1" "$binary" "$cluster" "$servers" "$nodes" "$duration"; }

# Turns on scheduled and continuous backups, streams the audit log to the webhook receiver, and applies SETTINGS.
enable_operations() {
  local settings
  read -ra settings <<<"${SETTINGS:-}"
  "$binary" generate secret >"$cluster/backup.key"
  cli settings set "cluster.backup.directory=$cluster/backups" cluster.backup.keep=3 \
    "cluster.backup.interval=$((DAY / 6 > 60 ? DAY / 6 : 60))s" metrics.per_node=true \
    "cluster.backup.key=$(cat "$cluster/backup.key")"
  [ ${#settings[@]} -eq 0 ] || cli settings set "${settings[@]}"
  echo bench >"$cluster/token"
  cli audit stream set-splunk --url http://127.0.77.1:8099/ --token-file "$cluster/token"
}

prepare_scale-out() {
  local nodes learners needed
  sizes=${NODES:-25000 100000} learner_counts=${LEARNERS:-4 8} rounds=${ROUNDS:-500}
  check_variable IDLE '[1-9][0-9]*' 'a positive number of seconds, such as 30'
  ((clients_each > 0)) || die "the open file limit of $(ulimit -n) is too low. Raise it with ulimit -n."
  for nodes in $sizes; do
    needed=$(((nodes + clients_each - 1) / clients_each - (voters - 1)))
    for learners in $learner_counts; do
      ((learners >= needed)) || die "with $(ulimit -n) open files per process, $nodes nodes need LEARNERS=$needed or more"
    done
  done
}

# All other replicas serve the clients, so the leader's CPU time is the part that more replicas cannot take over. The load
# generator starts more processes and uses more source addresses when it needs them.
measure_scale-out() {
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

# measure_leader NODES LEARNERS: prints one row.
measure_leader() {
  # All replicas share this machine's cores, so the default timeouts would start elections.
  export QUORUMSCALE_CLUSTER_ELECTION_TIMEOUT_MIN=5s QUORUMSCALE_CLUSTER_ELECTION_TIMEOUT_MAX=7s QUORUMSCALE_CLUSTER_SLOW_SYNC=0
  # Busy replicas also seem distant, which could move leadership away from the measured process.
  export QUORUMSCALE_CLUSTER_PREFERRED_LEADER=1
  set_learners "$2"
  fresh_cluster
  wait_until "replica 1 to lead" status '.leader | tostring == "1"'
  # The first nodes would otherwise be deleted before the last ones have registered.
  cli settings set node.ephemeral.inactivity_timeout 24h >/dev/null
  local term progress peak latest_term='.members | map(.term) | max'
  term=$(status "$latest_term")
  show_progress &
  progress=$!
  servers=${servers#*,} swarm -c "$(config 1)" --pids "$(pid 1)" \
    --policy fleet --nodes "$1" --idle "${IDLE:-30}s" --reconnects "${RECONNECTS:-10000}" --rounds "$rounds" \
    --until fanout --wait 20m --keep
  kill "$progress"
  peak=$(for replica in $(seq 2 "$replicas"); do memory "$replica" VmHWM; done | sort -n | tail -n 1)
  # The idle cost is subtracted, because the phases' durations depend on how busy the machine is. Each round has two
  # changes.
  jq -r --argjson replicas "$replicas" --argjson rounds "$rounds" --argjson peak "$peak" \
    --argjson elections $(($(status "$latest_term") - term)) '
    (.connected_idle | .server_cpu_s / .wall_s) as $idle
    | def each($phase; $count): if $count > 0 then ([$phase.server_cpu_s - $idle * $phase.wall_s, 0] | max) * 1000 / $count else null end;
    [.nodes, $replicas, .connect.nodes_with_all_peers, (.join.per_s | round), .connect.all_peers_s, each(.join; .nodes),
      each(.connect; .nodes), each(.reconnect; .reconnect.count), each(.fanout; 2 * $rounds), $idle * 100,
      (.connected_idle.server_rss_mib | round), ($peak | round), $elections]
    | "| \(map(if . then . * 1000 | round / 1000 | tostring else "missing" end) | join(" | ")) |"' "$work/swarm.json"
  stop
}

show_progress() {
  local started=$SECONDS
  while sleep 1; do
    (((SECONDS - started) % 30 == 0)) || continue
    say "  $((SECONDS - started)) s: $(status '"\(.members | map(.applied) | max) log entries, \(.members | map(.clients) | add) nodes connected"' || true)"
  done
}

prepare_tailnets() {
  check_variable ONLY neighbor 'neighbor, or unset'
  check_variable HTTPS 0 '0 or unset for this mode'
  build_programs ./relayload
}

measure_tailnets() {
  # Linux shares the cores equally between sessions, whatever the priorities. One replica's low-priority work would then
  # delay the other replicas and the clients, which it cannot do on separate hosts.
  launcher='env'
  # The relay's test clients are WireGuard peers, which only an open relay admits.
  HEADSCALE_DERP_SERVER_VERIFY_CLIENTS=false fresh_cluster
  RELAYLOAD=$programs/relayload "$root/benches/tailnets.py" "$binary" "$cluster" "$servers" "${TAILNETS:-1000}" "${NODES:-20}"
}
