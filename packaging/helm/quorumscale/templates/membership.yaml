{{- $until := .Values.bootstrapUntil }}
{{- if eq $until "never" }}
  {{- $until = "" }}
{{- else if and (eq $until "auto") .Release.IsInstall }}
  {{- $until = dateInZone "2006-01-02T15:04:05Z" (now | dateModify "30m") "UTC" }}
{{- else if eq $until "auto" }}
  {{- /* An upgrade that fixes a new installation must still let it create its cluster. */}}
  {{- $existing := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-membership" (include "quorumscale.name" .)) }}
  {{- $until = dig "data" "bootstrap-until" "" $existing }}
{{- end -}}
# These values are separate from the configuration files, because changing them must not restart the pods.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorumscale.name" . }}-membership
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
data:
  replicas: {{ quote .Values.replicas }}
  {{- with $until }}
  bootstrap-until: {{ quote . }}
  {{- end }}
