# The relay mode of tools/bench, which compares the built-in relay with Tailscale's derper.
# shellcheck shell=bash disable=SC2030,SC2031,SC2034,SC2154

patterns=${PATTERNS:-tcp light paced bursty saturated idle}
# The address of the relay and the control server for the stock clients.
host=192.0.2.1

prepare_relay() {
  [ $# -eq 0 ] || patterns=custom
  if [[ $patterns == *tcp* ]] && ! { have iperf3 && have ping; }; then apt_install iperf3 iputils-ping; fi
  build_programs ./relayload tailscale.com/cmd/{derper,tailscale,tailscaled}
}

measure_relay() {
  local pattern names=(Quorumscale derper)
  local -A loads=([light]='-rate 1 -idle 0' [paced]='-idle 0' [bursty]='-burst 32 -idle 0' [saturated]='-rate 0 -idle 0'
    [idle]='-pairs 0' [custom]=$*)
  local rows='mbit_per_s        throughput, Mbit/s
cpu_s_per_gib     CPU time per GiB, s
kernel_s_per_gib  of which in the kernel
client_s_per_gib  CPU time of both clients per GiB, s
lost_percent      lost packets, %
retransmits       TCP retransmissions
quiet_p50_ms      ping before the transfer (p50), ms
p50_ms            delay p50, ms
p99_ms            delay p99, ms
idle_mib          memory for idle connections, MiB'
  cat >"$work/config.yaml" <<END
server_url: http://127.0.0.1:8081
listen_addr: 127.0.0.1:8081
metrics_listen_addr: ""
data_dir: data
unix_socket: socket
derp:
  urls: []
  server: {enabled: true, listen_addr: "0.0.0.0:8443", stun_listen_addr: "0.0.0.0:3478", verify_clients: false}
END
  for pattern in $patterns; do compare "$pattern" load_built_in load_derper; done
}

load_built_in() {
  # A replica releases its startup memory after ten seconds.
  local warm_up=1
  [[ $pattern != @(idle|custom) ]] || warm_up=12
  load_relay "$warm_up" "$binary" serve -c "$work/config.yaml"
}

load_derper() {
  load_relay 1 "$programs/derper" -c "$work/key" -a :8443 -http-port -1 -certmode manual -certdir "$work" -hostname 127.0.0.1
}

# load_relay WARM_UP_SECONDS COMMAND...: starts a relay, and loads it with the current pattern.
load_relay() {
  local flags relay
  "${@:2}" >"$work/log" 2>&1 &
  relay=$!
  (wait_until "$2 to listen" is_listening 127.0.0.1 8443) || die "$(tail -n 5 "$work/log")"
  sleep "$1"
  if [ "$pattern" = tcp ]; then
    transfer_between_clients
  else
    read -ra flags <<<"${loads[$pattern]}"
    "$programs/relayload" -address 127.0.0.1:8443 -pid "$relay" "${flags[@]}"
  fi >>"$report"
  # A replica that is killed writes no profile for tools/build-pgo.
  kill "$relay"
  wait "$relay" || true
}

# Measures a TCP transfer and a concurrent ping between two stock clients, and prints JSON. Each client has its own network
# namespace, and can only reach the other through the relay.
transfer_between_clients() (
  seconds=10 clients=() namespaces=() cluster=$work/tcp
  mkdir "$cluster"
  trap 'kill_jobs; rm -rf "$cluster"' EXIT
  start_control_server
  start_client 1
  start_client 2
  peer=$(tailscale 2 ip -4)
  nsenter "${namespaces[2]}" iperf3 --server >/dev/null 2>&1 &
  (wait_until "a relayed connection" inside 1 ping -c 1 -W 1 "$peer") || die "$(tail -n 10 "$cluster/1.log")"
  round_trips 2 >"$work/quiet"
  cpu_times >"$work/before"
  round_trips "$seconds" >"$work/busy" &
  inside 1 timeout $((3 * seconds)) iperf3 --client "$peer" --time "$seconds" --json >"$work/transfer"
  cpu_times >"$work/after"
  wait $!

  lost=$(sed -n 's/.* \([0-9.]*\)% packet loss.*/\1/p' "$work/ping")
  jq --argjson lost "$lost" --slurpfile quiet "$work/quiet" --slurpfile busy "$work/busy" --slurpfile before "$work/before" --slurpfile after "$work/after" '
    def per_gib($n): ($after[$n] - $before[$n]) / .sum_received.bytes * pow(2; 30);
    def quantile($q): .[length * $q | floor];
    .["end"] | {
      mbit_per_s: (.sum_received.bits_per_second / 1e6), retransmits: .sum_sent.retransmits, lost_percent: $lost,
      cpu_s_per_gib: per_gib(0), kernel_s_per_gib: per_gib(1), client_s_per_gib: per_gib(2),
      quiet_p50_ms: ($quiet | quantile(0.5)), p50_ms: ($busy | quantile(0.5)), p99_ms: ($busy | quantile(0.99))
    }' "$work/transfer"
)

inside() { nsenter "${namespaces[$1]}" "${@:2}"; }

start_control_server() {
  ip address replace "$host/32" dev lo
  cat >"$cluster/derp.yaml" <<END
regions:
  900:
    regionid: 900
    regioncode: bench
    regionname: Benchmark
    nodes: [{name: 900a, regionid: 900, hostname: $host, ipv4: $host, ipv6: none, derpport: 8443, insecurefortests: true}]
END
  cat >"$(config 1)" <<END
server_url: http://$host
listen_addr: $host:80
metrics_listen_addr: ""
data_dir: data
unix_socket: socket
derp: {urls: [], paths: [derp.yaml], server: {enabled: false}}
END
  "$binary" serve -c "$(config 1)" >"$cluster/log" 2>&1 &
  (wait_until "the control server" cli users create bench) || die "$(tail -n 5 "$cluster/log")"
}

# start_client NUMBER: configures the network first, because a client drops its connections when the network changes.
start_client() {
  unshare --net sleep 600 &
  wait_until "a network namespace" grep -q sleep "/proc/$!/comm"
  namespaces[$1]=--net=/proc/$!/ns/net
  ip link add "client$!" type veth peer name eth0 netns "$!"
  ip link set "client$!" up
  ip route replace "192.0.2.1$1" dev "client$!" src "$host"
  inside "$1" sh -ec "ip link set lo up; ip link set eth0 up; ip address add 192.0.2.1$1/24 dev eth0; ip route add default via $host"
  # The daemon looks for its tunnel device in /sys.
  # shellcheck disable=SC2016 # the inner shell expands it
  TS_DEBUG_ALWAYS_USE_DERP=1 nsenter "${namespaces[$1]}" unshare --mount sh -ec 'mount -t sysfs sysfs /sys; exec "$@"' sh \
    "$programs/tailscaled" --no-logs-no-support \
    --statedir "$cluster/$1" --socket "$cluster/$1.sock" >"$cluster/$1.log" 2>&1 &
  clients[$1]=$!
  wait_until "tailscaled to start" test -S "$cluster/$1.sock"
  tailscale "$1" up --login-server "http://$host" --auth-key "$(cli preauthkeys create --user 1)" \
    --accept-dns=false --netfilter-mode off --timeout 30s >"$work/up" 2>&1 || die "$(cat "$work/up")"
}

# Prints the CPU seconds of the relay, of the relay in the kernel, and of the clients.
cpu_times() {
  sed 's/.*) //' /proc/{"$relay","${clients[1]}","${clients[2]}"}/stat |
    awk '{ total[NR] = ($12 + $13) / 100; kernel[NR] = $13 / 100 } END { print total[1], kernel[1], total[2] + total[3] }'
}

round_trips() { inside 1 ping -i 0.02 -w "$1" "$peer" | tee "$work/ping" | sed -n 's/.*time=\([0-9.]*\).*/\1/p' | sort -n; }
