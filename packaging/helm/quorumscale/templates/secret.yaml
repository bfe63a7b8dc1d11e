{{- if not .Values.existingSecret }}
{{- $name := include "quorumscale.name" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $data }}
  {{- range $ordinal := until (int .Values.replicas) }}
    {{- $claim := printf "data-%s-%d" $name $ordinal }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
      {{- fail (printf "the volume %s exists, but the Secret %s does not, and a new secret can't decrypt the volume: restore the Secret, set existingSecret, or delete the volumes" $claim $name) }}
    {{- end }}
  {{- end }}
  {{- $data = dict "cluster-secret" (randBytes 32 | sha256sum | b64enc) "backup-key" (randBytes 32 | sha256sum | b64enc) }}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "quorumscale.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and they are unusable without this Secret.
    helm.sh/resource-policy: keep
# Makes Kubernetes reject the new values that "helm template" generates each time.
immutable: true
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
