# Builds the stock clients for tools/bench, and turns on optional features in its cluster.
# shellcheck shell=bash disable=SC2154

programs=${CLIENTS:-$target_dir/clients}
# The helper processes exit after this many seconds, even if the benchmark is killed.
helper_lifetime=3600

# build_programs PACKAGE...: builds Go programs in tests/clients, unless CLIENTS names a directory that has them.
build_programs() {
  local package
  [ -n "${CLIENTS:-}" ] || (cd "$root/tests/clients" && go build -trimpath -o "$programs/" "$@")
  for package in "$@"; do
    [ -x "$programs/${package##*/}" ] || die "$programs/${package##*/} is missing. Unset CLIENTS to build it."
  done
}

build_feature_programs() { build_programs ./webhooksink tailscale.com/cmd/{tailscale,tailscaled}; }

# tailscale CLIENT ARGUMENT...
tailscale() { "$programs/tailscale" --socket "$cluster/$1.sock" "${@:2}"; }

# enable_features FEATURE...: also writes the auth key that nodes must use to $cluster/auth-key. The policy is a full mesh,
# unless $cluster/policy.json exists. kill_jobs stops the helper processes.
enable_features() {
  local feature key client
  cli preauthkeys create --user 1 --reusable --ephemeral >"$cluster/auth-key"
  [ -e "$cluster/policy.json" ] ||
    echo '{"tagOwners": {"tag:host": []}, "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}' >"$cluster/policy.json"
  cli policy set -f "$cluster/policy.json"
  key=$(cli preauthkeys create --tags tag:host)
  timeout "$helper_lifetime" "$programs/tailscaled" --tun userspace-networking --no-logs-no-support --statedir "$cluster/client" \
    --socket "$cluster/client.sock" >"$cluster/client.log" 2>&1 &
  client=$!
  wait_until "tailscaled to start" test -S "$cluster/client.sock"
  tailscale client up --login-server "${servers%%,*}" --auth-key "$key" --hostname host --timeout 30s
  for feature in "$@"; do "enable_$feature"; done
  # Processing thousands of peers would take CPU time from the replicas.
  pkill -STOP -P "$client"
}

enable_settings() { cli settings set node.expiry 90d dns.search_domains corp.example.com; }

enable_services() {
  local name
  for name in service-{1..10}; do
    cli services create "$name" --ports 80
    cli services approve "$name" -i host
    tailscale client serve "--service=svc:$name" --http=80 localhost:9
  done
  # Give the replica time to ask the client for its services.
  sleep 3
}

enable_webhooks() {
  timeout "$helper_lifetime" "$programs/webhooksink" 127.0.77.1:8099 &
  cli settings set outbound.allowed_networks 127.0.77.1/32
  cli webhooks create --url http://127.0.77.1:8099/ --events categoryTailnetManagement
}

enable_lock() {
  local signed
  cli lock allow-init --node host
  tailscale client lock init --confirm "$(tailscale client lock status | grep -o 'tlpub:[0-9a-f]*')"
  wait_until "the client to enable tailnet lock" is_locked
  signed=$(tailscale client lock sign "$(sed 's/^hskey-/tskey-/' "$cluster/auth-key")")
  echo "$signed" >"$cluster/auth-key"
}

is_locked() { [[ $(tailscale client lock status) == *ENABLED* ]]; }
