# Alerts for Prometheus: `rule_files: [alerts.yaml]`.
#
# The rules find the servers by the job name rotabase, or by the pod label app.kubernetes.io/name that the Helm chart
# sets. The usual scrape job for annotated pods copies that label to app_kubernetes_io_name.
groups:
  - name: rotabase
    rules:
      - alert: RotabaseDown
        expr: (up{job="rotabase"} or up{app_kubernetes_io_name="rotabase"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down"
      - alert: RotabaseRestarts
        expr: |
          changes(process_start_time_seconds{job="rotabase"}[1h]) > 2
          or changes(process_start_time_seconds{app_kubernetes_io_name="rotabase"}[1h]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times within an hour"
          description: Check the last log lines before each restart for the cause.
      # The number of leaderless shards on the best-connected cluster member. Read replicas always report 0 and must not
      # count, so members are selected by a metric that only they export. The second term covers a single-node database.
      - record: job:leaderless_shards:min
        expr: |
          min by (job) (rotabase_leaderless_shards and on (job, instance) rotabase_protocol_version)
          or max by (job) (rotabase_leaderless_shards)
      - alert: RotabaseLeaderlessShards
        # No member knows a leader: writes to these shards are rejected everywhere.
        expr: job:leaderless_shards:min > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards have no leader"
          description: These shards have lost their quorum. `rotabase cluster status` lists the unreachable voters.
      - alert: RotabaseCutOff
        expr: rotabase_leaderless_shards > 0 and on (job) job:leaderless_shards:min == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is cut off from the leaders of {{ $value }} shards"
          description: >-
            Other nodes can reach the leaders. This node rejects writes and strong reads (57P03). Check its network, and
            search its log for "certificate" and "clone".
      - alert: RotabaseMembersDiverged
        expr: rotabase_diverged_members > 0
        labels: { severity: critical }
        annotations:
          summary: "The log of {{ $labels.instance }} differs from those of {{ $value }} other members"
          description: >-
            Each side can have acknowledged writes that the other lacks, so keep all data directories. Follow
            "Diverged members" in the manual's recovery page.
      - alert: RotabaseDirectoryOutdated
        expr: rotabase_member_excluded{reason=~"outdated|rolled_back|clone"} > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has stopped voting, because its data directory is outdated"
          description: A restart does not help. The node's /readyz and its log give the cause and the remedy.
      - alert: RotabaseElectionsRepeat
        # A failed node causes one round on each other node, for any number of shards. Transfers cause none.
        expr: max by (job) (increase(rotabase_election_rounds_total[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: Shards lose their leaders repeatedly
          description: Check the nodes' CPU limits, disks and network, or raise peer_round_trip_ms on every node.
      - alert: RotabaseTooFewVoters
        # A member that is catching up knows outdated voters, so the highest count applies.
        expr: max by (job) (rotabase_shard_voters_min) < min by (job) (rotabase_shard_voters_configured)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A shard has only {{ $value }} voters"
          description: The cluster tolerates fewer failures than configured. Add a node, or run `rotabase cluster voters`.
      - alert: RotabaseVoterUnreachable
        # A dead voter need not be a scrape target, so RotabaseDown can miss it. Most members must agree, because one can
        # know outdated voters, or reach all others while none reaches it.
        expr: count by (job) (avg by (job, shard) (rotabase_shard_voters > bool rotabase_shard_voters_reachable) > 0.5)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards, counting the system shard, have an unreachable voter"
          description: >-
            Stop no other node. `rotabase cluster status` names the voter, so restart it. If it is lost, and the other
            nodes have a quorum without it, run `rotabase cluster undrain` for a drained node or add one, and then
            `rotabase cluster remove` for the lost one.
      - alert: RotabaseCertificateExpires
        expr: rotabase_certificate_expiry_timestamp_seconds - time() < 14 * 86400 > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.setting }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the certificate and its key. The node loads them, or logs the reason why it cannot.
      - alert: RotabaseCertificateExpired
        expr: rotabase_certificate_expiry_timestamp_seconds <= time()
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.setting }} of {{ $labels.instance }} has expired"
          description: New connections fail, so restart no node. Replace the certificate and its key.
      - alert: RotabaseArchiveFailing
        expr: rotabase_archive_consecutive_failures > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot archive its log, so its disk fills up"
          description: Search its log for "could not archive the log", and check the mount or credentials of log_archive.
      - alert: RotabaseLogDamaged
        expr: rotabase_damaged_aggregates > 0
        labels: { severity: critical }
        annotations:
          summary: "The log of {{ $labels.instance }} repeats or skips versions of {{ $value }} aggregates"
          description: Writes to these aggregates fail (XX001). Follow "Repeated versions" in the manual's recovery page.
      - alert: RotabaseLag
        expr: rotabase_projection_lag_seconds > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a projection lag of {{ $value | humanizeDuration }}"
      - alert: RotabaseDiskFillsUp
        expr: predict_linear(rotabase_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
      - alert: RotabaseDiskNearlyFull
        # Writes are rejected (53100) when free space falls below disk_reserve, by default 1 GiB.
        expr: rotabase_disk_free_bytes < 3e9
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
      - alert: RotabaseDiskHangs
        expr: rotabase_sync_wait_seconds >= 10
        labels: { severity: critical }
        annotations:
          summary: "A write of {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for its sync"
          description: Check the node's disk or volume. Follow "Hung disk" in the manual's recovery page.
      - alert: RotabaseBackupMissing
        # A node reports only the backups that it has served since its start, so the rule searches the stored samples of
        # all nodes for a recent backup. The absence of one counts once a node reports an old backup, or once the job has
        # been scraped for 26 hours.
        expr: |
          (
            group by (job) (rotabase_backup_age_seconds > 26 * 3600)
            or group by (job) (present_over_time(up{job="rotabase"}[1d] offset 26h))
            or group by (job) (present_over_time(up{app_kubernetes_io_name="rotabase"}[1d] offset 26h))
          )
          unless
          time() - max by (job) (max_over_time((time() - rotabase_backup_age_seconds)[26h:1m])) <= 26 * 3600
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: No backup has succeeded for 26 hours
          description: Check that the backup job runs, and read the output of `rotabase backup`.
      # Present while the latest backup is only seconds old minute after minute, as with `backup --follow`.
      - record: job:backup_is_continuous:group
        expr: group by (job) (count_over_time((min by (job) (rotabase_backup_age_seconds) < 15)[5m:1m]) >= 4)
      - alert: RotabaseContinuousBackupStopped
        # After 26 hours, RotabaseBackupMissing takes over.
        expr: |
          present_over_time(job:backup_is_continuous:group[26h15m])
          unless min by (job) (rotabase_backup_age_seconds) < 120
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The continuous backup has stopped saving
          description: Read the output of `rotabase backup --follow`. If you ended it for good, silence this for 27 hours.
      - alert: RotabaseClock
        expr: abs(rotabase_clock_offset_seconds) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
      - alert: RotabaseTransactionsInDoubt
        expr: rotabase_open_prepares > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has in-doubt transactions"
          description: The shard that decides their outcome has no leader.
