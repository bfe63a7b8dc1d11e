# The apps mode of tools/bench, which compares the applications' proxy with Caddy and oauth2-proxy. Both check a session
# cookie from the same identity provider, and reach the same target through the replica's tailscaled.
# shellcheck shell=bash disable=SC2034,SC2154

caddy_version=2.11.2
oauth2_proxy_version=7.15.1
rivals=$target_dir/caddy-$caddy_version-oauth2-proxy-$oauth2_proxy_version
app_domain=wiki.example.com
app_host=192.0.2.1
download_mib=512

prepare_apps() {
  no_arguments "$@"
  { have h2load && have pebble && have openssl; } || apt_install nghttp2-client pebble openssl
  if [ ! -x "$rivals/bin/oauth2-proxy" ]; then
    have micromamba || die "Caddy and oauth2-proxy are installed with micromamba. Install it, then try again."
    micromamba create --yes --quiet --prefix "$rivals" --override-channels --channel conda-forge \
      "caddy=$caddy_version" "oauth2-proxy=$oauth2_proxy_version" >&2
  fi
  npm_install tests/oidc-provider
  build_programs tailscale.com/cmd/{tailscale,tailscaled}
}

measure_apps() {
  local replica_pid ingress_pid rival_pids=() names=(Quorumscale 'Caddy and oauth2-proxy')
  local rows='per_cpu_s         signed-in requests per CPU second of the proxy
total_per_cpu_s   the same, including its tailscaled
per_s             requests per second
p50_ms            latency p50, ms
p99_ms            latency p99, ms
download_mbit     download, Mbit/s
cpu_s_per_gib     CPU time of the proxy per GiB, s'
  mkdir -p "$cluster"
  # Clients don't use loopback addresses for direct connections.
  ip link add name bench up type veth
  ip address add "$app_host/24" dev bench
  start_authorities
  start_publishing_replica
  start_target
  start_rivals

  sign_in 443 /
  cli apps update wiki --allow ann@example.com >/dev/null
  sign_in 9443 /oidc/start
  wait_until "the application" visit 443 --fail "https://$app_domain/page"
  wait_until "Caddy to reach the target" visit 9443 --fail "https://$app_domain:9443/page"
  wait_until "a direct connection" "$programs/tailscale" --socket "$cluster/data/funnel/sock" ping --until-direct "$(tailscale web ip -4)"
  ingress_pid=$(pgrep -P "$replica_pid" tailscaled)
  compare "64 concurrent requests for 1 KiB over HTTP/2" load_own_proxy load_rivals
}

# Starts the identity provider, the CA, and a name server that resolves every name to the replica.
start_authorities() {
  node "$root/tests/oidc-provider/provider.mjs" 9000 >"$work/provider.log" 2>&1 &
  pebble-challtestsrv -http01= -https01= -tlsalpn01= -dns01=127.0.0.1:53 -defaultIPv4="$app_host" -defaultIPv6= \
    >"$work/dns.log" 2>&1 &
  echo 'nameserver 127.0.0.1' >"$work/resolv.conf"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 1 -subj /CN=bench \
    -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=IP:127.0.0.1,DNS:$app_domain" \
    -keyout "$work/key.pem" -out "$work/cert.pem" 2>"$work/log" || die "cannot create a certificate: $(cat "$work/log")"
  jq -n --arg work "$work" '{pebble: {listenAddress: "127.0.0.1:14000", certificate: "\($work)/cert.pem",
    privateKey: "\($work)/key.pem", httpPort: 80, tlsPort: 443}}' >"$work/pebble.json"
  PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config "$work/pebble.json" -dnsserver 127.0.0.1:53 >"$work/pebble.log" 2>&1 &
  wait_until "the identity provider" is_listening 127.0.0.1 9000
  wait_until "Pebble" is_listening 127.0.0.1 14000
}

start_publishing_replica() {
  # Caddy cannot use the LocalAPI, so the same tailscaled also offers SOCKS.
  printf '#!/bin/sh\nexec "%s" --socks5-server=127.0.0.1:1055 "$@"\n' "$programs/tailscaled" >"$work/ingress"
  chmod +x "$work/ingress"
  cat >"$(config 1)" <<END
server_url: http://127.0.0.1:8080
listen_addr: 0.0.0.0:8080
metrics_listen_addr: ""
data_dir: data
unix_socket: socket
acme_url: https://127.0.0.1:14000/dir
derp: {urls: [], server: {enabled: true, listen_addr: "0.0.0.0:8443", stun_listen_addr: "0.0.0.0:3478"}}
funnel: {tailscaled_path: $work/ingress, public_addresses: [$app_host]}
oidc: {issuer: "http://127.0.0.1:9000", client_id: quorumscale, client_secret: "a secret: with + signs"}
END
  # shellcheck disable=SC2016 # the inner shell expands them
  SSL_CERT_FILE=$work/cert.pem unshare --mount sh -ec 'mount --bind "$0" /etc/resolv.conf; exec "$@"' "$work/resolv.conf" \
    "$binary" serve -c "$(config 1)" >"$cluster/log" 2>&1 &
  replica_pid=$!
  (wait_until "the replica" cli health) || die "$(tail -n 5 "$cluster/log")"
}

# Starts a file server behind a stock client, and publishes it.
start_target() {
  mkdir "$work/site"
  head -c 1024 /dev/urandom >"$work/site/page"
  truncate -s "${download_mib}M" "$work/site/large"
  start_caddy target <<END
:3000 {
  root * $work/site
  file_server
}
END
  "$programs/tailscaled" --tun userspace-networking --no-logs-no-support --statedir "$cluster/web" \
    --socket "$cluster/web.sock" >"$cluster/web.log" 2>&1 &
  wait_until "tailscaled to start" test -S "$cluster/web.sock"
  tailscale web up --login-server http://127.0.0.1:8080 --auth-key "$(cli preauthkeys create --tags tag:web)" --hostname web --timeout 30s
  cli apps create wiki --domain "$app_domain" --target web:3000 >"$work/log" 2>&1 || die "$(cat "$work/log")"
}

# Both get the options that make them fastest: pooled connections, a small cookie, and no log of requests.
start_rivals() {
  "$rivals/bin/oauth2-proxy" --http-address 127.0.0.1:4180 --provider oidc --oidc-issuer-url http://127.0.0.1:9000 \
    --client-id quorumscale --client-secret 'a secret: with + signs' --cookie-secret "$(openssl rand -hex 16)" \
    --proxy-prefix /oidc --redirect-url "https://$app_domain:9443/oidc/callback" --email-domain '*' --upstream static://202 \
    --reverse-proxy --set-xauthrequest --session-cookie-minimal --request-logging=false >"$work/oauth2-proxy.log" 2>&1 &
  rival_pids+=("$!")
  start_caddy proxy <<END
https://$app_domain:9443 {
  tls $work/cert.pem $work/key.pem
  handle /oidc/* {
    reverse_proxy 127.0.0.1:4180
  }
  handle {
    forward_auth 127.0.0.1:4180 {
      uri /oidc/auth
      copy_headers X-Auth-Request-User X-Auth-Request-Email X-Auth-Request-Groups
      transport http {
        keepalive_idle_conns_per_host 128
      }
    }
    reverse_proxy $(tailscale web ip -4):3000 {
      transport http {
        network_proxy url socks5://127.0.0.1:1055
        keepalive_idle_conns_per_host 128
      }
    }
  }
}
END
  rival_pids+=("$!")
  (wait_until "oauth2-proxy" is_listening 127.0.0.1 4180) || die "$(tail -n 5 "$work/oauth2-proxy.log")"
  (wait_until "Caddy" is_listening 127.0.0.1 9443) || die "$(tail -n 5 "$work/proxy.log")"
}

# start_caddy NAME: reads the sites from standard input.
start_caddy() {
  { printf '{\n admin off\n auto_https off\n}\n'; cat; } >"$work/$1.caddyfile"
  XDG_CONFIG_HOME=$work XDG_DATA_HOME=$work "$rivals/bin/caddy" run --config "$work/$1.caddyfile" --adapter caddyfile \
    >"$work/$1.log" 2>&1 &
}

# visit PORT ARGUMENT...: runs curl with the cookies of the proxy on that port.
visit() {
  curl --silent --show-error --insecure --resolve "$app_domain:$1:$app_host" --cookie "$work/$1.jar" --cookie-jar "$work/$1.jar" "${@:2}"
}

# sign_in PORT PATH: follows the redirects to the provider's form, submits it, and follows them back.
sign_in() {
  local form navigate=(--location --output "$work/log" -H 'Accept: text/html' -H 'Sec-Fetch-Mode: navigate' -H 'Sec-Fetch-Site: same-origin')
  form=$(visit "$1" "${navigate[@]}" --write-out '%{url_effective}' "https://$app_domain:$1$2")
  [[ $form == */interaction/* ]] || die "the sign-in on port $1 stopped at $form: $(head -c 2000 "$work/log")"
  visit "$1" "${navigate[@]}" --data login=ann "$form"
}

load_own_proxy() { load_proxy 443 "$replica_pid"; }
load_rivals() { load_proxy 9443 "${rival_pids[@]}"; }

# cpu_seconds PID...
cpu_seconds() {
  local process
  for process in "$@"; do sed 's/.*) //' "/proc/$process/stat"; done | awk '{ sum += $12 + $13 } END { print sum / 100 }'
}

# load_proxy PORT PID...: appends a report on the proxy that consists of these processes.
load_proxy() {
  local url=https://$app_domain:$1 cookie load times=() speed
  cookie=$(awk -v domain="$app_domain" '$1 ~ domain "$" && NF == 7 { printf "%s%s=%s", separator, $6, $7; separator = "; " }' "$work/$1.jar")
  load=(h2load --connect-to "$app_host:$1" --clients 8 --max-concurrent-streams 8 --header "cookie: $cookie")
  "${load[@]}" --requests 2000 "$url/page" >/dev/null
  rm -f "$work/requests"

  times+=("$(cpu_seconds "${@:2}")" "$(cpu_seconds "$ingress_pid")" "$EPOCHREALTIME")
  "${load[@]}" --requests "${REQUESTS:-50000}" --log-file "$work/requests" "$url/page" >/dev/null
  times+=("$(cpu_seconds "${@:2}")" "$(cpu_seconds "$ingress_pid")" "$EPOCHREALTIME")
  [ "$(awk '$2 == 200' "$work/requests" | wc -l)" = "${REQUESTS:-50000}" ] ||
    die "some requests to port $1 failed. Their statuses: $(cut -f 2 "$work/requests" | sort | uniq -c | xargs)"
  speed=$(visit "$1" --fail --output /dev/null --write-out '%{speed_download}' "$url/large")
  times+=("$(cpu_seconds "${@:2}")")

  cut -f 3 "$work/requests" | jq -s --argjson speed "$speed" --argjson mib "$download_mib" --args '
    ($ARGS.positional | map(sub(","; ".") | tonumber)) as [$cpu0, $ingress0, $start, $cpu1, $ingress1, $finish, $cpu2]
    | def quantile($q): .[length * $q | floor] / 1000;
    sort | {
      per_cpu_s: (length / ($cpu1 - $cpu0)), total_per_cpu_s: (length / ($cpu1 - $cpu0 + $ingress1 - $ingress0)),
      per_s: (length / ($finish - $start)), p50_ms: quantile(0.5), p99_ms: quantile(0.99),
      download_mbit: ($speed * 8 / 1e6), cpu_s_per_gib: (($cpu2 - $cpu1) * 1024 / $mib)
    }' "${times[@]}" >>"$report"
}
