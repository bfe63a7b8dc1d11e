# Prometheus alerting rules. They assume that the job that scrapes the replicas is named
# "quorumscale". See docs/guides/monitoring.md.
groups:
  - name: quorumscale
    rules:
      - alert: QuorumscaleReplicaDown
        expr: up{job="quorumscale"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The replica at {{ $labels.instance }} is unreachable."
          action: "Its clients reconnect to other replicas. Check the server. To replace it, see \"A replica is down\" in docs/guides/operations.md."

      - alert: QuorumscaleNoQuorum
        expr: quorumscale_cluster_quorum{job="quorumscale"} == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The replica at {{ $labels.instance }} cannot reach a quorum and is not serving clients."
          action: "Start or reconnect the missing replicas. See \"The quorum is lost\" in docs/guides/outages.md."

      - alert: QuorumscaleNoLeader
        # The fallback makes this alert fire when all replicas are down and the metric is absent.
        expr: (sum(quorumscale_cluster_leads{job="quorumscale"}) or sum(up{job="quorumscale"}) * 0) < 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no leader and cannot accept writes."
          action: "Run \"quorumscale cluster status\" on each replica."

      - alert: QuorumscaleNoFailureTolerated
        expr: >-
          min(quorumscale_cluster_failures_tolerated{job="quorumscale"}) < 1
          and max(quorumscale_cluster_members{job="quorumscale"}) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The cluster will lose its quorum if another replica fails."
          action: "Restart or replace the missing replica."

      - alert: QuorumscaleReplicasDiffer
        expr: max(quorumscale_replica_differs{job="quorumscale"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "The replicas' data has diverged."
          action: "See \"Replicas differ\" in docs/guides/operations.md."

      - alert: QuorumscaleWritesHalted
        expr: max(quorumscale_writes_halted{job="quorumscale"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Writes are halted because the replicas have diverged and the correct copy is unknown."
          action: "See \"Replicas differ\" in docs/guides/operations.md."

      - alert: QuorumscaleLogsDiverged
        expr: max(quorumscale_status_problem{job="quorumscale", kind="diverged"}) == 1
        labels: { severity: critical }
        annotations:
          summary: "Writes are stopped because some replicas lack acknowledged changes, which may include revocations."
          action: "Don't replace a replica yet. See \"The replicas have diverged\" in docs/guides/outages.md."

      - alert: QuorumscaleDiskLow
        expr: quorumscale_disk_low{job="quorumscale"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is almost full. As the leader, the replica rejects new users, nodes and keys."
          action: "Free up space on the disk that holds data_dir. See \"Disk problems\" in docs/guides/operations.md."

      - alert: QuorumscaleDiskSlow
        expr: quorumscale_disk_slow{job="quorumscale"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is syncing slowly."
          action: "See \"Disk problems\" in docs/guides/operations.md."

      - alert: QuorumscaleClockOff
        expr: abs(quorumscale_clock_off_seconds{job="quorumscale"}) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."
          action: "Correct the clock and check the server's time synchronization."

      - alert: QuorumscaleLagging
        expr: quorumscale_cluster_lag_entries{job="quorumscale"} > 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The replica at {{ $labels.instance }} is {{ $value }} log entries behind."
          action: "Check its disk, its CPU and its network connection to the leader."

      - alert: QuorumscaleSlowWrites
        expr: histogram_quantile(0.99, sum by (le) (rate(quorumscale_propose_seconds_bucket{job="quorumscale"}[5m]))) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile write latency is above one second."
          action: "Check the disk sync latency and the network between the replicas."

      - alert: QuorumscaleCertificateEnds
        # Some ACME profiles are valid for less than that, so those certificates count only while renewal fails.
        expr: >-
          quorumscale_certificate_not_after_timestamp_seconds{job="quorumscale"} - time() < 14 * 86400
          unless quorumscale_certificate_failures{job="quorumscale"} == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          action: "Replace the file in tls_cert_path. If the server uses ACME, \"cluster status\" shows why renewal is failing."

      - alert: QuorumscaleCertificateRefused
        expr: quorumscale_certificate_failures{job="quorumscale"} > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot obtain a certificate: {{ $value }} attempts failed."
          action: "\"cluster status\" shows the CA's error and how to fix it."

      - alert: QuorumscaleBackupOld
        # These metrics exist unless scheduled backups are turned off.
        expr: >-
          time() - max(quorumscale_backup_last_timestamp_seconds{job="quorumscale"})
          > 2 * max(quorumscale_backup_interval_seconds{job="quorumscale"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The last successful backup is more than two intervals old."
          action: "\"cluster status\" shows the error. See \"Scheduled backups\" in docs/guides/backups.md."

      - alert: QuorumscaleLogStreamFailing
        expr: max(quorumscale_log_stream_failures{job="quorumscale"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The audit log cannot be streamed to its destination."
          action: "\"audit stream status\" shows the error. See docs/guides/audit-log.md."

      - alert: QuorumscaleLogStreamLostEntries
        expr: >-
          max(quorumscale_log_stream_entries{job="quorumscale", state="evicted"})
          > max(min_over_time(quorumscale_log_stream_entries{job="quorumscale", state="evicted"}[1h]))
        # The count includes entries in flight until their delivery is confirmed.
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Audit log entries were evicted before they were streamed."
          action: "See \"Delivery guarantees\" in docs/guides/audit-log.md."

      - alert: QuorumscaleSinglePointOfFailure
        # A single replica is a single point of failure by choice.
        expr: >-
          max(quorumscale_single_point_of_failure{job="quorumscale"}) == 1
          and max(quorumscale_cluster_members{job="quorumscale"}) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Clients that restart depend on a single replica or address."
          action: "\"cluster status\" shows the cause and the remedy. See docs/guides/client-access.md."

      - alert: QuorumscaleVirtualIpNotHeld
        expr: >-
          max(quorumscale_virtual_ip_held{job="quorumscale"}) == 0
          and max(quorumscale_virtual_ip_configured{job="quorumscale"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica holds the virtual IP, so clients that restart cannot reconnect."
          action: "\"cluster status\" shows why. See docs/guides/client-access.md."

      - alert: QuorumscaleIdentityProviderRefusesUsers
        expr: max by (provider) (quorumscale_oidc_mass_refusal{job="quorumscale"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Identity provider {{ $labels.provider }} refused many users at once. They keep their access."
          action: "Check the provider and the oidc settings: \"Refresh\" in docs/guides/oidc.md."

      - alert: QuorumscaleUsersNotRefreshed
        expr: max by (provider) (quorumscale_oidc_users_stale{job="quorumscale"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Identity provider {{ $labels.provider }} has not confirmed {{ $value }} users for a long time."
          action: "Find them with \"users roles\", and disable anyone who has left. The leader's log has the reason."

      - alert: QuorumscaleFunnelNotReady
        expr: quorumscale_funnel_ready{job="quorumscale"} == 0 and quorumscale_funnel_enabled{job="quorumscale"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The Funnel ingress of {{ $labels.instance }} is not ready."
          action: "\"funnel status\" shows the cause. See \"Troubleshooting\" in docs/guides/funnel.md."

      - alert: QuorumscaleFunnelAtLimit
        # The limit per address is omitted, because it affects only the visitor that exceeds it.
        expr: rate(quorumscale_funnel_connections_total{job="quorumscale", result=~"node_limit|total_limit"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is refusing Funnel connections ({{ $labels.result }})."
          action: "If the traffic is legitimate, raise the limit. See \"Funnel\" in docs/reference/limits.md."

      - alert: QuorumscaleFilesRunOut
        expr: process_open_fds{job="quorumscale"} / process_max_fds{job="quorumscale"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is using more than 80% of its file descriptors."
          action: "Raise LimitNOFILE= in the systemd unit."

      - alert: QuorumscaleClientsCannotJoin
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind="joins-fail"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "New and restarted clients cannot connect to server_url."
          action: "\"cluster status\" shows the cause and the remedy. See docs/guides/client-access.md."

      - alert: QuorumscaleClientAccessImpaired
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind=~"joins-degraded|joins-unverified|client-port|open-files|probes|virtual-ip|plain-http|former-url|upgrade-dropped|not-imported"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Some clients may be unable to reach the cluster ({{ $labels.kind }})."
          action: "\"cluster status\" shows the cause and the remedy. See docs/guides/client-access.md."

      - alert: QuorumscalePolicyNotDelivered
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind="policy-not-delivered"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Some nodes still enforce an earlier policy."
          action: "\"cluster status\" names them. Restart Tailscale on each."

      - alert: QuorumscaleReplicaImpaired
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind=~"replica-unreachable|replica-unhealthy|behind|disk-hung|outbound|cut-off|other-secret|outside|unstable|stateful-set-quorum"}) == 1
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "A replica is not participating fully in the cluster ({{ $labels.kind }})."
          action: "\"cluster status\" shows the cause and the remedy. See docs/guides/operations.md."

      - alert: QuorumscaleConfigurationProblem
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind=~"settings|settings-differ|initial-settings|own-names|policy-file|records-file|certificate-files|preferred-leader|stateful-set-size|clock-off"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Part of the configuration is invalid or inconsistent ({{ $labels.kind }})."
          action: "\"cluster status\" shows the cause and the remedy."

      - alert: QuorumscaleFeatureFailing
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind=~"app-certificates|app-records|app-unavailable|archive|backup|certificate|delegation|dns-provider|dns-records|identity-providers|oidc-refresh|log-stream|mail|offline-nodes|orphaned-credentials|name-server|relay-maps|sharing"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A feature is not working ({{ $labels.kind }})."
          action: "\"cluster status\" shows the cause and the remedy."

      - alert: QuorumscaleProcedureUnfinished
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind=~"mixed-releases|format-held|two-secrets|invitation|snapshot-transfer|stateful-set-membership"}) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "An upgrade, a secret rotation or a membership change has not finished ({{ $labels.kind }})."
          action: "\"cluster status\" shows the next step."

      - alert: QuorumscaleUpgradeFailed
        expr: max(quorumscale_status_problem{job="quorumscale", kind="upgrade"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "An upgrade has failed, or is still rolling back."
          action: "\"cluster upgrade status\" shows the reason and each replica's release."

      - alert: QuorumscaleUpgradeNotRecorded
        expr: quorumscale_status_problem{job="quorumscale", kind="dpkg"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "dpkg on {{ $labels.instance }} has not recorded an upgrade, so apt could install an older release."
          action: "As root on that server, run the release's install.sh. \"cluster status\" shows dpkg's error."

      - alert: QuorumscaleNewRelease
        expr: max(quorumscale_status_problem{job="quorumscale", kind="new-release"}) == 1
        for: 3h
        labels: { severity: warning }
        annotations:
          summary: "A new release is available, or the check for one is failing."
          action: "\"cluster status\" shows the release and the command that installs it."

      - alert: QuorumscaleWritesStalled
        expr: max(quorumscale_status_problem{job="quorumscale", kind="writes-stalled"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Writes time out, because fewer than a majority of the replicas can store them."
          action: "\"cluster status\" names the replicas. Start those that are down, and check the others' disks and links."

      - alert: QuorumscaleReplicaRepaired
        expr: max by (instance) (quorumscale_status_problem{job="quorumscale", kind="repaired"}) == 1
        labels: { severity: warning }
        annotations:
          summary: "The data on {{ $labels.instance }} was corrupt, and was replaced automatically."
          action: "Check its disk and memory. See \"Corrupt data\" in docs/guides/operations.md."

      - alert: QuorumscaleCrashing
        expr: max by (kind) (quorumscale_status_problem{job="quorumscale", kind=~"stalled|crashed"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A bug crashes a write, a task or a node's map ({{ $labels.kind }})."
          action: "\"cluster status\" names it. See docs/guides/outages.md."

      - alert: QuorumscaleNotConfirmed
        expr: max(quorumscale_status_problem{job="quorumscale", kind="unconfirmed"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A restored or recovered cluster holds back its DNS changes, webhooks, email and backups."
          action: "If it is production, run \"cluster confirm\". See docs/guides/backups.md."

      - alert: QuorumscaleNodesNeedAttention
        expr: >-
          max by (kind) (quorumscale_status_problem{job="quorumscale",
          kind=~"nodes|stranded"}) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Some nodes are cloned, use a former URL or must log in again ({{ $labels.kind }})."
          action: "\"cluster status\" shows the next step."

      - alert: QuorumscaleApiKeyExpiring
        expr: max by (scope) (quorumscale_keys_expiring{job="quorumscale", kind="api_key"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "API keys expire within a week ({{ $value }} in total)."
          action: "Find them with \"apikeys list\", and replace each with \"apikeys create\". Then let the old key run \"apikeys expire\" on itself, which keeps the credentials that it created. If the scope is hosted, add --tailnet NAME for each tailnet."

      - alert: QuorumscaleAuthKeyExpiring
        expr: max by (scope) (quorumscale_keys_expiring{job="quorumscale", kind="auth_key"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Reusable auth keys expire within a week ({{ $value }} in total)."
          action: "Find them with \"preauthkeys list\", and replace each with \"preauthkeys create\" wherever new nodes use it. Existing nodes are not affected. If the scope is hosted, add --tailnet NAME for each tailnet."

      - alert: QuorumscaleServerNodeKeyExpiring
        expr: max by (scope) (quorumscale_keys_expiring{job="quorumscale", kind="server_node_key"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Keys of tagged nodes or routers expire within a week ({{ $value }} in total)."
          action: "Find them with \"nodes list --status expiring\". Log in again on each, or run \"nodes expire -i ID --disable\". See \"Key expiry\" in docs/guides/machines.md. If the scope is hosted, add --tailnet NAME for each tailnet."

      - alert: QuorumscaleUserNodeKeyExpiring
        expr: max by (scope) (quorumscale_keys_expiring{job="quorumscale", kind="user_node_key"}) > 0
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Keys of users' nodes expire within a week ({{ $value }} in total)."
          action: "Find them with \"nodes list --status expiring\", and ask their users to log in again. See \"Key expiry\" in docs/guides/machines.md. If the scope is hosted, add --tailnet NAME for each tailnet."
