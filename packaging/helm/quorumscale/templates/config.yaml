apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorumscale.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
data:
  {{- include "quorumscale.configFiles" . | trim | nindent 2 }}
