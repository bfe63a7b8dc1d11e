{{- $name := include "quorumscale.name" . }}
{{- $server := include "quorumscale.server" . | fromJson }}
{{- $relay := include "quorumscale.relay" (dict "root" . "ordinal" 0) | fromJson -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorumscale.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorumscale.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No replica is ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # Gives clients and load balancers time to return to a replica before a rolling update stops the next one.
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "quorumscale.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "quorumscale.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- $checksum := dict "checksum/config" (include "quorumscale.configFiles" . | sha256sum) }}
        {{- merge $checksum .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "quorumscale.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 135
      {{- $context := deepCopy .Values.podSecurityContext }}
      {{- if eq $server.tls "acme" }}
      {{- /* Lets the server bind ports 80 and 443 without a capability. The restricted level allows this sysctl. */}}
      {{- $lowPorts := dict "name" "net.ipv4.ip_unprivileged_port_start" "value" "80" }}
      {{- $_ := append ($context.sysctls | default list) $lowPorts | set $context "sysctls" }}
      {{- end }}
      securityContext:
        {{- toYaml $context | nindent 8 }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "quorumscale.selector" . | nindent 18 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range $key, $weight := dict "kubernetes.io/hostname" 100 "topology.kubernetes.io/zone" 50 }}
            - weight: {{ $weight }}
              podAffinityTerm:
                topologyKey: {{ $key }}
                labelSelector:
                  matchLabels:
                    {{- include "quorumscale.selector" $ | nindent 20 }}
            {{- end }}
      containers:
        - name: quorumscale
          image: {{ include "quorumscale.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [quorumscale, serve]
          env:
            - name: QUORUMSCALE_CLUSTER_STATEFUL_SET_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: QUORUMSCALE_CONFIG
              value: /etc/quorumscale/$(QUORUMSCALE_CLUSTER_STATEFUL_SET_POD_NAME).yaml
            - name: QUORUMSCALE_CLUSTER_STATEFUL_SET_BOOTSTRAP_UNTIL
              valueFrom:
                configMapKeyRef:
                  name: {{ $name }}-membership
                  key: bootstrap-until
                  optional: true
            {{- if and .Values.relay.enabled (not $relay.host) }}
            - name: QUORUMSCALE_DERP_SERVER_HOSTNAME
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            {{- end }}
            {{- $s3 := .Values.backup.s3 }}
            {{- if $s3.url }}
            # The server reads the QUORUMSCALE_ variables, and "backup restore" reads the AWS_ variables.
            {{- range $key := list "access-key-id" "secret-access-key" }}
            {{- range list "QUORUMSCALE_CLUSTER_BACKUP_S3" "AWS" }}
            - name: {{ . }}_{{ $key | replace "-" "_" | upper }}
              valueFrom:
                secretKeyRef:
                  name: {{ quote $s3.existingSecret }}
                  key: {{ $key }}
            {{- end }}
            {{- end }}
            {{- range $variable, $value := dict "AWS_ENDPOINT_URL" $s3.endpoint "AWS_REGION" $s3.region }}
            {{- if $value }}
            - name: {{ $variable }}
              value: {{ quote $value }}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: control
              containerPort: {{ $server.listenPort }}
            {{- if eq $server.tls "acme" }}
            - name: acme
              containerPort: 80
            {{- end }}
            - name: peers
              containerPort: 7946
            - name: metrics
              containerPort: 9090
            {{- if .Values.relay.enabled }}
            - name: relay
              containerPort: 8443
            - name: stun
              containerPort: 3478
              protocol: UDP
            {{- end }}
          # The probes use the metrics port, because the main listener may not have a certificate yet.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          lifecycle:
            # Keeps serving until load balancers have stopped sending new connections.
            preStop:
              exec:
                command: [sleep, "5"]
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorumscale}
            - {name: socket, mountPath: /run/quorumscale}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/quorumscale, readOnly: true}
            - {name: membership, mountPath: /run/membership, readOnly: true}
            - {name: secret, mountPath: /run/secrets/cluster, readOnly: true}
            {{- if .Values.previousSecret }}
            - {name: previous-secret, mountPath: /run/secrets/previous, readOnly: true}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: socket
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: config
          configMap:
            name: {{ $name }}
        - name: membership
          configMap:
            name: {{ $name }}-membership
        - name: secret
          secret:
            secretName: {{ include "quorumscale.secretName" . | quote }}
            defaultMode: 288 # 0440
            # With explicit items, a missing key keeps the pod from starting.
            items:
              - {key: cluster-secret, path: cluster-secret}
              {{- if .Values.backup.enabled }}
              - {key: backup-key, path: backup-key}
              {{- end }}
        {{- range $volume, $secret := dict "previous-secret" .Values.previousSecret "tls" .Values.tls.secretName }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret:
            secretName: {{ quote $secret }}
            defaultMode: 288 # 0440
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
