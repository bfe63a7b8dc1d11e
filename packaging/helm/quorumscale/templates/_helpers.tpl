{{/* The prefix of all names. The limit leaves room for suffixes and for the labels that Kubernetes derives from it. */}}
{{- define "quorumscale.name" -}}
{{- $name := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) }}
{{- .Values.fullnameOverride | default $name | trunc 44 | trimSuffix "-" }}
{{- end }}

{{- define "quorumscale.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: server
{{- end }}

{{- define "quorumscale.labels" -}}
{{ include "quorumscale.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "quorumscale.image" -}}
{{- $image := .Values.image }}
{{- if $image.digest }}{{ $image.repository }}@{{ $image.digest }}
{{- else }}{{ $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}
{{- end }}
{{- end }}

{{- define "quorumscale.secretName" -}}
{{ .Values.existingSecret | default (include "quorumscale.name" .) }}
{{- end }}

{{/* Ends with .svc, so that it resolves whatever the cluster domain is. */}}
{{- define "quorumscale.peerAddress" -}}
{{- $name := include "quorumscale.name" . }}
{{- printf "%s-{ordinal}.%s-peers.%s.svc:7946" $name $name .Release.Namespace }}
{{- end }}

{{/* The parts of serverURL and the listener that they imply, as JSON. */}}
{{- define "quorumscale.server" -}}
{{- $url := urlParse .Values.serverURL }}
{{- $isHTTPS := eq $url.scheme "https" }}
{{- $port := regexFind ":[0-9]+$" $url.host | trimPrefix ":" | default ($isHTTPS | ternary "443" "80") | int }}
{{- $tls := $isHTTPS | ternary .Values.tls.mode "none" }}
{{- dict
  "host" (lower $url.hostname)
  "isIP" (regexMatch "^[0-9.]+$|:" $url.hostname)
  "tls" $tls
  "port" $port
  "servicePort" (eq $tls "external" | ternary 80 $port)
  "listenPort" (eq $tls "acme" | ternary 443 8080)
  | toJson }}
{{- end }}

{{/*
The address of the relay of the pod with the ordinal .ordinal, as JSON. The host is empty if the relay uses the address
of its Kubernetes node.
*/}}
{{- define "quorumscale.relay" -}}
{{- $relay := .root.Values.relay }}
{{- $server := include "quorumscale.server" .root | fromJson }}
{{- $isNodePort := eq $relay.service.type "NodePort" }}
{{- $host := "" }}
{{- $offset := .ordinal }}
{{- if gt (len $relay.hosts) 1 }}
  {{- $host = index $relay.hosts .ordinal }}
  {{- $offset = $isNodePort | ternary .ordinal 0 }}
{{- else if $relay.hosts }}
  {{- $host = first $relay.hosts }}
{{- else if $isNodePort }}
{{- else if $server.isIP }}
  {{- $host = $server.host }}
{{- else }}
  {{- $host = printf "relay-%d.%s" .ordinal $server.host }}
  {{- $offset = 0 }}
{{- end }}
{{- dict
  "host" $host
  "port" ($relay.port | default ($isNodePort | ternary 30443 8443) | add $offset)
  "stunPort" ($relay.stunPort | default ($isNodePort | ternary 30478 3478) | add $offset)
  | toJson }}
{{- end }}

{{/* The fields of a Service that depend on its type. */}}
{{- define "quorumscale.exposure" -}}
type: {{ .type }}
{{- if ne .type "ClusterIP" }}
externalTrafficPolicy: {{ .externalTrafficPolicy }}
{{- end }}
{{- with .loadBalancerClass }}
loadBalancerClass: {{ quote . }}
{{- end }}
{{- with .loadBalancerIP }}
loadBalancerIP: {{ quote . }}
{{- end }}
{{- end }}

{{/* The fields that the replicas' pods have in common with the resize Job's pod. */}}
{{- define "quorumscale.pod" -}}
automountServiceAccountToken: false
{{- /* The names of these variables could collide with the server's. */}}
enableServiceLinks: false
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}
