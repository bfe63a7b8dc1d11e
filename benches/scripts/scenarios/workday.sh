# Simulates a working day. The load generator plays the nodes, benches/workday.py the administrators' tools, and this
# script restarts the replicas. Run it through tools/bench-scenario.
# shellcheck shell=bash disable=SC2154,SC2034

nodes=${NODES:-10000} duration=${DURATION:-3600}
export DAY=${DAY:-$duration}
helper=$root/benches/workday.py

prepare() {
  check_numbers NODES DURATION DAY
  check_variable REDIAL '[01]' '1 or 0'
  check_variable RESTARTS '[01]' '1 or 0'
  ((DAY >= duration)) || die "DAY=$DAY: must be at least DURATION ($duration)"
  ((duration >= 10)) || die "DURATION=$duration: must be at least 10 seconds"
  ((nodes / (replicas - 1) + 1000 <= $(ulimit -Hn))) ||
    die "with $(ulimit -Hn) open files each, the other replicas cannot accept a restarting one's clients. Raise REPLICAS."
  build_programs
}

measure() {
  local swarm_pid helper_pid replica started redial=(--workday-redial)
  [ "${REDIAL:-1}" = 1 ] || redial=()
  helper_lifetime=$((duration + 3600))
  say "setting up a fleet of $nodes nodes with all features"
  fresh_cluster "$cluster"
  "$helper" prepare "$binary" "$cluster" "$bench_servers" "$nodes" "$duration"
  enable_features "$cluster" settings services webhooks operations lock >/dev/null
  # The signature of an auth key is valid for any other key.
  sed -i "s|\$|--TL$(sed 's/.*--TL//' "$cluster/auth-key")|" "$cluster/keys"

  say "registering and connecting the nodes"
  timeout "$helper_lifetime" "$driver" debug swarm --servers "$bench_servers" --nodes "$nodes" --concurrency 64 \
    --auth-key "@$cluster/keys" --assume-fleet --until connect --wait 10m --keep -o json "${redial[@]}" \
    --workday "${duration}s" --workday-pace "${DAY}s" --workday-command "touch '$cluster/started'" >"$cluster/swarm.json" &
  swarm_pid=$!
  until [ -e "$cluster/started" ]; do
    kill -0 "$swarm_pid" 2>/dev/null || die "the load generator failed: $(cat "$cluster/swarm.json")"
    sleep 0.1
  done
  started=$SECONDS
  "$helper" run "$binary" "$cluster" "$bench_servers" "$nodes" "$duration" &
  helper_pid=$!

  # A restart frees leaked memory, so all of them are in the first third, well before the period that is judged.
  for replica in $(seq "$replicas"); do
    [ "${RESTARTS:-1}" = 1 ] || break
    while ((SECONDS - started < duration * replica / (3 * replicas))); do sleep 1; done
    say "restarting replica $replica"
    stop "$cluster" "$replica"
    start "$cluster" "$replica"
    wait_until_healthy "$cluster" "$replica"
  done
  ((SECONDS - started <= duration)) || say "warning: the restarts outlasted the day, so nodes in transit count as failed. Raise DURATION."
  wait "$helper_pid" || die "the administrators' tools failed: see the errors above"
  wait "$swarm_pid" || die "the load generator failed: $(cat "$cluster/swarm.json")"
  [ -z "${REPORT:-}" ] || jq -s add "$cluster/swarm.json" "$cluster/tools.json" >"$REPORT"
  "$helper" report "$binary" "$cluster" "$bench_servers" "$nodes" "$duration" ||
    die "some operations failed or some nodes lacked peers: see the report above"
}

# Turns on scheduled and continuous backups, streams the audit log to the webhook receiver, and applies SETTINGS.
enable_operations() {
  local settings
  read -ra settings <<<"${SETTINGS:-}"
  "$binary" generate secret >"$cluster/backup.key"
  server "$cluster" 1 settings set "cluster.backup.directory=$cluster/backups" cluster.backup.keep=3 \
    "cluster.backup.interval=$((DAY / 6 > 60 ? DAY / 6 : 60))s" metrics.per_node=true "${settings[@]}" \
    "cluster.backup.key=$(cat "$cluster/backup.key")"
  echo bench >"$cluster/token"
  server "$cluster" 1 audit stream set-splunk --url http://127.0.77.1:8099/ --token-file "$cluster/token"
}
