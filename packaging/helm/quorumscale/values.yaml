# The guide to this chart is docs/guides/kubernetes.md. Only serverURL is required.

# The URL that clients connect to, such as https://vpn.example.com. Nodes keep the URL that they logged in with.
serverURL: ""

# The number of replicas: 1, 3, 5, 7 or 9. Change it with "helm upgrade", not with "kubectl scale".
replicas: 3

# The time until which pods with empty volumes may create a new cluster. After that, they wait for an administrator.
#   auto    30 minutes after "helm install"
#   never   for an installation that you will restore a backup into
#   a time, such as "2027-01-31T12:00:00Z", for tools that use "helm template"
bootstrapUntil: auto

# The name of your own Secret, with the keys cluster-secret and backup-key (64 hexadecimal digits each). By default, the
# chart generates a Secret. Tools that use "helm template", such as Argo CD, need your own.
existingSecret: ""
# The name of the Secret that contains the previous cluster-secret, during a rotation.
previousSecret: ""

image:
  repository: quorumscale
  # Defaults to the chart's appVersion.
  tag: ""
  # A digest, such as sha256:..., which takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

tls:
  # The source of the certificate if serverURL uses HTTPS.
  #   acme      The cluster obtains it from Let's Encrypt, or from the CA in config.acme_url.
  #   secret    It is in the Secret tls.secretName, which cert-manager can maintain.
  #   external  An Ingress or a load balancer terminates TLS. Also set config.trusted_proxies.
  mode: acme
  secretName: ""

# The Service for clients, the API and the console. It uses the port in serverURL, or port 80 if tls.mode is external.
service:
  type: LoadBalancer
  annotations: {}
  # Local preserves the addresses of clients, which the rate limits and the audit log use.
  externalTrafficPolicy: Local
  loadBalancerClass: ""
  loadBalancerIP: ""

# Each replica runs a relay (DERP and STUN). Clients must reach each relay separately, so each has its own Service.
relay:
  # If false, list other relays in config.derp.urls or config.derp.map.
  enabled: true
  # The names or IP addresses at which clients reach the relays: one for each replica, or one that all relays share.
  # Defaults to relay-0.HOST, relay-1.HOST and so on, where HOST is the host in serverURL. If HOST is an IP address, the
  # relays share it. With NodePort Services, each relay defaults to the address of its Kubernetes node.
  hosts: []
  # The relay's TCP port and the UDP port for STUN: by default 8443 and 3478, or 30443 and 30478 with NodePort Services.
  # If the relays share a host or use NodePort Services, the pod's ordinal is added to both.
  port: 0
  stunPort: 0
  service:
    type: LoadBalancer
    # In values, {ordinal} is replaced with the pod's ordinal, and {host} with the relay's host.
    annotations: {}
    # STUN reports the address that a request came from, so it needs Local.
    externalTrafficPolicy: Local
    loadBalancerClass: ""

# Scheduled backups, which are encrypted with the Secret's backup-key. They are saved to the replicas' volumes, and also
# to S3-compatible storage if s3.url is set.
backup:
  enabled: true
  interval: 24h
  keep: 7
  s3:
    # The bucket and prefix, such as s3://backups/vpn.
    url: ""
    # The URL of the storage service. Defaults to Amazon S3.
    endpoint: ""
    region: ""
    # The name of a Secret with the keys access-key-id and secret-access-key.
    existingSecret: ""

# Additional keys for the server's configuration file (docs/reference/configuration.md).
config: {}

# Kubernetes doesn't allow changes to these values after the installation.
persistence:
  size: 2Gi
  # Defaults to the default storage class. Every write waits for the disk, so prefer SSDs.
  storageClass: ""

# A ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

# Lets Kubernetes evict only one replica at a time.
podDisruptionBudget:
  enabled: true

# Whether replicas must run on different Kubernetes nodes: preferred or required. They always prefer different zones.
antiAffinity: preferred
nodeAffinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

resources:
  requests:
    cpu: 100m
    memory: 256Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # The default policy would make the private keys accessible to the group on every start.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Replaces the prefix of all resource names. Don't change it after the installation.
fullnameOverride: ""
