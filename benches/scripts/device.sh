# The device mode of tools/bench, which measures an idle stock client's traffic to its control server and its relay. One
# server, three replicas and Headscale run at the same time, each with one client in a network namespace of its own.
# shellcheck shell=bash disable=SC2034,SC2154

# The time for the clients to finish their first network checks.
settle_seconds=180

prepare_device() {
  prepare_headscale "$@"
  have tcpdump || apt_install tcpdump
  "$root/tests/clients/build" >/dev/null
}

measure_device() {
  local headscale seconds=${IDLE:-1200} client captures=() names=(Headscale 'One server' 'Three replicas')
  headscale=$(realpath "$1")
  mkdir -p "$cluster" "$work/headscale"
  for client in 1 2 3 11 21; do ip address add "192.0.2.$client/32" dev lo; done
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 1 -subj /CN=bench \
    -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=$(printf 'IP:192.0.2.%s,' 1 2 3 11)IP:192.0.2.21" \
    -keyout "$work/key.pem" -out "$work/cert.pem" 2>"$work/log" || die "cannot create a certificate: $(cat "$work/log")"
  export SSL_CERT_FILE=$work/cert.pem

  write_headscale_configuration "$work/headscale"
  sed -i -e 's/127\.0\.77\.1/192.0.2.21/; s/:8080$/:443/' \
    -e "s|^server_url: http:|tls_cert_path: $work/cert.pem\ntls_key_path: $work/key.pem\nserver_url: https:|" "$work/headscale/config.yaml"
  headscale serve >"$work/headscale/log" 2>&1 &
  wait_until "Headscale to start" headscale users create bench
  start_idle_client 0 192.0.2.21 "$(headscale preauthkeys create --user 1 -o json | jq -er .key)"
  start_device_servers 1 11
  start_device_servers 2 1 2 3

  say "measuring for $seconds s, after $settle_seconds s"
  sleep "$settle_seconds"
  for client in 0 1 2; do
    timeout "$seconds" tcpdump -l -tt -n -q -e -i "device$client" ip >"$work/packets$client" 2>/dev/null &
    captures+=("$!")
  done
  wait "${captures[@]}" || true
  printf '\n| An idle client | kB per hour | Wake-ups per hour |\n|---|--:|--:|\n'
  for client in 0 1 2; do
    # A wake-up is a packet after a second of silence. The sizes are those of the IP packets.
    awk -v name="${names[client]}" -v seconds="$seconds" '
      match($0, /length [0-9]+/) { bytes += substr($0, RSTART + 7, RLENGTH - 7) - 14; wakes += $1 - last > 1; last = $1 }
      END { printf "| %s | %.0f | %.0f |\n", name, bytes * 3.6 / seconds, wakes * 3600 / seconds }' "$work/packets$client"
  done
}

# start_device_servers CLIENT HOST...: starts a cluster on these hosts of 192.0.2.0/24, and joins the client to it.
start_device_servers() {
  local host secret servers
  secret=$("$binary" generate secret)
  servers=$(printf '192.0.2.%s, ' "${@:2}")
  for host in "${@:2}"; do
    mkdir -m 700 "$cluster/node$host"
    printf '%s\n' "$secret" >"$cluster/node$host/secret"
    cat >"$(config "$host")" <<END
server_url: https://192.0.2.$2
listen_addr: 192.0.2.$host:443
tls_cert_path: $work/cert.pem
tls_key_path: $work/key.pem
data_dir: node$host
unix_socket: node$host/socket
derp: {urls: [], server: {enabled: true, stun_listen_addr: "192.0.2.$host:3478", ipv4: 192.0.2.$host}}
cluster:
  listen_addr: 192.0.2.$host:7946
  advertise_addr: 192.0.2.$host:7946
  secret_path: node$host/secret
  client_addresses: [192.0.2.$host]
  servers: [${servers%, }]
END
    start "$host"
  done
  wait_until_healthy "$2"
  "$binary" -c "$(config "$2")" users create bench >/dev/null
  start_idle_client "$1" "192.0.2.$2" "$("$binary" -c "$(config "$2")" preauthkeys create --user 1)"
}

# start_idle_client NUMBER SERVER KEY
start_idle_client() {
  local clients=$target_dir/clients state=$work/device$1 inside
  unshare --net sleep infinity &
  wait_until "a network namespace" grep -q sleep "/proc/$!/comm"
  inside=(nsenter "--net=/proc/$!/ns/net")
  ip link add "device$1" up type veth peer name eth0 netns "$!"
  ip address add "198.51.$1.1/24" dev "device$1"
  "${inside[@]}" sh -ec "ip link set lo up; ip link set eth0 up; ip address add 198.51.$1.2/24 dev eth0; ip route add default via 198.51.$1.1"
  "${inside[@]}" "$clients/tailscaled" --tun=userspace-networking --no-logs-no-support --statedir="$state" --socket="$state.sock" \
    >"$state.log" 2>&1 &
  wait_until "the client to start" test -S "$state.sock"
  "$clients/tailscale" --socket="$state.sock" up --login-server="https://$2" --authkey="$3" --timeout=60s ||
    die "$(tail -n 10 "$state.log")"
}
