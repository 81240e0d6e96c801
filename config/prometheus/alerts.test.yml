# Each case lists all alerts that fire. Run: promtool test rules alerts.test.yml
rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: a healthy site, through one restart with a leader change, a burst of errors and a short lag
    interval: 1m
    input_series:
      - { series: 'up{job="obstandby-site-a", site="a", instance="a1"}', values: '1 1 1 1 0 1+0x90' }
      - { series: 'obstandby_server_info{job="obstandby-site-a", site="a", instance="a1"}', values: '1+0x90' }
      - { series: 'up{job="obstandby-arbiter", instance="x"}', values: '1+0x90' }
      - { series: 'obstandby_arbiter_uptime_seconds{job="obstandby-arbiter", instance="x"}', values: '0+60x90' }
      - { series: 'up{job="obstandby-observer", instance="o"}', values: '1+0x90' }
      - { series: 'obstandby_observer_uptime_seconds{job="obstandby-observer", instance="o"}', values: '0+60x90' }
      - { series: 'up{job="obstandby-proxy", instance="p"}', values: '1+0x90' }
      - { series: 'obstandby_proxy_workers{job="obstandby-proxy", instance="p"}', values: '2+0x90' }
      - { series: 'obstandby_standby_apply_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="delayed"}', values: '3601+0x90' }
      - { series: 'obstandby_standby_flush_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="delayed"}', values: '0+0x90' }
      - { series: 'obstandby_standby_apply_delay_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="delayed"}', values: '3600+0x90' }
      - { series: 'up{job="other", instance="y"}', values: '0+0x90' }
      - { series: 'obstandby_disk_free_bytes{job="obstandby-site-a", site="a", instance="a1"}', values: '50e9-1e6x90' }
      - { series: 'obstandby_commit_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="0.01"}', values: '0+100x90' }
      - { series: 'obstandby_commit_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="1"}', values: '0+100x90' }
      - { series: 'obstandby_commit_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="+Inf"}', values: '0+100x90' }
      - { series: 'obstandby_fsync_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="0.01"}', values: '0+100x90' }
      - { series: 'obstandby_fsync_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="1"}', values: '0+100x90' }
      - { series: 'obstandby_fsync_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="+Inf"}', values: '0+100x90' }
      - { series: 'obstandby_sql_errors_total{job="obstandby-site-a", site="a", instance="a1", kind="invalid"}', values: '0+600x90' }
      - { series: 'obstandby_sql_errors_total{job="obstandby-site-a", site="a", instance="a1", kind="unknown"}', values: '0 0 0 0 500+0x90' }
      - { series: 'obstandby_sql_connections{job="obstandby-site-a", site="a", instance="a1"}', values: '3000+0x90' }
      - { series: 'obstandby_sql_connections_max{job="obstandby-site-a", site="a", instance="a1"}', values: '5000+0x90' }
      - { series: 'obstandby_archive_errors_total{job="obstandby-site-a", site="a", instance="a1", operation="put"}', values: '0 0 1+0x90' }
      - { series: 'obstandby_replica_leads{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1 1 1 1 0+0x90' }
      - { series: 'obstandby_replica_leads{job="obstandby-site-a", site="a", instance="a2", tenant="t"}', values: '0 0 0 0 0 1+0x90' }
      - { series: 'obstandby_tenant_primary{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
      - { series: 'obstandby_tenant_writable{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1 1 1 1 1 0 1+0x90' }
      - { series: 'obstandby_tenant_primary{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_tenant_writable{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_tenant_open{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
      - { series: 'obstandby_tenant_action_required{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_tenant_data_at_risk_seconds{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0 0 0 0 40 90 0+0x90' }
      - { series: 'obstandby_standby_sync_normal{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '1 1 1 0 0 0 1+0x90' }
      - { series: 'obstandby_standby_apply_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '1+0x90' }
      - { series: 'obstandby_standby_flush_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_archive_fault{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_replica_damaged{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_replica_damages_found{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_jobs_failed{job="obstandby-site-a", site="a", instance="a1"}', values: '0+0x90' }
      - { series: 'obstandby_jobs_overdue{job="obstandby-site-a", site="a", instance="a1"}', values: '0+0x90' }
      - { series: 'obstandby_last_backup_timestamp_seconds{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []

  - name: one server is down, and another was never bootstrapped
    interval: 1m
    input_series:
      - { series: 'up{job="obstandby-site-a", site="a", instance="a1"}', values: '0+0x90' }
      - { series: 'up{job="obstandby-site-a", site="a", instance="a2"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="ObstandbyDown"}', value: 1 }
          - { labels: '{alertname="ObstandbyNotServing"}', value: 1 }

  - name: a disk fills up
    interval: 1m
    input_series:
      - { series: 'obstandby_disk_free_bytes{job="obstandby-site-a", site="a", instance="a1"}', values: '5e9-1e8x49' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - { labels: '{alertname="ObstandbyDiskLow"}', value: 1 }
          - { labels: '{alertname="ObstandbyDiskFilling"}', value: 1 }

  - name: a slow disk under many clients
    interval: 1m
    input_series:
      - { series: 'obstandby_commit_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="0.25"}', values: '0+90x90' }
      - { series: 'obstandby_commit_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="1"}', values: '0+100x90' }
      - { series: 'obstandby_commit_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="+Inf"}', values: '0+100x90' }
      - { series: 'obstandby_fsync_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="0.1"}', values: '0+90x90' }
      - { series: 'obstandby_fsync_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="1"}', values: '0+100x90' }
      - { series: 'obstandby_fsync_duration_seconds_bucket{job="obstandby-site-a", site="a", instance="a1", le="+Inf"}', values: '0+100x90' }
      - { series: 'obstandby_sql_connections{job="obstandby-site-a", site="a", instance="a1"}', values: '4500+0x90' }
      - { series: 'obstandby_sql_connections_max{job="obstandby-site-a", site="a", instance="a1"}', values: '5000+0x90' }
      - { series: 'obstandby_sql_errors_total{job="obstandby-site-a", site="a", instance="a1", kind="unavailable"}', values: '0+60x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ObstandbyCommitsSlow"}', value: 1 }
          - { labels: '{alertname="ObstandbyFsyncSlow"}', value: 1 }
          - { labels: '{alertname="ObstandbyConnectionsHigh"}', value: 1 }
          - { labels: '{alertname="ObstandbySqlErrors"}', value: 1 }

  - name: the archive is away
    interval: 1m
    input_series:
      - { series: 'obstandby_archive_errors_total{job="obstandby-site-a", site="a", instance="a1", operation="put"}', values: '0+2x90' }
      - { series: 'obstandby_archive_fault{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
      - { series: 'obstandby_tenant_action_required{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ObstandbyArchiveErrors"}', value: 1 }
          - { labels: '{alertname="ObstandbyArchiveFault"}', value: 1 }
          - { labels: '{alertname="ObstandbyActionRequired"}', value: 1 }

  - name: no replica leads, and one does not open
    interval: 1m
    input_series:
      - { series: 'obstandby_replica_leads{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_replica_leads{job="obstandby-site-a", site="a", instance="a2", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_tenant_open{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="ObstandbyNoLeader"}', value: 1 }
          - { labels: '{alertname="ObstandbyReplicaNotOpen"}', value: 1 }

  - name: a primary refuses writes
    interval: 1m
    input_series:
      - { series: 'obstandby_tenant_primary{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
      - { series: 'obstandby_tenant_writable{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ObstandbyWritesRefused"}', value: 1 }

  - name: two sites accept writes
    interval: 1m
    input_series:
      - { series: 'obstandby_tenant_writable{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1+0x90' }
      - { series: 'obstandby_tenant_writable{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ObstandbyTwoPrimaries"}', value: 1 }

  - name: a proxy sees two primaries
    interval: 1m
    input_series:
      - { series: 'obstandby_proxy_two_primaries{job="obstandby-proxy", instance="p1", tenant="t"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ObstandbyTwoPrimaries"}', value: 1 }

  - name: the leader changes four times
    interval: 1m
    input_series:
      - { series: 'obstandby_replica_leads{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '1 0 1 0 1 1' }
      - { series: 'obstandby_replica_leads{job="obstandby-site-a", site="a", instance="a2", tenant="t"}', values: '0 1 0 1 0 0' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="ObstandbyLeaderFlapping"}', value: 1 }

  - name: a standby knows nothing of its source
    interval: 1m
    input_series:
      - { series: 'obstandby_tenant_data_at_risk_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: 'Inf Inf Inf Inf Inf Inf Inf' }
      - { series: 'obstandby_standby_apply_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: 'Inf Inf Inf Inf Inf Inf Inf' }
      - { series: 'obstandby_standby_flush_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: 'Inf Inf Inf Inf Inf Inf Inf' }
      - { series: 'obstandby_standby_sync_normal{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '0+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="ObstandbyDataAtRisk"}', value: 1 }
          - { labels: '{alertname="ObstandbyStandbyNotSyncing"}', value: 1 }

  - name: a standby receives log faster than it replays
    interval: 1m
    input_series:
      - { series: 'obstandby_standby_apply_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '0+60x90' }
      - { series: 'obstandby_standby_flush_lag_seconds{job="obstandby-site-b", site="b", instance="b1", tenant="t"}', values: '0+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="ObstandbyStandbyApplyLag"}', value: 1 }

  - name: a page is repaired between two scrapes
    interval: 1m
    input_series:
      - { series: 'obstandby_replica_damaged{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_replica_damages_found{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '0 0 1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="ObstandbyReplicaDamaged"}', value: 1 }

  - name: backups have failed for days
    interval: 1m
    input_series:
      - { series: 'obstandby_jobs_failed{job="obstandby-site-a", site="a", instance="a1"}', values: '1+0x90' }
      - { series: 'obstandby_jobs_overdue{job="obstandby-site-a", site="a", instance="a1"}', values: '1+0x90' }
      - { series: 'obstandby_last_backup_timestamp_seconds{job="obstandby-site-a", site="a", instance="a1", tenant="t"}', values: '-700000+0x90' }
      - { series: 'obstandby_last_backup_timestamp_seconds{job="obstandby-site-a", site="a", instance="a1", tenant="idle"}', values: '-700000+0x90' }
      - { series: 'obstandby_last_backup_current{job="obstandby-site-a", site="a", instance="a1", tenant="idle"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="ObstandbyJobsFailed"}', value: 1 }
          - { labels: '{alertname="ObstandbyJobsOverdue"}', value: 1 }
          - { labels: '{alertname="ObstandbyBackupOld"}', value: 1 }

  - name: a proxy has no worker, and a delayed standby falls behind its delay
    interval: 1m
    input_series:
      - { series: 'up{job="obstandby-proxy", instance="p"}', values: '1+0x90' }
      - { series: 'obstandby_proxy_workers{job="obstandby-proxy", instance="p"}', values: '0+0x90' }
      - { series: 'obstandby_standby_apply_lag_seconds{site="b", tenant="t"}', values: '4000+0x90' }
      - { series: 'obstandby_standby_flush_lag_seconds{site="b", tenant="t"}', values: '0+0x90' }
      - { series: 'obstandby_standby_apply_delay_seconds{site="b", tenant="t"}', values: '3600+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="ObstandbyNotServing"}', value: 1 }
          - { labels: '{alertname="ObstandbyStandbyApplyLag"}', value: 1 }

  - name: automatic failover is ready through a short loss of the lease and the observer, or only observes
    interval: 1m
    input_series:
      - { series: 'obstandby_site_lease_held{site="a", instance="a1"}', values: '1 1 1 1 1 0 1+0x90' }
      - { series: 'obstandby_auto_failover_state{site="a", instance="a1", state="ready"}', values: '1 1 1 1 0 0 1+0x90' }
      - { series: 'obstandby_auto_failover_state{site="a", instance="a1", state="not-possible"}', values: '0 0 0 0 1 1 0+0x90' }
      - { series: 'obstandby_auto_failover_unreachable{site="a", instance="a1", party="observer"}', values: '0 0 0 0 1 1 0+0x90' }
      - { series: 'obstandby_auto_failover_last_timestamp_seconds{site="a", instance="a1"}', values: '0+0x90' }
      - { series: 'obstandby_auto_failover_state{site="b", instance="b1", state="observe-only"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []

  - name: automatic failover is ready for only some tenants
    interval: 1m
    input_series:
      - { series: 'obstandby_auto_failover_state{site="a", instance="a1", state="ready"}', values: '1+0x90' }
      - { series: 'obstandby_auto_failover_tenants_staying{site="a", instance="a1"}', values: '26+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - { labels: '{alertname="ObstandbyFailoverLeavesTenants"}', value: 1 }

  - name: the operator has chosen manual failovers
    interval: 1m
    input_series:
      - { series: 'obstandby_auto_failover_state{site="a", instance="a1", state="manual"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []

  - name: the observer is down
    interval: 1m
    input_series:
      - { series: 'obstandby_auto_failover_state{site="a", instance="a1", state="not-possible"}', values: '1+0x90' }
      - { series: 'obstandby_auto_failover_unreachable{site="a", instance="a1", party="observer"}', values: '1+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="ObstandbyObserverUnreachable"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="ObstandbyObserverUnreachable"}', value: 1 }
          - { labels: '{alertname="ObstandbyFailoverNotPossible"}', value: 1 }

  - name: a site is cut off and replaced, and returns
    interval: 1m
    input_series:
      - { series: 'obstandby_site_lease_held{site="a", instance="a1"}', values: '0+0x10 1+0x80' }
      - { series: 'obstandby_auto_failover_state{site="b", instance="b1", state="failed-over"}', values: '1+0x10 0+0x80' }
      - { series: 'obstandby_auto_failover_unreachable{site="b", instance="b1", party="site"}', values: '1+0x10 0+0x80' }
      - { series: 'obstandby_auto_failover_last_timestamp_seconds{site="b", instance="b1"}', values: '0 45+0x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ObstandbyLeaseLost"}', value: 1 }
          - { labels: '{alertname="ObstandbyFailedOver"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="ObstandbyLeaseLost"}', value: 1 }
          - { labels: '{alertname="ObstandbyFailedOver"}', value: 1 }
          - { labels: '{alertname="ObstandbyFailoverNotPossible"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ObstandbyFailedOver"}', value: 1 }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []

  - name: the standby site is lost, and then a disk fills up
    interval: 1m
    input_series:
      - { series: 'obstandby_causes{site="a", instance="a1", cause="site", severity="warning"}', values: '1+0x20' }
      - { series: 'obstandby_causes{site="a", instance="a1", cause="disk", severity="critical"}', values: '0+0x9 1+0x10' }
    promql_expr_test:
      - expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="ObstandbyProtectionLost", cause="site"}', value: 1 }
      - expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="ObstandbyProtectionLost", cause="site"}', value: 1 }
          - { labels: '{alertname="ObstandbyClientsRefused", cause="disk"}', value: 1 }

  - name: a cut link gives one alert, and so does a dead primary site
    interval: 1m
    input_series:
      - { series: 'obstandby_causes{site="b", cause="link", severity="warning"}', values: 1x10 0x10 }
      - { series: 'obstandby_causes{site="b", cause="site", severity="critical"}', values: 0x10 1x10 }
      - { series: 'obstandby_tenant_data_at_risk_seconds{site="b", tenant="one"}', values: 0+60x20 }
      - { series: 'obstandby_tenant_data_at_risk_seconds{site="b", tenant="two"}', values: 0+60x20 }
      - { series: 'obstandby_tenant_action_required{site="b", tenant="one"}', values: 1x20 }
      - { series: 'obstandby_standby_sync_normal{site="b", tenant="one"}', values: 0x20 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="ObstandbyProtectionLost"}', value: 1 }
      - expr: count by (alertname) (ALERTS)
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="ObstandbyClientsRefused"}', value: 1 }

  - name: primaries without an archive lose their standby site, and their data at risk is one alert
    interval: 1m
    input_series:
      - { series: 'obstandby_causes{site="a", cause="site", severity="warning"}', values: 1x10 }
      - { series: 'obstandby_tenant_data_at_risk_seconds{site="a", tenant="one"}', values: 0+60x10 }
      - { series: 'obstandby_tenant_data_at_risk_seconds{site="a", tenant="two"}', values: 0+60x10 }
    alert_rule_test:
      - alertname: ObstandbyDataAtRisk
        eval_time: 9m
        exp_alerts:
          - exp_labels: { site: a, severity: critical }
            exp_annotations:
              runbook: docs/emergencies/runbooks.md#a-standby-does-not-follow
              summary: A tenant at a has no copy within 30 s of the primary
              description: Its standby and its archive lag or do not exist. Run obstandby status at both sites.
