# `promtool test rules alerts_test.yaml`: each alert fires where it should, and only there.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: A healthy cluster fires no alert
    interval: 1m
    input_series:
      - { series: 'up{job="rotabase", instance="a"}', values: "1x180" }
      - { series: 'process_start_time_seconds{job="rotabase", instance="a"}', values: "1766000000x180" }
      - { series: 'rotabase_leaderless_shards{job="rotabase", instance="a"}', values: "0x180" }
      - { series: 'rotabase_projection_lag_seconds{job="rotabase", instance="a"}', values: "0.1x180" }
      - { series: 'rotabase_disk_free_bytes{job="rotabase", instance="a"}', values: "9e10-1e6x180" }
      - { series: 'rotabase_backup_age_seconds{job="rotabase", instance="a"}', values: "1e6x180" }
      - { series: 'rotabase_backup_age_seconds{job="rotabase", instance="b"}', values: "0+60x180" }
      - { series: 'rotabase_clock_offset_seconds{job="rotabase", instance="a"}', values: "-0.01x180" }
      - { series: 'rotabase_open_prepares{job="rotabase", instance="a"}', values: "0 3 0 2 0x176" }
      - { series: 'rotabase_damaged_aggregates{job="rotabase", instance="a"}', values: "0x180" }
      - { series: 'rotabase_shard_voters_min{job="rotabase", instance="a"}', values: "3x180" }
      - { series: 'rotabase_shard_voters_configured{job="rotabase", instance="a"}', values: "3x180" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3h, exp_samples: [] }

  - name: Several faults occur at once
    interval: 1m
    input_series:
      - { series: 'up{job="rotabase", instance="b"}', values: "0x180" }
      - { series: 'process_start_time_seconds{job="rotabase", instance="a"}', values: "1 2 3 4 5 6 7x174" }
      - { series: 'rotabase_leaderless_shards{job="rotabase", instance="a"}', values: "5x180" }
      - { series: 'rotabase_projection_lag_seconds{job="rotabase", instance="a"}', values: "0+60x180" }
      - { series: 'rotabase_disk_free_bytes{job="rotabase", instance="a"}', values: "2e9-1e7x180" }
      - { series: 'rotabase_backup_age_seconds{job="rotabase", instance="a"}', values: "1e6x180" }
      - { series: 'rotabase_clock_offset_seconds{job="rotabase", instance="a"}', values: "-2x180" }
      - { series: 'rotabase_open_prepares{job="rotabase", instance="a"}', values: "1x180" }
      - { series: 'rotabase_damaged_aggregates{job="rotabase", instance="a"}', values: "5x180" }
      - { series: 'rotabase_shard_voters_min{job="rotabase", instance="a"}', values: "2x180" }
      - { series: 'rotabase_shard_voters_configured{job="rotabase", instance="a"}', values: "3x180" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 45m
        exp_samples:
          - { labels: '{alertname="RotabaseDown", instance="b"}', value: 1 }
          - { labels: '{alertname="RotabaseRestarts", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseLeaderlessShards"}', value: 1 }
          - { labels: '{alertname="RotabaseTooFewVoters"}', value: 1 }
          - { labels: '{alertname="RotabaseLogDamaged", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseLag", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseDiskFillsUp", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseDiskNearlyFull", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseBackupMissing"}', value: 1 }
          - { labels: '{alertname="RotabaseClock", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseTransactionsInDoubt", instance="a"}', value: 1 }

  - name: Members have diverged, and another runs with the directory from before its move
    interval: 1m
    input_series:
      - { series: 'rotabase_diverged_members{job="rotabase", instance="a"}', values: "0x5 1x10" }
      - { series: 'rotabase_member_excluded{job="rotabase", instance="a", reason="diverged"}', values: "0x5 1x10" }
      - { series: 'rotabase_member_excluded{job="rotabase", instance="b", reason="outdated"}', values: "0x5 1x10" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: [] }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="RotabaseMembersDiverged", instance="a"}', value: 1 }
          - { labels: '{alertname="RotabaseDirectoryOutdated", instance="b"}', value: 1 }

  - name: One node is cut off
    interval: 1m
    input_series:
      - { series: 'rotabase_leaderless_shards{job="rotabase", instance="a"}', values: "0x30" }
      - { series: 'rotabase_leaderless_shards{job="rotabase", instance="b"}', values: "16x30" }
      - { series: 'rotabase_protocol_version{job="rotabase", instance="a"}', values: "5x30" }
      - { series: 'rotabase_protocol_version{job="rotabase", instance="b"}', values: "5x30" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RotabaseCutOff", instance="b"}', value: 1 }

  - name: Quorum is lost while a read replica is scraped
    interval: 1m
    input_series:
      - { series: 'rotabase_leaderless_shards{job="rotabase", instance="a"}', values: "16x30" }
      - { series: 'rotabase_protocol_version{job="rotabase", instance="a"}', values: "5x30" }
      - { series: 'rotabase_leaderless_shards{job="rotabase", instance="replica"}', values: "0x30" }
    promql_expr_test:
      - expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RotabaseLeaderlessShards"}', value: 1 }

  - name: Backups stop and the node restarts an hour later
    interval: 1m
    input_series:
      - { series: 'up{job="rotabase", instance="a"}', values: "1x1800" }
      - { series: 'rotabase_backup_age_seconds{job="rotabase", instance="a"}', values: "_x120 0+60x60 stale" }
    promql_expr_test:
      - { expr: *firing, eval_time: 27h, exp_samples: [] }
      - expr: *firing
        eval_time: 28h30m
        exp_samples: &backup_missing
          - { labels: '{alertname="RotabaseBackupMissing"}', value: 1 }

  - name: No backup is ever taken
    interval: 1m
    input_series:
      - { series: 'up{job="rotabase", instance="a"}', values: "1x1620" }
    promql_expr_test:
      - { expr: *firing, eval_time: 25h, exp_samples: [] }
      - { expr: *firing, eval_time: 27h, exp_samples: *backup_missing }

  - name: The node that served the latest backup restarts
    interval: 1m
    input_series:
      - { series: 'rotabase_backup_age_seconds{job="rotabase", instance="a"}', values: "1e6+60x180" }
      - { series: 'rotabase_backup_age_seconds{job="rotabase", instance="b"}', values: "0+60x60 stale" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3h, exp_samples: [] }

  - name: A node starts while a transaction commits
    interval: 1m
    input_series:
      - { series: 'rotabase_open_prepares{job="rotabase", instance="a"}', values: "1 1 0x10" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }

  - name: The chart's pods share a job with other programs
    interval: 1m
    input_series:
      - { series: 'up{job="pods", app_kubernetes_io_name="rotabase", instance="a"}', values: "0x1620" }
      - { series: 'up{job="pods", app_kubernetes_io_name="other", instance="b"}', values: "0x1620" }
      - { series: 'process_start_time_seconds{job="pods", app_kubernetes_io_name="rotabase"}', values: "1+1x1620" }
      - { series: 'process_start_time_seconds{job="pods", app_kubernetes_io_name="other"}', values: "1+1x1620" }
    promql_expr_test:
      - expr: *firing
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="RotabaseDown"}', value: 1 }
          - { labels: '{alertname="RotabaseRestarts"}', value: 1 }
          - { labels: '{alertname="RotabaseBackupMissing"}', value: 1 }

  - name: One member is cut off, and later the system shard keeps a dead voter
    interval: 1m
    input_series:
      - { series: 'rotabase_shard_voters{job="rotabase", instance="a", shard="system"}', values: "3x20" }
      - { series: 'rotabase_shard_voters{job="rotabase", instance="b", shard="system"}', values: "3x20" }
      - { series: 'rotabase_shard_voters_reachable{job="rotabase", instance="a", shard="system"}', values: "3x9 2x10" }
      - { series: 'rotabase_shard_voters_reachable{job="rotabase", instance="b", shard="system"}', values: "0x9 2x10" }
    promql_expr_test:
      - { expr: *firing, eval_time: 11m, exp_samples: [] }
      - { expr: *firing, eval_time: 13m, exp_samples: [{ labels: '{alertname="RotabaseVoterUnreachable"}', value: 1 }] }

  - name: A member reaches all others, which have the address of its stopped clone
    interval: 1m
    input_series:
      - { series: 'rotabase_shard_voters{job="rotabase", instance="a", shard="system"}', values: "3x5" }
      - { series: 'rotabase_shard_voters{job="rotabase", instance="b", shard="system"}', values: "3x5" }
      - { series: 'rotabase_shard_voters{job="rotabase", instance="c", shard="system"}', values: "3x5" }
      - { series: 'rotabase_shard_voters_reachable{job="rotabase", instance="a", shard="system"}', values: "2x5" }
      - { series: 'rotabase_shard_voters_reachable{job="rotabase", instance="b", shard="system"}', values: "2x5" }
      - { series: 'rotabase_shard_voters_reachable{job="rotabase", instance="c", shard="system"}', values: "3x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RotabaseVoterUnreachable"}', value: 1 }] }

  - name: A certificate expires and is renewed
    interval: 1m
    input_series:
      - { series: 'rotabase_certificate_expiry_timestamp_seconds{setting="peer_certificate"}', values: "600x14 9e6x15" }
    promql_expr_test:
      - { expr: *firing, eval_time: 6m, exp_samples: [{ labels: '{alertname="RotabaseCertificateExpires"}', value: 1 }] }
      - { expr: *firing, eval_time: 11m, exp_samples: [{ labels: '{alertname="RotabaseCertificateExpired"}', value: 1 }] }
      - { expr: *firing, eval_time: 25m, exp_samples: [] }

  - name: The archive fails briefly, and later for good
    interval: 1m
    input_series:
      - { series: 'rotabase_archive_consecutive_failures{job="rotabase", instance="a"}', values: "1 2 0x7 1+1x20" }
    promql_expr_test:
      - { expr: *firing, eval_time: 20m, exp_samples: [] }
      - { expr: *firing, eval_time: 26m, exp_samples: [{ labels: '{alertname="RotabaseArchiveFailing"}', value: 1 }] }

  - name: One disk hangs for five minutes, and another is only slow
    interval: 1m
    input_series:
      - { series: 'rotabase_sync_wait_seconds{job="hangs", instance="a"}', values: "0x4 30+60x4 0x10" }
      - { series: 'rotabase_sync_wait_seconds{job="slow", instance="a"}', values: "3x20" }
    promql_expr_test:
      - expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="RotabaseDiskHangs", job="hangs"}', value: 1 }
      - { expr: *firing, eval_time: 12m, exp_samples: [] }

  - name: Elections repeat in one cluster, and two nodes of another crash
    interval: 1m
    input_series:
      - { series: 'rotabase_election_rounds_total{job="throttled", instance="a"}', values: "0x20 2+2x9 20x30" }
      - { series: 'rotabase_election_rounds_total{job="crashes", instance="a"}', values: "0x20 1 2x40" }
      - { series: 'rotabase_election_rounds_total{job="crashes", instance="b"}', values: "0x20 1 2x40" }
    promql_expr_test:
      - expr: &firing_by_job 'count by (alertname, job) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="RotabaseElectionsRepeat", job="throttled"}', value: 1 }
      - { expr: *firing, eval_time: 50m, exp_samples: [] }

  - name: Only a continuous backup is missed within minutes
    interval: 1m
    input_series:
      - { series: 'rotabase_backup_age_seconds{job="fails", instance="a"}', values: "1x10 60+60x20 1x30" }
      - { series: 'rotabase_backup_age_seconds{job="restarts", instance="a"}', values: "1x10 stale" }
      - { series: 'rotabase_backup_age_seconds{job="moves", instance="a"}', values: "1x10 60+60x50" }
      - { series: 'rotabase_backup_age_seconds{job="moves", instance="b"}', values: "_x13 1x50" }
      - { series: 'rotabase_backup_age_seconds{job="single runs", instance="a"}', values: "1 61 1 1+60x60" }
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - expr: *firing_by_job
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="RotabaseContinuousBackupStopped", job="fails"}', value: 1 }
          - &restarts { labels: '{alertname="RotabaseContinuousBackupStopped", job="restarts"}', value: 1 }
      - { expr: *firing_by_job, eval_time: 40m, exp_samples: [*restarts] }
