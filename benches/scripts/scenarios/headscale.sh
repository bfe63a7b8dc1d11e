# Runs the same load against a cluster and against one Headscale server with SQLite, in turn. Run it through
# tools/bench-scenario.
# shellcheck shell=bash disable=SC2154

prepare() {
  [[ $# -eq 1 && -f $1 && -x $1 ]] || die "usage: tools/bench-scenario headscale PATH, where PATH is a Headscale binary"
  check_numbers NODES ROUNDS
}

measure() {
  local headscale run key nodes=${NODES:-1000}
  headscale=$(realpath "$1")
  local options=(--nodes "$nodes" --rounds "${ROUNDS:-10}" --idle 10s --until fanout --wait 15m --keep)
  for run in $(seq "$runs"); do
    say "run $run of $runs: Headscale"
    start_headscale "$work/headscale"
    headscale users create bench >/dev/null
    key=$(headscale preauthkeys create --user 1 --reusable --expiration 24h -o json | jq -er .key)
    swarm "$work/headscale.json" "${options[@]}" --servers "${bench_servers%%,*}" --auth-key "$key"
    kill -KILL "$headscale_pid"
    wait "$headscale_pid" 2>/dev/null || true

    say "run $run of $runs: Quorumscale"
    fresh_cluster "$cluster"
    key=$(server "$cluster" 1 preauthkeys create --user 1 --reusable --expiration 24h)
    swarm "$work/quorumscale.json" "${options[@]}" --servers "$bench_servers" --auth-key "$key"
    stop "$cluster"
  done
  "$headscale" version | sed -n 1p
  print_table "$nodes nodes over $scheme, $replicas replicas and one Headscale" "$work"/{quorumscale,headscale}.json <<'END'
join.per_s                   registrations per second
join.failed                  failed registrations
join.server_cpu_s            CPU time for registrations, s
connect.p50_ms               initial map latency (p50), ms
connect.all_peers_s          all nodes have all peers, s
connect.nodes_with_all_peers nodes that received all peers
connect.server_cpu_s         CPU time for connecting, s
connect.received_mib         maps received, MiB
connect.server_rss_mib       memory of all servers, MiB
connected_idle.server_cpu_s  CPU time in the next 10 seconds, s
fanout.p50_ms                fan-out (p50), ms
fanout.p99_ms                fan-out (p99), ms
fanout.missing               changes that timed out, counted per peer
fanout.server_cpu_s          CPU time for fan-out, s
END
}

headscale() { "$headscale" -c "$work/headscale/config.yaml" "$@"; }

# start_headscale DIR: starts an empty server. Like the replicas, it has a relay, MagicDNS and no policy.
start_headscale() {
  rm -rf "$1"
  mkdir "$1"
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
  [ "$scheme" = http ] || enable_https "$1" "$1/config.yaml"
  "$headscale" -c "$1/config.yaml" serve >"$1/log" 2>&1 </dev/null &
  headscale_pid=$!
  local deadline=$((SECONDS + healthy_within))
  until { : <>/dev/tcp/127.0.77.1/8080 && headscale users list; } >/dev/null 2>&1; do
    if ! kill -0 "$headscale_pid" 2>/dev/null || [ "$SECONDS" -ge "$deadline" ]; then
      die "Headscale did not start: $(tail -n 15 "$1/log")"
    fi
    sleep 0.2
  done
}
