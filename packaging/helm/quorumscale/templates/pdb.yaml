{{- /* With one replica, any budget would either do nothing or block node drains. */}}
{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "quorumscale.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "quorumscale.selector" . | nindent 6 }}
{{- end }}
