# Alerts for Prometheus: what somebody has to look at. The job that scrapes the replicas is
# called "quorumscale". docs/guides/running.md says what each means and what to do.
groups:
  - name: quorumscale
    rules:
      - alert: QuorumscaleReplicaDown
        expr: up{job="quorumscale"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The replica at {{ $labels.instance }} does not answer."
          action: "Its clients have moved. Look at its machine; to replace it, see \"A replica is down\" in docs/guides/operations.md."

      - alert: QuorumscaleNoQuorum
        expr: quorumscale_cluster_quorum{job="quorumscale"} == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The replica at {{ $labels.instance }} is in touch with no quorum, and serves nobody."
          action: "Start or reconnect the missing replicas: \"The quorum is lost\" in docs/guides/operations.md."

      - alert: QuorumscaleNoLeader
        # Replicas that are all down say nothing of a leader.
        expr: (sum(quorumscale_cluster_leads{job="quorumscale"}) or sum(up{job="quorumscale"}) * 0) < 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No replica leads: nothing can be written."
          action: "Run \"quorumscale cluster status\" on each replica."

      - alert: QuorumscaleNoFailureTolerated
        expr: >-
          min(quorumscale_cluster_failures_tolerated{job="quorumscale"}) < 1
          and max(quorumscale_cluster_members{job="quorumscale"}) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The next failure of a replica stops the cluster."
          action: "Bring back the replica that is missing, or replace it."

      - alert: QuorumscaleReplicasDiffer
        expr: max(quorumscale_replica_differs{job="quorumscale"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "The records of the replicas differ."
          action: "\"Replicas differ\" in docs/guides/operations.md."

      - alert: QuorumscaleWritesHalted
        expr: max(quorumscale_writes_halted{job="quorumscale"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Nothing is written, because the replicas differ and none is known to be right."
          action: "\"Replicas differ\" in docs/guides/operations.md."

      - alert: QuorumscaleDiskLow
        expr: quorumscale_disk_low{job="quorumscale"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full up to its reserve: the replica takes no writes."
          action: "Make room on the disk of data_dir: \"Disk problems\" in docs/guides/operations.md."

      - alert: QuorumscaleDiskSlow
        expr: quorumscale_disk_slow{job="quorumscale"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} needs long for a sync."
          action: "\"Disk problems\" in docs/guides/operations.md."

      - alert: QuorumscaleClockOff
        expr: abs(quorumscale_clock_off_seconds{job="quorumscale"}) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."
          action: "Set it, and look at its time service."

      - alert: QuorumscaleLagging
        expr: quorumscale_cluster_lag_entries{job="quorumscale"} > 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The replica at {{ $labels.instance }} is {{ $value }} log entries behind."
          action: "Look at its disk, its processor and its line to the leader."

      - alert: QuorumscaleSlowWrites
        expr: histogram_quantile(0.99, sum by (le) (rate(quorumscale_propose_seconds_bucket{job="quorumscale"}[5m]))) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "One write in a hundred takes longer than a second."
          action: "Look at the syncs of the disks, and the lines between the replicas."

      - alert: QuorumscaleCertificateEnds
        expr: quorumscale_certificate_not_after_timestamp_seconds{job="quorumscale"} - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}."
          action: "Put a new one where tls_cert_path says. If the server gets it by itself, \"cluster status\" says what is in the way."

      - alert: QuorumscaleCertificateRefused
        expr: quorumscale_certificate_failures{job="quorumscale"} > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} gets no new certificate: {{ $value }} attempts failed."
          action: "\"cluster status\" says what the CA says, and what to do."

      - alert: QuorumscaleBackupOld
        # Without cluster.backup there is no such metric.
        expr: >-
          time() - max(quorumscale_backup_last_timestamp_seconds{job="quorumscale"})
          > 2 * max(quorumscale_backup_interval_seconds{job="quorumscale"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The last good backup of the cluster is older than two intervals."
          action: "\"cluster status\" says what went wrong: \"Scheduled backups\" in docs/guides/backups.md."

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
          action: "Check the provider and the oidc settings: \"Refresh\" in docs/guides/groups-and-roles.md."

      - alert: QuorumscaleUsersNotRefreshed
        expr: max by (provider) (quorumscale_oidc_users_stale{job="quorumscale"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Identity provider {{ $labels.provider }} has not confirmed {{ $value }} users for a long time."
          action: "Find them with \"users roles\", and disable anyone who has left. The leader's log has the reason."

      - alert: QuorumscaleFilesRunOut
        expr: process_open_fds{job="quorumscale"} / process_max_fds{job="quorumscale"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used most of the files that it may open."
          action: "Raise LimitNOFILE= of the service."
