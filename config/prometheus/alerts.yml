# Alerts for obstandby. See docs/operate/monitoring.md. After a change, run: promtool test rules *.test.yml
groups:
  - name: obstandby-causes
    rules:
      - alert: ObstandbyClientsRefused
        expr: max by (site, cause) (obstandby_causes{severity="critical"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#runbooks
          summary: "Clients of {{ $labels.site }} are refused; cause: {{ $labels.cause }}"
          description: "Run obstandby status at that site. Its first lines say what broke, and what to do."

      - alert: ObstandbyProtectionLost
        expr: max by (site, cause) (obstandby_causes{severity="warning"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#runbooks
          summary: "{{ $labels.site }} has less protection than was set up; cause: {{ $labels.cause }}"
          description: "Run obstandby status at that site. Its first lines say what broke, and what to do."

  - name: obstandby-servers
    rules:
      - alert: ObstandbyDown
        expr: up{job=~"obstandby.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-down
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "Check the process, the network and the token."

      - alert: ObstandbyNotServing
        expr: |
          up{job=~"obstandby.*"} == 1
          unless on (job, instance) (obstandby_server_info or obstandby_arbiter_uptime_seconds or obstandby_observer_uptime_seconds or obstandby_proxy_workers > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-down
          summary: "{{ $labels.instance }} runs but does not serve"
          description: "A server is waiting for obstandby cluster bootstrap or add-server. A proxy has no worker; read its log."

      - alert: ObstandbyDiskLow
        expr: obstandby_disk_free_bytes < 2 * 1024 ^ 3
        for: 5m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space"
          description: "Below 1 GiB log is recycled early, and then writes fail. Free some space or enlarge the disk."

      - alert: ObstandbyDiskFilling
        expr: predict_linear(obstandby_disk_free_bytes[1h], 4 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "The disk of {{ $labels.instance }} will be full within 4 hours"
          description: "Look for a standby or an archive that lags, because the log is kept for it."

      - alert: ObstandbyCommitsSlow
        expr: histogram_quantile(0.99, rate(obstandby_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "Commits on {{ $labels.instance }} are slow"
          description: "The 99th percentile is {{ $value | humanizeDuration }}. Check fsync latency, the network between servers, and long transactions."

      - alert: ObstandbyFsyncSlow
        expr: histogram_quantile(0.99, rate(obstandby_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "The 99th percentile of log writes is {{ $value | humanizeDuration }}. Run obstandby doctor on that machine."

      - alert: ObstandbySqlErrors
        expr: rate(obstandby_sql_errors_total{kind=~"unavailable|unknown|corrupt|bug"}[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-primary-refuses-writes
          summary: "Clients of {{ $labels.instance }} get errors of kind {{ $labels.kind }}"
          description: "Run obstandby status, and read the logs of the server and the clients."

      - alert: ObstandbyConnectionsHigh
        expr: obstandby_sql_connections / obstandby_sql_connections_max > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its client connections"
          description: "Find their source with SHOW PROCESSLIST in the sys tenant."

      - alert: ObstandbyArchiveErrors
        expr: sum without (operation) (rate(obstandby_archive_errors_total[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#the-archive-fails
          summary: "Archive requests of {{ $labels.instance }} fail"
          description: "Run obstandby doctor on that machine."

  # While a cause of the whole site explains them, the symptoms of its tenants raise no alerts of their own.
  - name: obstandby-tenants
    rules:
      - alert: ObstandbyNoLeader
        expr: max by (site, tenant) (obstandby_replica_leads) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-down
          summary: "{{ $labels.tenant }} at {{ $labels.site }} has no leader"
          description: "Run obstandby cluster status, and start the servers that are down."

      - alert: ObstandbyWritesRefused
        expr: max by (site, tenant) (obstandby_tenant_primary - obstandby_tenant_writable) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-primary-refuses-writes
          summary: "The primary {{ $labels.tenant }} at {{ $labels.site }} refuses writes"
          description: "Run obstandby status {{ $labels.tenant }} at that site for the next step."

      - alert: ObstandbyTwoPrimaries
        expr: count by (tenant) (max by (site, tenant) (obstandby_tenant_writable) == 1) > 1 or max by (tenant) (obstandby_proxy_two_primaries) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#two-primaries
          summary: "{{ $labels.tenant }} accepts writes at more than one site"
          description: "Stop the clients of the old primary, then run obstandby status at both sites."

      - alert: ObstandbyReplicaNotOpen
        expr: obstandby_tenant_open == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-down
          summary: "A replica of {{ $labels.tenant }} at {{ $labels.site }} failed to open on {{ $labels.instance }}"
          description: "Run obstandby status {{ $labels.tenant }} at that site for the next step."

      - alert: ObstandbyReplicaDamaged
        expr: obstandby_replica_damaged == 1 or delta(obstandby_replica_damages_found[1h]) > 0
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-damaged-replica
          summary: "A damaged page was found in {{ $labels.tenant }} at {{ $labels.site }} on {{ $labels.instance }}"
          description: "Run obstandby status to see whether it was repaired, and check the disk."

      - alert: ObstandbyLeaderFlapping
        expr: sum by (site, tenant) (changes(obstandby_replica_leads[15m])) > 6
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "The leader of {{ $labels.tenant }} at {{ $labels.site }} keeps changing"
          description: "Check the network between the servers, their disks and their CPU load."

      - alert: ObstandbyActionRequired
        expr: |
          max by (site, tenant) (obstandby_tenant_action_required) == 1
          unless on (site) obstandby_causes{cause=~"site|link|archive"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#runbooks
          summary: "{{ $labels.tenant }} at {{ $labels.site }} needs an operator"
          description: "Run obstandby status {{ $labels.tenant }} at that site for the next step."

      - alert: ObstandbyDataAtRisk
        expr: |
          (
            max by (site, tenant) (obstandby_tenant_data_at_risk_seconds) > 30
            unless on (site) obstandby_causes{cause=~"site|link|archive"} > 0
          )
          or (
            max by (site) (obstandby_tenant_data_at_risk_seconds) > 30
            and on (site) obstandby_causes{cause=~"site|archive", severity="warning"} > 0
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-standby-does-not-follow
          summary: "{{ or $labels.tenant \"A tenant\" }} at {{ $labels.site }} has no copy within 30 s of the primary"
          description: "Its standby and its archive lag or do not exist. Run obstandby status {{ with $labels.tenant }}{{ . }} {{ end }}at both sites."

      - alert: ObstandbyStandbyNotSyncing
        expr: |
          max by (site, tenant) (obstandby_standby_sync_normal) == 0
          unless on (site) obstandby_causes{cause=~"site|link|archive"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-standby-does-not-follow
          summary: "The standby {{ $labels.tenant }} at {{ $labels.site }} does not follow its source"
          description: "Run obstandby status {{ $labels.tenant }} at that site for the next step."

      - alert: ObstandbyStandbyApplyLag
        expr: |
          max by (site, tenant) (
            obstandby_standby_apply_lag_seconds - obstandby_standby_flush_lag_seconds
            - (obstandby_standby_apply_delay_seconds or 0 * obstandby_standby_flush_lag_seconds)
          ) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-server-is-slow-or-full
          summary: "The standby {{ $labels.tenant }} at {{ $labels.site }} replays {{ $value | humanizeDuration }} behind its log"
          description: "Its reads are stale, and a failover will take longer. Check its CPU and disk."

      - alert: ObstandbyArchiveFault
        expr: max by (site, tenant) (obstandby_archive_fault) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#the-archive-fails
          summary: "The archive of {{ $labels.tenant }} at {{ $labels.site }} needs an operator"
          description: "Run obstandby status {{ $labels.tenant }} at that site for the next step."

  - name: obstandby-auto-failover
    rules:
      - alert: ObstandbyLeaseLost
        expr: obstandby_site_lease_held == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-site-has-no-lease
          summary: "{{ $labels.instance }} at {{ $labels.site }} has no lease, so its primaries acknowledge nothing"
          description: "The site is cut off from the observer and the other site, or was replaced. Run obstandby status at both sites."

      - alert: ObstandbyFailedOver
        expr: time() - (max by (site) (obstandby_auto_failover_last_timestamp_seconds) > 0) < 3600
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#with-automatic-failover
          summary: "{{ $labels.site }} reports an automatic failover {{ $value | humanizeDuration }} ago"
          description: "Run obstandby status at both sites. Reinstate the old primaries, and set the protection modes again."

      - alert: ObstandbyFailoverNotPossible
        expr: max by (site) (obstandby_auto_failover_state{state!~"ready|manual|observe-only"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#with-automatic-failover
          summary: "{{ $labels.site }} reports that no automatic failover could happen"
          description: "Run obstandby status at that site for the cause and the next step."

      - alert: ObstandbyFailoverLeavesTenants
        expr: max by (site) (obstandby_auto_failover_tenants_staying) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#with-automatic-failover
          summary: "{{ $labels.site }} reports that an automatic failover would leave out {{ $value }} tenants"
          description: "Run obstandby auto-failover at that site to see which would stay, and why."

      - alert: ObstandbyObserverUnreachable
        expr: max by (site) (obstandby_auto_failover_unreachable{party="observer"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#with-automatic-failover
          summary: "{{ $labels.site }} cannot renew its lease with the observer"
          description: "Start the observer, or check the network. If the other site is lost too, the primaries stop."

  - name: obstandby-jobs
    rules:
      - alert: ObstandbyJobsFailed
        expr: max by (site) (obstandby_jobs_failed) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-job-fails
          summary: "{{ $value }} background jobs failed at {{ $labels.site }}"
          description: "Run obstandby jobs list at that site."

      - alert: ObstandbyJobsOverdue
        expr: max by (site) (obstandby_jobs_overdue) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-job-fails
          summary: "{{ $value }} background jobs are overdue at {{ $labels.site }}"
          description: "Run obstandby jobs list at that site."

      - alert: ObstandbyBackupOld
        # The timestamp is 0 until the first backup; the 8 days then count from the start of archiving.
        expr: |
          (
            time() - (max by (tenant) (obstandby_last_backup_timestamp_seconds) != 0) > 8 * 86400
            or (max by (tenant) (obstandby_last_backup_timestamp_seconds) == 0 and on (tenant) obstandby_last_backup_timestamp_seconds offset 8d)
          )
          unless on (tenant) obstandby_last_backup_current == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          runbook: docs/emergencies/runbooks.md#a-job-fails
          summary: "{{ $labels.tenant }} has no base backup from the last 8 days"
          description: "Run obstandby backup {{ $labels.tenant }}, and check its schedule with obstandby jobs list."
