# Keeps stock clients and a writer busy on the workstation of tests/acceptance/run. Source this file; don't run it.
# shellcheck shell=bash disable=SC2154

loops=()
clients=0

start_load() {
  local programs
  programs=${QUORUMSCALE_CLIENTS:-$("$root/tests/clients/build")}
  install "$programs/tailscale" "$programs/tailscaled" "$system/usr/bin/"
  add_client
  add_client
  on 1 quorumscale apikeys create >"$system/srv/api.key"
  wait_until "the clients to reach each other" ping_client 1 2
  touch "$logs/written" "$logs/pinged" "$logs/failures"
  repeat write_once written &
  loops+=($!)
  repeat ping_once pinged &
  loops+=($!)
  wait_for_load
}

# repeat FUNCTION LIST: calls the function with 1, 2, 3 and so on. Appends each number that succeeds to the list.
repeat() {
  local number=0 started
  until [ -e "$work/stop" ]; do
    number=$((number + 1)) started=$(date +%T)
    if "$1" "$number" >"$work/$1.out" 2>&1; then
      echo "$number" >>"$logs/$2"
    else
      echo "$started to $(date +%T): $1 $number: $(cat "$work/$1.out")" >>"$logs/failures"
    fi
    sleep 0.2
  done
}

# Only the CLI's own failover applies: a command that fails is not repeated.
write_once() {
  workstation QUORUMSCALE_CLI_ADDRESS=https://192.0.2.1,https://192.0.2.2,https://192.0.2.3 \
    QUORUMSCALE_CLI_API_KEY=file:/srv/api.key quorumscale users create "writer$1"
}

ping_once() { ping_client 1 2; }

# client NUMBER ARGUMENT...: runs that client's "tailscale" command.
client() { workstation tailscale --socket="/srv/client$1/socket" "${@:2}"; }

# ping_client FROM TO: sends one packet through the tunnel.
ping_client() { client "$1" ping --tsmp -c 1 --timeout 10s "$(client "$2" ip -4)"; }

add_client() {
  clients=$((clients + 1))
  local directory=/srv/client$clients
  mkdir "$system$directory"
  # The clean-up kills the daemon, which is not an error to report.
  { workstation TS_ASSUME_NETWORK_UP_FOR_TEST=true tailscaled --tun=userspace-networking --port=0 --no-logs-no-support \
    --socket="$directory/socket" --statedir="$directory" || true; } >"$logs/client$clients.log" 2>&1 &
  wait_until "the socket of client $clients" test -S "$system$directory/socket"
  client "$clients" up --login-server "$server_url" --auth-key file:/srv/site/tailnet/auth.key --hostname "client$clients" \
    --accept-dns=false --timeout 60s || die "client $clients cannot join"
}

has_grown() { [ "$(wc -l <"$logs/$1")" -gt "$2" ] || [ -s "$logs/failures" ]; }

# Waits for a write and a ping that started after this call, and fails if any has failed so far.
wait_for_load() {
  local list
  for list in written pinged; do
    wait_until "progress in $logs/$list" has_grown "$list" "$(($(wc -l <"$logs/$list") + 1))"
  done
  [ ! -s "$logs/failures" ] || die "a write or a ping failed: $(head -n 1 "$logs/failures")"
}

# Checks that every replica has every acknowledged write, and that the first client learns of a new one.
check_load() {
  local machine lost
  wait_for_load
  sed 's/^/writer/' "$logs/written" | sort >"$work/acknowledged"
  for machine in 1 2 3; do
    on "$machine" quorumscale users list -o json | jq -r '.[].name' | sort >"$work/stored"
    lost=$(comm -23 "$work/acknowledged" "$work/stored")
    [ -z "$lost" ] || die "machine $machine lacks acknowledged writes: ${lost//$'\n'/ }"
  done
  add_client
  # A client needs up to two minutes to notice that its replica's host is dead.
  wait_up_to 180 "client 1 to reach the new client" ping_client 1 "$clients"
  say "  $(wc -l <"$logs/written") writes and $(wc -l <"$logs/pinged") pings so far, and a new client has joined"
}

stop_load() {
  touch "$work/stop"
  [ ${#loops[@]} -eq 0 ] || wait "${loops[@]}"
  loops=()
}
