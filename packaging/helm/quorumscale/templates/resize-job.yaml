{{- $name := include "quorumscale.name" . }}
{{- $current := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) | int }}
{{- if and .Release.IsUpgrade $current (ne $current (int .Values.replicas)) }}
{{- $labels := set (include "quorumscale.labels" . | fromYaml) "app.kubernetes.io/component" "resize" -}}
# Removes departing replicas from the quorum before Kubernetes stops them. If that isn't safe, the upgrade fails.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-resize
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- toYaml $labels | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # A Job that starts after Helm has given up would resize the cluster without the StatefulSet.
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- merge (deepCopy $labels) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "quorumscale.pod" . | nindent 6 }}
      restartPolicy: Never
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.nodeAffinity }}
      affinity:
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: resize
          image: {{ include "quorumscale.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - quorumscale
            - cluster
            - resize
            - {{ quote .Values.replicas }}
            - --peer-address={{ include "quorumscale.peerAddress" . }}
            - --secret-path=/run/secrets/cluster/cluster-secret
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {cpu: 500m, memory: 128Mi}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: secret, mountPath: /run/secrets/cluster, readOnly: true}
      volumes:
        - name: secret
          secret:
            secretName: {{ include "quorumscale.secretName" . | quote }}
            defaultMode: 288 # 0440
{{- end }}
