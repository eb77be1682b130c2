# Alerts for Prometheus: `rule_files: [alerts.yaml]`. The scrape job of all nodes and replicas is called rotabase.
groups:
  - name: rotabase
    rules:
      - alert: RotabaseDown
        expr: up{job="rotabase"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: RotabaseRestarts
        expr: changes(process_start_time_seconds{job="rotabase"}[1h]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times within an hour"
          description: The end of its log before each start says why.
      - alert: RotabaseLeaderlessShards
        # No node knows a leader: writes to these shards are refused everywhere.
        expr: min by (job) (rotabase_leaderless_shards) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards have no leader"
          description: A majority of their voters is down or cannot be reached; `rotabase cluster status` names them.
      - alert: RotabaseCutOff
        expr: rotabase_leaderless_shards > 0 and on (job) min by (job) (rotabase_leaderless_shards) == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is cut off from the leaders of {{ $value }} shards"
          description: Others reach them. Writes and strong reads on this node are refused (57P03).
      - alert: RotabaseLag
        expr: rotabase_projection_lag_seconds > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} shows the schedule as it was {{ $value | humanizeDuration }} ago"
      - alert: RotabaseDiskFillsUp
        expr: predict_linear(rotabase_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
      - alert: RotabaseDiskNearlyFull
        # Writes are refused (53100) from disk_reserve on, which is 1 GB.
        expr: rotabase_disk_free_bytes < 3e9
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
      - alert: RotabaseBackupMissing
        # Each node knows only of the backups that it served.
        expr: min by (job) (rotabase_backup_age_seconds) > 26 * 3600
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          description: Backups have failed or were not run; `rotabase backup` says why where it runs.
      - alert: RotabaseClock
        expr: abs(rotabase_clock_offset_seconds) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
      - alert: RotabaseTransactionsInDoubt
        expr: min_over_time(rotabase_open_prepares[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} holds transactions whose outcome it cannot learn"
          description: A shard that decides them has no leader.
