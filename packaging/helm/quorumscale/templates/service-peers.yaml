apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorumscale.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
    quorumscale/service: peers
spec:
  clusterIP: None
  # Replicas become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector:
    {{- include "quorumscale.selector" . | nindent 4 }}
  ports:
    - name: peers
      port: 7946
      targetPort: peers
    - name: metrics
      port: 9090
      targetPort: metrics
