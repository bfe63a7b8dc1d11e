{{- if .Values.relay.enabled }}
{{- $name := include "quorumscale.name" . }}
{{- $service := .Values.relay.service }}
{{- range $ordinal := until (int .Values.replicas) }}
{{- $relay := include "quorumscale.relay" (dict "root" $ "ordinal" $ordinal) | fromJson }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-relay-{{ $ordinal }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" $ | nindent 4 }}
  {{- with $service.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ $value | replace "{ordinal}" (toString $ordinal) | replace "{host}" $relay.host | quote }}
    {{- end }}
  {{- end }}
spec:
  {{- include "quorumscale.exposure" $service | nindent 2 }}
  # A replica without a quorum is not ready, but its relay still carries traffic.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $ordinal }}
  ports:
    - name: relay
      port: {{ $relay.port }}
      targetPort: relay
      {{- if eq $service.type "NodePort" }}
      nodePort: {{ $relay.port }}
      {{- end }}
    - name: stun
      protocol: UDP
      port: {{ $relay.stunPort }}
      targetPort: stun
      {{- if eq $service.type "NodePort" }}
      nodePort: {{ $relay.stunPort }}
      {{- end }}
{{- end }}
{{- end }}
