# Compares the cost of reconnects over HTTPS and plain HTTP. Run it through tools/bench-scenario.
# shellcheck shell=bash disable=SC2154

prepare() {
  check_variable NODES '( *[1-9][0-9]*)+ *' 'numbers separated by spaces, such as "50 300"'
  check_numbers RECONNECTS
}

# A reconnect includes a full map, so larger meshes have lower ratios.
measure() {
  local nodes run scheme
  for nodes in ${NODES:-50 300}; do
    rm -f "$work"/http{,s}.json
    for run in $(seq "$runs"); do
      for scheme in https http; do
        say "run $run of $runs: $nodes nodes over $scheme"
        set_learners 0
        fresh_cluster "$cluster"
        swarm "$work/$scheme.json" -c "$(config "$cluster" 1)" --servers "$bench_servers" --user 1 --nodes "$nodes" \
          --until connect --reconnects "${RECONNECTS:-5000}" --settle 1s --keep
        check_reports "$work/$scheme.json"
      done
    done
    print_table "$nodes nodes" "$work/https.json" "$work/http.json" <<'END'
reconnect.server_cpu_ms_each CPU time per reconnect, ms
reconnect.p50_ms             reconnect to first map (p50), ms
reconnect.p99_ms             reconnect to first map (p99), ms
END
  done
}
