# promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s

tests:
  - name: one of three replicas fails
    interval: 15s
    input_series:
      - { series: 'up{job="quorumscale", instance="a:9090"}', values: "1x20" }
      - { series: 'up{job="quorumscale", instance="b:9090"}', values: "1x3 0x16" }
      - { series: 'quorumscale_cluster_leads{job="quorumscale", instance="a:9090"}', values: "1x20" }
      - { series: 'quorumscale_cluster_quorum{job="quorumscale", instance="a:9090"}', values: "1x20" }
      - { series: 'quorumscale_cluster_members{job="quorumscale", instance="a:9090"}', values: "3x20" }
      - { series: 'quorumscale_cluster_failures_tolerated{job="quorumscale", instance="a:9090"}', values: "1x3 0x16" }
    alert_rule_test:
      - { eval_time: 1m30s, alertname: QuorumscaleReplicaDown, exp_alerts: [] }
      - eval_time: 2m15s
        alertname: QuorumscaleReplicaDown
        exp_alerts:
          - exp_labels: { severity: warning, job: quorumscale, instance: "b:9090" }
            exp_annotations:
              summary: "The replica at b:9090 is unreachable."
              action: "Its clients reconnect to other replicas. Check the server. To replace it, see \"A replica is down\" in docs/guides/operations.md."
      - { eval_time: 2m15s, alertname: QuorumscaleNoFailureTolerated, exp_alerts: [] }
      - eval_time: 3m30s
        alertname: QuorumscaleNoFailureTolerated
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "The cluster will lose its quorum if another replica fails."
              action: "Restart or replace the missing replica."
      - { eval_time: 4m, alertname: QuorumscaleNoQuorum, exp_alerts: [] }
      - { eval_time: 4m, alertname: QuorumscaleNoLeader, exp_alerts: [] }

  - name: the quorum is lost
    interval: 15s
    input_series:
      - { series: 'quorumscale_cluster_quorum{job="quorumscale", instance="a:9090"}', values: "1x3 0x16" }
      - { series: 'quorumscale_cluster_leads{job="quorumscale", instance="a:9090"}', values: "1x3 0x16" }
    alert_rule_test:
      - { eval_time: 1m, alertname: QuorumscaleNoQuorum, exp_alerts: [] }
      - eval_time: 2m
        alertname: QuorumscaleNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, job: quorumscale, instance: "a:9090" }
            exp_annotations:
              summary: "The replica at a:9090 cannot reach a quorum and is not serving clients."
              action: "Start or reconnect the missing replicas. See \"The quorum is lost\" in docs/guides/outages.md."
      - eval_time: 2m
        alertname: QuorumscaleNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "The cluster has no leader and cannot accept writes."
              action: "Run \"quorumscale cluster status\" on each replica."

  - name: all replicas are down
    interval: 15s
    input_series:
      - { series: 'up{job="quorumscale", instance="a:9090"}', values: "0x20" }
      - { series: 'up{job="quorumscale", instance="b:9090"}', values: "0x20" }
    alert_rule_test:
      - eval_time: 2m
        alertname: QuorumscaleNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "The cluster has no leader and cannot accept writes."
              action: "Run \"quorumscale cluster status\" on each replica."

  - name: a clock is a minute behind
    interval: 15s
    input_series:
      - { series: 'quorumscale_clock_off_seconds{job="quorumscale", instance="a:9090"}', values: "-60x20" }
      - { series: 'quorumscale_clock_off_seconds{job="quorumscale", instance="b:9090"}', values: "0x20" }
    alert_rule_test:
      - eval_time: 2m
        alertname: QuorumscaleClockOff
        exp_alerts:
          - exp_labels: { severity: warning, job: quorumscale, instance: "a:9090" }
            exp_annotations:
              summary: "The clock of a:9090 is off by 1m 0s."
              action: "Correct the clock and check the server's time synchronization."

  - name: a single replica does not trigger the fault tolerance alert
    interval: 15s
    input_series:
      - { series: 'quorumscale_cluster_members{job="quorumscale", instance="a:9090"}', values: "1x40" }
      - { series: 'quorumscale_cluster_failures_tolerated{job="quorumscale", instance="a:9090"}', values: "0x40" }
    alert_rule_test:
      - { eval_time: 9m, alertname: QuorumscaleNoFailureTolerated, exp_alerts: [] }

  - name: a disk fills up
    interval: 15s
    input_series:
      - { series: 'quorumscale_disk_low{job="quorumscale", instance="c:9090"}', values: "0x3 1x10" }
    alert_rule_test:
      - { eval_time: 30s, alertname: QuorumscaleDiskLow, exp_alerts: [] }
      - eval_time: 2m
        alertname: QuorumscaleDiskLow
        exp_alerts:
          - exp_labels: { severity: critical, job: quorumscale, instance: "c:9090" }
            exp_annotations:
              summary: "The disk of c:9090 is almost full. As the leader, the replica rejects new users, nodes and keys."
              action: "Free up space on the disk that holds data_dir. See \"Disk problems\" in docs/guides/operations.md."

  - name: a certificate is about to expire
    interval: 1m
    input_series:
      - { series: 'quorumscale_certificate_not_after_timestamp_seconds{job="quorumscale", instance="a:9090"}', values: "864000x130" }
      - { series: 'quorumscale_certificate_not_after_timestamp_seconds{job="quorumscale", instance="b:9090"}', values: "8640000x130" }
    alert_rule_test:
      - { eval_time: 30m, alertname: QuorumscaleCertificateEnds, exp_alerts: [] }
      - eval_time: 2h
        alertname: QuorumscaleCertificateEnds
        exp_alerts:
          - exp_labels: { severity: warning, job: quorumscale, instance: "a:9090" }
            exp_annotations:
              summary: "The certificate of a:9090 expires in 9d 22h 0m 0s."
              action: "Replace the file in tls_cert_path. If the server uses ACME, \"cluster status\" shows why renewal is failing."

  - name: certificate orders fail
    interval: 1m
    input_series:
      - { series: 'quorumscale_certificate_failures{job="quorumscale", instance="a:9090"}', values: "0 1x10 2x20" }
      - { series: 'quorumscale_certificate_failures{job="quorumscale", instance="b:9090"}', values: "0x30" }
    alert_rule_test:
      - { eval_time: 10m, alertname: QuorumscaleCertificateRefused, exp_alerts: [] }
      - eval_time: 20m
        alertname: QuorumscaleCertificateRefused
        exp_alerts:
          - exp_labels: { severity: warning, job: quorumscale, instance: "a:9090" }
            exp_annotations:
              summary: "a:9090 cannot obtain a certificate: 2 attempts failed."
              action: "\"cluster status\" shows the CA's error and how to fix it."

  - name: the log stream's destination is down
    interval: 1m
    input_series:
      - { series: 'quorumscale_log_stream_failures{job="quorumscale", instance="a:9090"}', values: "0x4 1+1x29 0x90" }
      - { series: 'quorumscale_log_stream_entries{job="quorumscale", instance="a:9090", state="evicted"}', values: "0x19 7x105" }
    alert_rule_test:
      - { eval_time: 10m, alertname: QuorumscaleLogStreamFailing, exp_alerts: [] }
      - eval_time: 16m
        alertname: QuorumscaleLogStreamFailing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "The audit log cannot be streamed to its destination."
              action: "\"audit stream status\" shows the error. See docs/guides/audit-log.md."
      - eval_time: 25m
        alertname: QuorumscaleLogStreamLostEntries
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Audit log entries were evicted before they were streamed."
              action: "See \"Delivery guarantees\" in docs/guides/audit-log.md."
      - { eval_time: 90m, alertname: QuorumscaleLogStreamLostEntries, exp_alerts: [] }

  - name: backups stop
    interval: 5m
    input_series:
      - { series: 'quorumscale_backup_interval_seconds{job="quorumscale", instance="a:9090"}', values: "3600x60" }
      - { series: 'quorumscale_backup_interval_seconds{job="quorumscale", instance="b:9090"}', values: "3600x60" }
      - { series: 'quorumscale_backup_last_timestamp_seconds{job="quorumscale", instance="a:9090"}', values: "0x11 3600x48" }
      - { series: 'quorumscale_backup_last_timestamp_seconds{job="quorumscale", instance="b:9090"}', values: "0x60" }
    alert_rule_test:
      - { eval_time: 3h, alertname: QuorumscaleBackupOld, exp_alerts: [] }
      - eval_time: 4h
        alertname: QuorumscaleBackupOld
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "The last successful backup is more than two intervals old."
              action: "\"cluster status\" shows the error. See \"Scheduled backups\" in docs/guides/backups.md."

  - name: token refreshes at the identity provider fail
    interval: 5m
    input_series:
      - { series: 'quorumscale_oidc_mass_refusal{job="quorumscale", instance="a:9090", provider="oidc"}', values: "0x5 1x20" }
      - { series: 'quorumscale_oidc_mass_refusal{job="quorumscale", instance="b:9090", provider="oidc"}', values: "0x5 1x20" }
      - { series: 'quorumscale_oidc_users_stale{job="quorumscale", instance="a:9090", provider="oidc"}', values: "0x5 2x20" }
    alert_rule_test:
      - { eval_time: 20m, alertname: QuorumscaleIdentityProviderRefusesUsers, exp_alerts: [] }
      - eval_time: 40m
        alertname: QuorumscaleIdentityProviderRefusesUsers
        exp_alerts:
          - exp_labels: { severity: warning, provider: oidc }
            exp_annotations:
              summary: "Identity provider oidc refused many users at once. They keep their access."
              action: "Check the provider and the oidc settings: \"Refresh\" in docs/guides/oidc.md."
      - { eval_time: 40m, alertname: QuorumscaleUsersNotRefreshed, exp_alerts: [] }
      - eval_time: 70m
        alertname: QuorumscaleUsersNotRefreshed
        exp_alerts:
          - exp_labels: { severity: warning, provider: oidc }
            exp_annotations:
              summary: "Identity provider oidc has not confirmed 2 users for a long time."
              action: "Find them with \"users roles\", and disable anyone who has left. The leader's log has the reason."

  - name: clients depend on one replica once there are several
    interval: 5m
    input_series:
      - { series: 'quorumscale_single_point_of_failure{job="quorumscale", instance="a:9090"}', values: "1x20" }
      - { series: 'quorumscale_cluster_members{job="quorumscale", instance="a:9090"}', values: "1x9 3x10" }
    alert_rule_test:
      - { eval_time: 40m, alertname: QuorumscaleSinglePointOfFailure, exp_alerts: [] }
      - eval_time: 70m
        alertname: QuorumscaleSinglePointOfFailure
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Clients that restart depend on a single replica or address."
              action: "\"cluster status\" shows the cause and the remedy. See docs/guides/client-access.md."

  - name: an ingress fails, and Funnel is then disabled
    interval: 1m
    input_series:
      - { series: 'quorumscale_funnel_enabled{job="quorumscale", instance="a:9090"}', values: "1x14 0x10" }
      - { series: 'quorumscale_funnel_ready{job="quorumscale", instance="a:9090"}', values: "1x4 0x20" }
    alert_rule_test:
      - { eval_time: 8m, alertname: QuorumscaleFunnelNotReady, exp_alerts: [] }
      - eval_time: 12m
        alertname: QuorumscaleFunnelNotReady
        exp_alerts:
          - exp_labels: { severity: warning, job: quorumscale, instance: "a:9090" }
            exp_annotations:
              summary: "The Funnel ingress of a:9090 is not ready."
              action: "\"funnel status\" shows the cause. See \"Troubleshooting\" in docs/guides/funnel.md."
      - { eval_time: 24m, alertname: QuorumscaleFunnelNotReady, exp_alerts: [] }

  - name: only Funnel's shared limits raise an alert
    interval: 1m
    input_series:
      - series: 'quorumscale_funnel_connections_total{job="quorumscale", instance="a:9090", result="address_limit"}'
        values: "0+5x20"
      - series: 'quorumscale_funnel_connections_total{job="quorumscale", instance="a:9090", result="node_limit"}'
        values: "0+5x20"
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorumscaleFunnelAtLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: quorumscale, instance: "a:9090", result: node_limit }
            exp_annotations:
              summary: "a:9090 is refusing Funnel connections (node_limit)."
              action: "If the traffic is legitimate, raise the limit. See \"Funnel\" in docs/reference/limits.md."

  - name: the virtual IP moves, and is then lost
    interval: 1m
    input_series:
      - { series: 'quorumscale_virtual_ip_configured{job="quorumscale", instance="a:9090"}', values: "1x20" }
      - { series: 'quorumscale_virtual_ip_held{job="quorumscale", instance="a:9090"}', values: "1x4 0x15" }
      - { series: 'quorumscale_virtual_ip_held{job="quorumscale", instance="b:9090"}', values: "0x4 1x4 0x10" }
    alert_rule_test:
      - { eval_time: 8m, alertname: QuorumscaleVirtualIpNotHeld, exp_alerts: [] }
      - eval_time: 13m
        alertname: QuorumscaleVirtualIpNotHeld
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "No replica holds the virtual IP, so clients that restart cannot reconnect."
              action: "\"cluster status\" shows why. See docs/guides/client-access.md."

  - name: keys are about to expire
    interval: 1m
    input_series:
      - { series: 'quorumscale_keys_expiring{job="quorumscale", instance="a:9090", scope="hosted", kind="api_key"}', values: "0x9 2x70" }
      - { series: 'quorumscale_keys_expiring{job="quorumscale", instance="a:9090", scope="hosted", kind="auth_key"}', values: "0x9 2x70" }
      - { series: 'quorumscale_keys_expiring{job="quorumscale", instance="a:9090", scope="hosted", kind="server_node_key"}', values: "0x9 2x70" }
      - { series: 'quorumscale_keys_expiring{job="quorumscale", instance="a:9090", scope="hosted", kind="user_node_key"}', values: "0x9 2x70" }
    alert_rule_test:
      - { eval_time: 1h, alertname: QuorumscaleApiKeyExpiring, exp_alerts: [] }
      - eval_time: 1h15m
        alertname: QuorumscaleApiKeyExpiring
        exp_alerts:
          - exp_labels: { severity: warning, scope: hosted }
            exp_annotations:
              summary: "API keys expire within a week (2 in total)."
              action: "Find them with \"apikeys list\", and replace each with \"apikeys create\". Then let the old key run \"apikeys expire\" on itself, which keeps the credentials that it created. If the scope is hosted, add --tailnet NAME for each tailnet."
      - eval_time: 1h15m
        alertname: QuorumscaleAuthKeyExpiring
        exp_alerts:
          - exp_labels: { severity: warning, scope: hosted }
            exp_annotations:
              summary: "Reusable auth keys expire within a week (2 in total)."
              action: "Find them with \"preauthkeys list\", and replace each with \"preauthkeys create\" wherever new nodes use it. Existing nodes are not affected. If the scope is hosted, add --tailnet NAME for each tailnet."
      - eval_time: 1h15m
        alertname: QuorumscaleServerNodeKeyExpiring
        exp_alerts:
          - exp_labels: { severity: warning, scope: hosted }
            exp_annotations:
              summary: "Keys of tagged nodes or routers expire within a week (2 in total)."
              action: "Find them with \"nodes list --status expiring\". Log in again on each, or run \"nodes expire -i ID --disable\". See \"Key expiry\" in docs/guides/machines.md. If the scope is hosted, add --tailnet NAME for each tailnet."
      - eval_time: 1h15m
        alertname: QuorumscaleUserNodeKeyExpiring
        exp_alerts:
          - exp_labels: { severity: info, scope: hosted }
            exp_annotations:
              summary: "Keys of users' nodes expire within a week (2 in total)."
              action: "Find them with \"nodes list --status expiring\", and ask their users to log in again. See \"Key expiry\" in docs/guides/machines.md. If the scope is hosted, add --tailnet NAME for each tailnet."
