# Compares registrations with and without the optional features. Run it through tools/bench-scenario.
# shellcheck shell=bash disable=SC2154

read -ra features <<<"${FEATURES:-settings services webhooks lock}"

prepare() {
  check_numbers NODES
  check_variable FEATURES '( *(settings|services|webhooks|lock))+ *' 'any of settings, services, webhooks and lock'
  build_programs
}

measure() {
  local run nodes=${NODES:-1000}
  local options=(--servers "$bench_servers" --nodes "$nodes" --until join --settle 0s --keep)
  for run in $(seq "$runs"); do
    say "run $run of $runs"
    fresh_cluster "$cluster"
    enable_features "$cluster" "${features[@]}" >/dev/null
    swarm "$work/features.json" "${options[@]}" --auth-key "$(cat "$cluster/auth-key")"
    stop_features
    fresh_cluster "$cluster"
    swarm "$work/none.json" "${options[@]}" -c "$(config "$cluster" 1)" --user 1
    check_reports "$work/features.json" "$work/none.json"
  done
  print_table "$nodes nodes over $scheme, with ${features[*]}" "$work/features.json" "$work/none.json" <<'END'
join.per_s        registrations per second
join.p99_ms       registration latency (p99), ms
join.server_cpu_s CPU time for registrations, s
END
}
