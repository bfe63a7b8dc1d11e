{{- $server := include "quorumscale.server" . | fromJson -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorumscale.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "quorumscale.exposure" .Values.service | nindent 2 }}
  selector:
    {{- include "quorumscale.selector" . | nindent 4 }}
  ports:
    - name: control
      port: {{ $server.servicePort }}
      targetPort: control
      {{- if and (eq .Values.service.type "NodePort") (ne $server.tls "external") }}
      nodePort: {{ $server.port }}
      {{- end }}
    {{- if eq $server.tls "acme" }}
    - name: acme
      port: 80
      targetPort: acme
    {{- end }}
