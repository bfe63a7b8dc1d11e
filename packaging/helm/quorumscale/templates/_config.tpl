{{/* The configuration of the pod with the ordinal .ordinal, without the keys from the value "config". */}}
{{- define "quorumscale.config" -}}
{{- $values := .root.Values }}
{{- $server := include "quorumscale.server" .root | fromJson -}}
server_url: {{ quote $values.serverURL }}
listen_addr: ":{{ $server.listenPort }}"
metrics_listen_addr: ":9090"
{{- if eq $server.tls "acme" }}
tls_letsencrypt_hostname: {{ quote $server.host }}
{{- else if eq $server.tls "secret" }}
tls_cert_path: /run/secrets/tls/tls.crt
tls_key_path: /run/secrets/tls/tls.key
{{- end }}
# The volume's top directory belongs to root, so the server can't make it private.
data_dir: /var/lib/quorumscale/data
unix_socket: /run/quorumscale/quorumscale.sock
cluster:
  stateful_set:
    peer_address: {{ include "quorumscale.peerAddress" .root | quote }}
    replicas_path: /run/membership/replicas
  secret_path: /run/secrets/cluster/cluster-secret
  {{- if $values.previousSecret }}
  previous_secret_path: /run/secrets/previous/cluster-secret
  {{- end }}
  load_balancer: true
  client_addresses: []
  {{- if $values.backup.enabled }}
  backup:
    directory: /var/lib/quorumscale/backups
    key_path: /run/secrets/cluster/backup-key
    interval: {{ $values.backup.interval }}
    keep: {{ int $values.backup.keep }}
    {{- if $values.backup.s3.url }}
    s3:
      {{- range $key, $value := omit $values.backup.s3 "existingSecret" }}
      {{- if $value }}
      {{ $key }}: {{ quote $value }}
      {{- end }}
      {{- end }}
    {{- end }}
  {{- else }}
  backup:
    enabled: false
  {{- end }}
derp:
  server:
    enabled: {{ $values.relay.enabled }}
    {{- if $values.relay.enabled }}
    {{- $relay := include "quorumscale.relay" . | fromJson }}
    listen_addr: ":8443"
    stun_listen_addr: ":3478"
    {{- with $relay.host }}
    hostname: {{ quote . }}
    {{- end }}
    advertise_port: {{ $relay.port }}
    advertise_stun_port: {{ $relay.stunPort }}
    {{- end }}
{{- end }}

{{/*
Helm reads an unquoted 1.10 as 1.1, and rounds a long client ID, before the chart gets the value. No key takes such a
number, and no list has numbers, so these must be text that has lost its spelling.
*/}}
{{- define "quorumscale.checkNumbers" -}}
{{- $path := .path }}
{{- if kindIs "map" .value }}
{{- range $key, $value := .value }}
{{- include "quorumscale.checkNumbers" (dict "path" (printf "%s.%s" $path $key) "value" $value) }}
{{- end }}
{{- else if kindIs "slice" .value }}
{{- range $index, $value := .value }}
{{- include "quorumscale.checkNumbers" (dict "path" (printf "%s[%d]" $path $index) "value" $value) }}
{{- end }}
{{- else if kindIs "float64" .value }}
{{- $isText := regexMatch "(\\]|client_id|secret|password|username|token)$" $path }}
{{- if or $isText (ne (floor .value) .value) (ge .value 9007199254740992.0) }}
{{- fail (printf "Helm read %s as the number %v, which can change its spelling: put it in quotes" $path .value) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
A configuration file for every possible pod. The pods restart when these files change, and a restart during a scale-down
could cost the quorum, so the files must not depend on the number of replicas.
*/}}
{{- define "quorumscale.configFiles" -}}
{{- include "quorumscale.checkNumbers" (dict "path" "config" "value" .Values.config) }}
{{- $hosts := len .Values.relay.hosts }}
{{- range $ordinal := until (gt $hosts 1 | ternary $hosts 9) }}
{{- $config := include "quorumscale.config" (dict "root" $ "ordinal" $ordinal) | fromYaml }}
{{ include "quorumscale.name" $ }}-{{ $ordinal }}.yaml: |
  {{- mergeOverwrite (deepCopy $.Values.config) $config | toYaml | nindent 2 }}
{{- end }}
{{- end }}
