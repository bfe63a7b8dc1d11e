{{/* Rejects the invalid values for which the schema can't give a useful message. */}}
{{- define "quorumscale.validate" -}}
{{- if not .Values.serverURL }}
  {{- fail "serverURL is required: pass the URL that clients connect to, as in --set serverURL=https://vpn.example.com" }}
{{- end }}
{{- if not (regexMatch `^https?://([A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9A-Fa-f:]+\])(:[1-9][0-9]{0,4})?/?$` .Values.serverURL) }}
  {{- fail (printf "serverURL %q must have only a scheme, a host and an optional port, as in https://vpn.example.com" .Values.serverURL) }}
{{- end }}
{{- $server := include "quorumscale.server" . | fromJson }}
{{- if gt (int $server.port) 65535 }}
  {{- fail (printf "serverURL %q: the port must be between 1 and 65535" .Values.serverURL) }}
{{- end }}

{{- if and (eq $server.tls "none") (ne .Values.tls.mode "acme") }}
  {{- fail (printf "tls.mode is %s, but serverURL %q is plain HTTP: use https://" .Values.tls.mode .Values.serverURL) }}
{{- end }}
{{- if and (eq $server.tls "acme") $server.isIP }}
  {{- fail (printf "serverURL %q has an IP address, but tls.mode acme needs a DNS name: use a name, or set tls.mode to secret" .Values.serverURL) }}
{{- end }}
{{- if and (eq $server.tls "acme") (eq (int $server.port) 80) }}
  {{- fail (printf "serverURL %q uses port 80, which tls.mode acme needs for challenges: choose another port" .Values.serverURL) }}
{{- end }}
{{- if ne (eq $server.tls "secret") (not (empty .Values.tls.secretName)) }}
  {{- fail "tls.secretName and tls.mode=secret must be set together" }}
{{- end }}
{{- if and (eq $server.tls "external") (not .Values.config.trusted_proxies) }}
  {{- fail "tls.mode is external, so config.trusted_proxies must list the proxy's networks. Otherwise all clients share the proxy's rate limits" }}
{{- end }}

{{- if and (eq $server.tls "acme") (eq .Values.service.type "NodePort") }}
  {{- fail "a NodePort Service can't serve the CA on port 80: set service.type to LoadBalancer, or tls.mode to secret" }}
{{- end }}
{{- if and (ne .Values.service.type "LoadBalancer") (or .Values.service.loadBalancerIP .Values.service.loadBalancerClass) }}
  {{- fail "service.loadBalancerIP and service.loadBalancerClass need service.type LoadBalancer" }}
{{- end }}

{{- $hosts := len .Values.relay.hosts }}
{{- if and (gt $hosts 1) (lt $hosts (int .Values.replicas)) }}
  {{- fail (printf "relay.hosts has %d entries for %d replicas: list one host for each replica, or a single host for all of them" $hosts (int .Values.replicas)) }}
{{- end }}
{{- if and $hosts (not .Values.relay.enabled) }}
  {{- fail "relay.hosts has no effect, because relay.enabled is false" }}
{{- end }}
{{- $derp := .Values.config.derp | default dict }}
{{- if not (or .Values.relay.enabled $derp.urls $derp.paths $derp.map) }}
  {{- fail "relay.enabled is false, but clients need a relay: list other relays in config.derp.urls or config.derp.map" }}
{{- end }}

{{- $s3 := .Values.backup.s3 }}
{{- if and (or $s3.url $s3.existingSecret $s3.endpoint $s3.region) (not (and .Values.backup.enabled $s3.url $s3.existingSecret)) }}
  {{- fail "backups to S3 need backup.enabled, backup.s3.url and backup.s3.existingSecret" }}
{{- end }}
{{- if eq .Values.previousSecret (include "quorumscale.secretName" .) }}
  {{- fail (printf "previousSecret %q is also the current Secret: set existingSecret to the new one" .Values.previousSecret) }}
{{- end }}
{{- range $label, $_ := include "quorumscale.labels" . | fromYaml }}
  {{- if hasKey $.Values.podLabels $label }}
    {{- fail (printf "podLabels can't set %s, because the chart sets it" $label) }}
  {{- end }}
{{- end }}

{{- $managed := dict
  "serverURL" (list "server_url")
  "tls" (list "tls_cert_path" "tls_key_path" "tls_letsencrypt_hostname" "tls_letsencrypt_listen")
  "service" (list "listen_addr" "metrics_listen_addr" "cluster.load_balancer" "cluster.client_addresses" "cluster.virtual_ip")
  "persistence" (list "data_dir" "unix_socket")
  "replicas" (list "cluster.id" "cluster.peers" "cluster.servers" "cluster.advertise_addr" "cluster.initial_state" "cluster.stateful_set")
  "existingSecret" (list "cluster.secret_path" "cluster.previous_secret_path")
  "backup" (list "cluster.backup")
  "relay" (list "derp.server.enabled" "derp.server.listen_addr" "derp.server.stun_listen_addr" "derp.server.hostname"
    "derp.server.ipv4" "derp.server.ipv6" "derp.server.advertise_port" "derp.server.advertise_stun_port") }}
{{- range $value, $keys := $managed }}
  {{- range $key := $keys }}
    {{- $found := $.Values.config }}
    {{- range splitList "." $key }}
      {{- $found = index (kindIs "map" $found | ternary $found dict) . }}
    {{- end }}
    {{- if or (not (kindIs "invalid" $found)) (hasKey $.Values.config $key) }}
      {{- fail (printf "config.%s is managed by the chart: remove it, and see the value %q" $key $value) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
