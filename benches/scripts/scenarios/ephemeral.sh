# Measures how much memory the replicas keep after ephemeral nodes have left. Run it through tools/bench-scenario.
# shellcheck shell=bash disable=SC2154

prepare() { check_numbers NODES WAIT; }

# print_memory LABEL: prints a row with each replica's anonymous memory.
print_memory() {
  local replica
  printf '| %s |' "$1"
  for replica in $(seq "$replicas"); do
    awk '/^RssAnon:/ { printf " %.1f |", $2 / 1024 }' "/proc/$(cat "$cluster/node$replica/pid")/status"
  done
  echo
}

measure() {
  local nodes=${NODES:-6000} wait=${WAIT:-300} fifth
  fresh_cluster "$cluster"
  say "$nodes nodes register, connect and log out, and then the replicas are idle for $wait s"
  sleep $((wait < 45 ? wait : 45))
  echo "| anonymous memory, MiB |$(seq -s '' -f ' replica %g |' "$replicas")"
  echo "|---|$(for _ in $(seq "$replicas"); do printf -- '--:|'; done)"
  print_memory before
  swarm "$work/report.json" -c "$(config "$cluster" 1)" --servers "$bench_servers" --user 1 --nodes "$nodes" \
    --until connect --settle 0s --wait 10m
  check_reports "$work/report.json"
  server "$cluster" 1 nodes list -o json | jq -e 'length == 0' >/dev/null || die "some nodes are still registered"
  print_memory "after the last logout"
  for fifth in {1..5}; do
    sleep $((wait * fifth / 5 - wait * (fifth - 1) / 5))
    print_memory "$((wait * fifth / 5)) s later"
  done
}
