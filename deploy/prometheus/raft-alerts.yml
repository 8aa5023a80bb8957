# Alerts for Raft clusters. Load them with `rule_files` in prometheus.yml; each cluster is one scrape job.
# Give that job a scrape_interval of at most 15s. With Prometheus's default of 1m, the alerts on rates never fire.
groups:
  - name: raft
    rules:
      # A cluster that is entirely down has no metrics. Look for a job that had some in the last day, or that has
      # the label `service: raft`. Without any such job, the only cluster has never run.
      - alert: RaftNoLeader
        expr: >-
          max by (job) (raft_is_leader or up{service="raft"} or up and on (job) last_over_time(raft_is_leader[1d]))
          unless max by (job) (raft_is_leader) == 1
          or on () absent_over_time(raft_is_leader[1d])
        # When the leader hands over, the old and the new one are scraped at different times.
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: The cluster{{ with $labels.job }} {{ . }}{{ end }} has no leader and accepts no writes.
          action: raft status

      # Entries waited a minute ago, and still do. The leader may have changed in between.
      - alert: RaftCommitsStalled
        expr: >-
          max by (job) (raft_commit_index) == max by (job) (raft_commit_index offset 1m)
          and max by (job) (raft_log_last_index offset 1m) > max by (job) (raft_commit_index)
          and max by (job) (raft_log_last_index > raft_commit_index and raft_is_leader == 1)
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: The leader of {{ $labels.job }} has writes waiting, but none was committed for a minute.
          action: raft status

      # Distance may be intended. A commit takes up to two round trips, and `raft status` accepts round trips of up to
      # a fifth of the election timeout. The mean is exact, whereas a quantile can be off by the width of a bucket.
      - alert: RaftSlowCommits
        expr: >-
          sum by (job) (rate(raft_commit_seconds_sum[1m])) / sum by (job) (rate(raft_commit_seconds_count[1m]))
          > clamp_min(0.4 * min by (job) (raft_election_timeout_seconds), 0.1)
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: Commits in {{ $labels.job }} take {{ $value | humanizeDuration }} on average.
          action: raft status

      # Requests wait in the sockets of a stalled process, where no commit time includes them.
      # A leader that is merely busy has many delays too, but short ones.
      - alert: RaftLeaderStarved
        expr: >-
          max by (job, instance) (rate(raft_event_loop_delay_seconds_sum[1m]) > 0.3 and raft_is_leader == 1
          and histogram_quantile(0.99, rate(raft_event_loop_delay_seconds_bucket[1m])) > 0.1)
          and on (job) (rate(raft_commands_total[1m]) > 0 or rate(raft_reads_total[1m]) > 0)
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: Requests wait for the leader {{ $labels.instance }}, which stalls {{ $value | humanizePercentage }} of the time.
          action: raft status

      - alert: RaftMemberDown
        expr: min by (job, peer) (raft_peer_is_alive) == 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: The leader of {{ $labels.job }} has not heard from node {{ $labels.peer }} for 30 seconds.
          action: raft status

      - alert: RaftFilesLost
        expr: max by (job, instance) (raft_has_lost_files) == 1
        labels:
          severity: critical
        annotations:
          summary: Data files of {{ $labels.instance }} are gone, so it does not count toward commits.
          action: Run `raft status` before you stop any node.

      # A node usually writes its files again between two scrapes.
      - alert: RaftFilesRestored
        expr: max by (job, instance) (increase(raft_file_losses_total[1h]) > 0 unless raft_has_lost_files == 1)
        labels:
          severity: warning
        annotations:
          summary: Data files of {{ $labels.instance }} were deleted or replaced in the last hour.
          action: Find the cause, such as a cleanup job for *.log, and exclude the data directory from it.

      - alert: RaftStoreAlmostFull
        expr: max by (job) (raft_state_bytes / raft_state_max_bytes) > 0.8 < 0.95
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The store of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its memory limit.
          action: Delete keys, or give all nodes a larger heap.

      # Pages shortly before the limit, while writes still succeed.
      - alert: RaftStoreFull
        expr: max by (job) (raft_state_bytes / raft_state_max_bytes) >= 0.95
        labels:
          severity: critical
        annotations:
          summary: The store of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its memory limit. At 100%, writes fail.
          action: Delete keys, or give all nodes a larger heap.

      # Replicas fill up together, and so crash together. The delay outlasts a migration's temporary copies.
      - alert: RaftHeapFilling
        expr: max by (job, instance) (raft_heap_live_bytes / raft_heap_max_bytes) >= 0.6
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The heap of {{ $labels.instance }} is {{ $value | humanizePercentage }} full. A node can crash above 80%.
          action: Restart one node at a time with a larger --max-old-space-size, or after deleting data.

      # A node rejects writes once its next snapshot and a reserve no longer fit. If a state machine does not report
      # its size, the size of the log stands in for it.
      - alert: RaftDiskAlmostFull
        expr: >-
          min by (job, instance) (raft_disk_free_bytes)
          < 256 * 2^20 + 2 * max by (job, instance) (raft_state_bytes or raft_log_bytes or 0 * raft_disk_free_bytes)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.instance }} has only {{ $value | humanize1024 }}B free.
          action: Free disk space, or enlarge the volume.

      # A node rejects writes below 16 inodes. A file system that does not count them has no series.
      - alert: RaftDiskLowOnInodes
        expr: min by (job, instance) (raft_disk_free_inodes) < 1000
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.instance }} has only {{ $value }} free inodes.
          action: Check it with df -i. Delete other programs' files, or enlarge the volume.

      # A single large file tilts the hour's trend too, but leaves the shorter window before the alert fires.
      - alert: RaftDiskFilling
        expr: >-
          min by (job, instance) (predict_linear(raft_disk_free_bytes[1h], 4 * 3600)) < 0
          and min by (job, instance) (predict_linear(raft_disk_free_bytes[10m], 4 * 3600)) < 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: At this rate, the disk of {{ $labels.instance }} will be full within four hours.
          action: Free disk space, or enlarge the volume.

      # The backup has no metrics. This needs node_exporter with --collector.systemd, or kube-state-metrics.
      # A failing backup is restarted again and again, so it is up for a part of the time.
      # A dead host or a deleted Deployment has no series, and raises the alert for a day.
      # An exporter that moves changes its labels. So a backup is missing only if its job has fewer than it once had for
      # 15 minutes. A new backup counts as the replacement of a lost one, unless `job`, `cluster` or the namespace differs.
      - alert: RaftBackupDown
        expr: >-
          avg_over_time(node_systemd_unit_state{name="raft-backup.service", state="active"}[10m]) < 0.5
          or avg_over_time(kube_deployment_status_replicas_available{deployment="raft-backup"}[10m]) < 0.5
          or (last_over_time(node_systemd_unit_state{name="raft-backup.service", state="active"}[1d])
          unless node_systemd_unit_state{name="raft-backup.service", state="active"}
          unless on (job, cluster) count by (job, cluster) (node_systemd_unit_state{name="raft-backup.service", state="active"})
          >= max_over_time(min_over_time(
          count by (job, cluster) (node_systemd_unit_state{name="raft-backup.service", state="active"})[15m:5m])[1d:5m]))
          or (last_over_time(kube_deployment_status_replicas_available{deployment="raft-backup"}[1d])
          unless ignoring (instance, pod) kube_deployment_status_replicas_available{deployment="raft-backup"}
          unless on (job, cluster, namespace, exported_namespace) count by (job, cluster, namespace, exported_namespace)
          (kube_deployment_status_replicas_available{deployment="raft-backup"})
          >= max_over_time(min_over_time(count by (job, cluster, namespace, exported_namespace)
          (kube_deployment_status_replicas_available{deployment="raft-backup"})[15m:5m])[1d:5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The backup is down, so new writes are not saved.
          action: Read `journalctl -u raft-backup` or `kubectl logs deployment/raft-backup`.

      - alert: RaftSlowDisk
        expr: histogram_quantile(0.5, sum by (job, instance, le) (rate(raft_disk_write_seconds_bucket[1m]))) > 0.04
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Half of the writes to the disk of {{ $labels.instance }} take longer than 40 ms.
          action: If this node leads, hand over with `raft leader transfer`. Then look at its disk.

      # A node that is down has an alert already.
      - alert: RaftMemberBehind
        expr: >-
          round(max by (job, peer) (raft_peer_lag_seconds)) > 30
          unless min by (job, peer) (raft_peer_is_alive) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.peer }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind the leader.
          action: raft top

      # A rolling restart changes the leader at most once per node.
      - alert: RaftFrequentElections
        expr: >-
          round(max by (job) (increase(raft_leader_changes_total[10m])))
          > 1 + count by (job) (raft_is_leader)
        labels:
          severity: warning
        annotations:
          summary: The leader of {{ $labels.job }} changed {{ printf "%.0f" $value }} times in ten minutes.
          action: raft top

      # One alert for all nodes, because `raft tls renew` renews all certificates.
      # Lower the 14 days if your certificates are issued for less than a month.
      - alert: RaftCertificateExpires
        expr: floor(min by (job) (raft_certificate_expires_seconds) / 86400) < 14
        labels:
          severity: warning
        annotations:
          summary: >-
            A certificate of a node of {{ $labels.job }}
            {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ printf "%.0f" $value }} days{{ end }}.
          action: Run `raft status`, which names the certificate and the remedy.

      - alert: RaftLogConflict
        expr: max by (job) (raft_has_log_conflict) == 1
        labels:
          severity: critical
        annotations:
          summary: The logs of {{ $labels.job }} conflict. Acknowledged writes may be missing.
          action: Either side may be right, as after a node was restored from a copy. Copy all data directories and compare them with `raft log diff`, then follow `raft status`.

      # The counter catches a command that throws only now and then.
      - alert: RaftTimerFails
        expr: max by (job) (raft_failing_timers) > 0 or max by (job) (increase(raft_timer_errors_total[5m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A timer of {{ $labels.job }} is broken or overdue, or its command throws.
          action: Run `raft status`, and search the leader's log for "The timer".

      - alert: RaftStateRepaired
        expr: max by (job) (raft_repaired_index) > 0
        labels:
          severity: warning
        annotations:
          summary: The results of a node of {{ $labels.job }} differed from the leader's, and the cause may remain.
          action: raft status

      - alert: RaftStateUnsavable
        expr: max by (job) (raft_is_state_unsavable) == 1
        labels:
          severity: warning
        annotations:
          summary: The state of {{ $labels.job }} cannot be saved, so its log grows.
          action: raft status

      # Each node reports every peer that differs from it.
      - alert: RaftStatesDiffer
        expr: min by (job) (raft_peer_state_differs_index > 0)
        labels:
          severity: critical
        annotations:
          summary: Nodes of {{ $labels.job }} have different states since entry {{ printf "%.0f" $value }}.
          action: Either side may be right, as after a node was restored from a copy. Copy all data directories and compare them with `raft log diff`, then follow `raft status`.
