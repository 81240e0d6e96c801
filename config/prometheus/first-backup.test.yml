# This case spans weeks, so it has a longer evaluation interval than alerts.test.yml.
rule_files:
  - alerts.yml
evaluation_interval: 1d

tests:
  - name: a tenant begins to archive on day 10, and is never backed up
    interval: 1d
    input_series:
      - { series: 'obstandby_last_backup_timestamp_seconds{site="a", tenant="t"}', values: '_x10 0+0x12' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 17d
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 19d
        exp_samples:
          - { labels: '{alertname="ObstandbyBackupOld"}', value: 1 }
