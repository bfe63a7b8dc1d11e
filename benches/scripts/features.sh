# Turns on optional features in a benchmark cluster. Source this file after cluster.sh; don't run it.
# shellcheck shell=bash disable=SC2154

programs=${CLIENTS:-$target_dir/clients}
# The helper processes exit after this many seconds, even if the benchmark is killed.
helper_lifetime=3600

# Builds the programs that enable_features needs, unless CLIENTS names a directory that has them.
build_programs() {
  [ -n "${CLIENTS:-}" ] ||
    (cd "$root/tests/clients" && go build -trimpath -o "$programs/" ./webhooksink tailscale.com/cmd/{tailscale,tailscaled})
  local name
  for name in webhooksink tailscale tailscaled; do
    [ -x "$programs/$name" ] || die "$programs/$name is missing. Unset CLIENTS to build it."
  done
}

# enable_features DIR FEATURE...: also writes the auth key that nodes must use to DIR/auth-key. The policy is a full
# mesh, unless DIR/policy.json exists.
enable_features() {
  local cluster=$1 feature key
  server "$cluster" 1 preauthkeys create --user 1 --reusable --ephemeral >"$cluster/auth-key"
  [ -e "$cluster/policy.json" ] ||
    echo '{"tagOwners": {"tag:host": []}, "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}' >"$cluster/policy.json"
  server "$cluster" 1 policy set -f "$cluster/policy.json"
  key=$(server "$cluster" 1 preauthkeys create --tags tag:host)
  timeout "$helper_lifetime" "$programs/tailscaled" --tun userspace-networking --no-logs-no-support --statedir "$cluster/client" \
    --socket "$cluster/client.sock" >"$cluster/client.log" 2>&1 &
  client=$!
  disown
  wait_until "tailscaled to start" test -S "$cluster/client.sock"
  tailscale up --login-server "${bench_servers%%,*}" --auth-key "$key" --hostname host --timeout 30s
  for feature in "${@:2}"; do "enable_$feature"; done
  # Processing thousands of peers would take CPU time from the replicas.
  pkill -STOP -P "$client"
}

stop_features() {
  [ -z "${client:-}" ] || pkill -KILL -P "$client" || true
  [ -z "${receiver:-}" ] || kill "$receiver" || true
  client='' receiver=''
}

tailscale() { "$programs/tailscale" --socket "$cluster/client.sock" "$@"; }

enable_settings() { server "$cluster" 1 settings set node.expiry 90d dns.search_domains corp.example.com; }

enable_services() {
  local name
  for name in service-{1..10}; do
    server "$cluster" 1 services create "$name" --ports 80
    server "$cluster" 1 services approve "$name" -i host
    tailscale serve "--service=svc:$name" --http=80 localhost:9
  done
  # Give the replica time to ask the client for its services.
  sleep 3
}

enable_webhooks() {
  timeout "$helper_lifetime" "$programs/webhooksink" 127.0.77.1:8099 &
  receiver=$!
  server "$cluster" 1 settings set outbound.allowed_networks 127.0.77.1/32
  server "$cluster" 1 webhooks create --url http://127.0.77.1:8099/ --events categoryTailnetManagement
}

enable_lock() {
  local signed
  server "$cluster" 1 lock allow-init --node host
  tailscale lock init --confirm "$(tailscale lock status | grep -o 'tlpub:[0-9a-f]*')"
  wait_until "the client to enable tailnet lock" is_locked
  signed=$(tailscale lock sign "$(sed 's/^hskey-/tskey-/' "$cluster/auth-key")")
  echo "$signed" >"$cluster/auth-key"
}

is_locked() { [[ $(tailscale lock status) == *ENABLED* ]]; }
