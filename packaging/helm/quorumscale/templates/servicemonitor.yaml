{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorumscale.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (deepCopy .Values.serviceMonitor.labels) (include "quorumscale.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  # Names the job "quorumscale", as the alerting rules and the dashboard expect.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "quorumscale.selector" . | nindent 6 }}
      quorumscale/service: peers
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
{{- end }}
