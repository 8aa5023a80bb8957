# promtool test rules deploy/prometheus/raft-alerts.test.yml
rule_files: [raft-alerts.yml]
evaluation_interval: 5s

tests:
  - name: a healthy cluster raises no alert
    interval: 5s
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x200 }
      - { series: 'raft_is_leader{job="kv", instance="b"}', values: 0x200 }
      - { series: 'raft_peer_is_alive{job="kv", instance="a", peer="2"}', values: 1x200 }
      - { series: 'raft_peer_lag_seconds{job="kv", instance="a", peer="2"}', values: 0x200 }
      - { series: 'raft_leader_changes_total{job="kv", instance="a"}', values: 1x200 }
      - { series: 'raft_disk_write_seconds_bucket{job="kv", instance="a", le="0.01"}', values: 0+100x200 }
      - { series: 'raft_disk_write_seconds_bucket{job="kv", instance="a", le="0.1"}', values: 0+101x200 }
      - { series: 'raft_disk_write_seconds_bucket{job="kv", instance="a", le="+Inf"}', values: 0+101x200 }
    alert_rule_test:
      - { eval_time: 15m, alertname: RaftNoLeader, exp_alerts: [] }
      - { eval_time: 15m, alertname: RaftMemberDown, exp_alerts: [] }
      - { eval_time: 15m, alertname: RaftSlowDisk, exp_alerts: [] }
      - { eval_time: 15m, alertname: RaftMemberBehind, exp_alerts: [] }
      - { eval_time: 15m, alertname: RaftFrequentElections, exp_alerts: [] }

  - name: no node leads
    interval: 5s
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x5 0x20 }
      - { series: 'raft_is_leader{job="kv", instance="b"}', values: 0x25 }
    alert_rule_test:
      - { eval_time: 50s, alertname: RaftNoLeader, exp_alerts: [] }
      - eval_time: 1m
        alertname: RaftNoLeader
        exp_alerts:
          - exp_labels: { job: kv, severity: critical }
            exp_annotations:
              summary: The cluster kv has no leader and accepts no writes.
              action: raft status

  - name: commits stall, also under changing leaders
    interval: 5s
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x60 }
      - { series: 'raft_log_last_index{job="kv", instance="a"}', values: 8x60 }
      - { series: 'raft_commit_index{job="kv", instance="a"}', values: 7x60 }
      - { series: 'raft_is_leader{job="rotating", instance="a"}', values: 1x20 0x39 }
      - { series: 'raft_log_last_index{job="rotating", instance="a"}', values: 8x60 }
      - { series: 'raft_commit_index{job="rotating", instance="a"}', values: 7x60 }
      - { series: 'raft_is_leader{job="rotating", instance="b"}', values: 0x20 1x39 }
      - { series: 'raft_log_last_index{job="rotating", instance="b"}', values: 7x20 8x39 }
      - { series: 'raft_commit_index{job="rotating", instance="b"}', values: 7x60 }
      - { series: 'raft_is_leader{job="idle", instance="a"}', values: 1x60 }
      - { series: 'raft_log_last_index{job="idle", instance="a"}', values: 7x60 }
      - { series: 'raft_commit_index{job="idle", instance="a"}', values: 7x60 }
      - { series: 'raft_is_leader{job="idle", instance="deposed"}', values: 0x60 }
      - { series: 'raft_log_last_index{job="idle", instance="deposed"}', values: 9x60 }
      - { series: 'raft_commit_index{job="idle", instance="deposed"}', values: 6x60 }
      - { series: 'raft_is_leader{job="busy", instance="a"}', values: 1x60 }
      - { series: 'raft_log_last_index{job="busy", instance="a"}', values: 9+5x60 }
      - { series: 'raft_commit_index{job="busy", instance="a"}', values: 7+5x60 }
      - { series: 'raft_is_leader{job="rare-write", instance="a"}', values: 1x60 }
      - { series: 'raft_log_last_index{job="rare-write", instance="a"}', values: 7x18 8x41 }
      - { series: 'raft_commit_index{job="rare-write", instance="a"}', values: 7x25 8x34 }
    alert_rule_test:
      - { eval_time: 1m, alertname: RaftCommitsStalled, exp_alerts: [] }
      - eval_time: 2m
        alertname: RaftCommitsStalled
        exp_alerts:
          - exp_labels: { job: kv, severity: critical }
            exp_annotations:
              summary: The leader of kv has writes waiting, but none was committed for a minute.
              action: raft status
          - exp_labels: { job: rotating, severity: critical }
            exp_annotations:
              summary: The leader of rotating has writes waiting, but none was committed for a minute.
              action: raft status

  - name: commits are slower than distance explains
    interval: 5s
    input_series:
      - { series: 'raft_election_timeout_seconds{job="kv", instance="a"}', values: 1x60 }
      - { series: 'raft_commit_seconds_sum{job="kv", instance="a"}', values: 0+50x60 }
      - { series: 'raft_commit_seconds_count{job="kv", instance="a"}', values: 0+100x60 }
      - { series: 'raft_election_timeout_seconds{job="distant", instance="a"}', values: 1x60 }
      - { series: 'raft_commit_seconds_sum{job="distant", instance="a"}', values: 0+38x60 }
      - { series: 'raft_commit_seconds_count{job="distant", instance="a"}', values: 0+100x60 }
      - { series: 'raft_election_timeout_seconds{job="very-distant", instance="a"}', values: 3x60 }
      - { series: 'raft_commit_seconds_sum{job="very-distant", instance="a"}', values: 0+60x60 }
      - { series: 'raft_commit_seconds_count{job="very-distant", instance="a"}', values: 0+100x60 }
      - { series: 'raft_election_timeout_seconds{job="short-timeout", instance="a"}', values: 0.05x60 }
      - { series: 'raft_commit_seconds_sum{job="short-timeout", instance="a"}', values: 0+5x60 }
      - { series: 'raft_commit_seconds_count{job="short-timeout", instance="a"}', values: 0+100x60 }
      - { series: 'raft_election_timeout_seconds{job="idle", instance="a"}', values: 1x60 }
      - { series: 'raft_commit_seconds_sum{job="idle", instance="a"}', values: 9x60 }
      - { series: 'raft_commit_seconds_count{job="idle", instance="a"}', values: 9x60 }
      - { series: 'raft_election_timeout_seconds{job="one-stall", instance="a"}', values: 1x60 }
      - { series: 'raft_commit_seconds_sum{job="one-stall", instance="a"}', values: 0x40 900x19 }
      - { series: 'raft_commit_seconds_count{job="one-stall", instance="a"}', values: 0+100x60 }
    alert_rule_test:
      - { eval_time: 2m, alertname: RaftSlowCommits, exp_alerts: [] }
      - eval_time: 4m
        alertname: RaftSlowCommits
        exp_alerts:
          - exp_labels: { job: kv, severity: warning }
            exp_annotations:
              summary: Commits in kv take 500ms on average.
              action: raft status

  - name: a leader with clients is short of CPU
    interval: 5s
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x60 }
      - { series: 'raft_commands_total{job="kv", instance="a"}', values: 0+50x60 }
      - { series: 'raft_event_loop_delay_seconds_sum{job="kv", instance="a"}', values: 0+3.75x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="kv", instance="a", le="0.1"}', values: 0+88x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="kv", instance="a", le="0.3"}', values: 0+100x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="kv", instance="a", le="+Inf"}', values: 0+100x60 }
      - { series: 'raft_is_leader{job="kv", instance="follower"}', values: 0x60 }
      - { series: 'raft_commands_total{job="kv", instance="follower"}', values: 0+0x60 }
      - { series: 'raft_event_loop_delay_seconds_sum{job="kv", instance="follower"}', values: 0+3.75x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="kv", instance="follower", le="0.1"}', values: 0+88x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="kv", instance="follower", le="0.3"}', values: 0+100x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="kv", instance="follower", le="+Inf"}', values: 0+100x60 }
      - { series: 'raft_is_leader{job="idle", instance="a"}', values: 1x60 }
      - { series: 'raft_commands_total{job="idle", instance="a"}', values: 0+0x60 }
      - { series: 'raft_event_loop_delay_seconds_sum{job="idle", instance="a"}', values: 0+3.75x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="idle", instance="a", le="0.1"}', values: 0+88x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="idle", instance="a", le="0.3"}', values: 0+100x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="idle", instance="a", le="+Inf"}', values: 0+100x60 }
      - { series: 'raft_is_leader{job="busy", instance="a"}', values: 1x60 }
      - { series: 'raft_commands_total{job="busy", instance="a"}', values: 0+9000x60 }
      - { series: 'raft_event_loop_delay_seconds_sum{job="busy", instance="a"}', values: 0+3x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="busy", instance="a", le="0.1"}', values: 0+100x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="busy", instance="a", le="0.3"}', values: 0+100x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="busy", instance="a", le="+Inf"}', values: 0+100x60 }
      - { series: 'raft_is_leader{job="rare-pauses", instance="a"}', values: 1x60 }
      - { series: 'raft_commands_total{job="rare-pauses", instance="a"}', values: 0+50x60 }
      - { series: 'raft_event_loop_delay_seconds_sum{job="rare-pauses", instance="a"}', values: 0+0.5x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="rare-pauses", instance="a", le="0.1"}', values: 0+98x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="rare-pauses", instance="a", le="0.3"}', values: 0+100x60 }
      - { series: 'raft_event_loop_delay_seconds_bucket{job="rare-pauses", instance="a", le="+Inf"}', values: 0+100x60 }
    alert_rule_test:
      - { eval_time: 2m, alertname: RaftLeaderStarved, exp_alerts: [] }
      - eval_time: 4m
        alertname: RaftLeaderStarved
        exp_alerts:
          - exp_labels: { job: kv, instance: a, severity: warning }
            exp_annotations:
              summary: Requests wait for the leader a, which stalls 75% of the time.
              action: raft status

  - name: a member is down, and falls behind because of that
    interval: 5s
    input_series:
      - { series: 'raft_peer_is_alive{job="kv", instance="a", peer="2"}', values: 1x5 0x100 }
      - { series: 'raft_peer_lag_seconds{job="kv", instance="a", peer="2"}', values: 0x5 0+5x100 }
    alert_rule_test:
      - { eval_time: 50s, alertname: RaftMemberDown, exp_alerts: [] }
      - eval_time: 2m
        alertname: RaftMemberDown
        exp_alerts:
          - exp_labels: { job: kv, peer: '2', severity: warning }
            exp_annotations:
              summary: The leader of kv has not heard from node 2 for 30 seconds.
              action: raft status
      - { eval_time: 5m, alertname: RaftMemberBehind, exp_alerts: [] }

  - name: a member is back, and far behind
    interval: 5s
    input_series:
      - { series: 'raft_peer_is_alive{job="kv", instance="a", peer="2"}', values: 1x100 }
      - { series: 'raft_peer_lag_seconds{job="kv", instance="a", peer="2"}', values: 0x5 0.123+5x100 }
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftMemberBehind
        exp_alerts:
          - exp_labels: { job: kv, peer: '2', severity: warning }
            exp_annotations:
              summary: Node 2 of kv is 4m 30s behind the leader.
              action: raft top

  - name: a disk is slow
    interval: 5s
    input_series:
      - { series: 'raft_disk_write_seconds_bucket{job="kv", instance="a", le="0.01"}', values: 0+1x100 }
      - { series: 'raft_disk_write_seconds_bucket{job="kv", instance="a", le="0.1"}', values: 0+100x100 }
      - { series: 'raft_disk_write_seconds_bucket{job="kv", instance="a", le="+Inf"}', values: 0+100x100 }
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftSlowDisk
        exp_alerts:
          - exp_labels: { job: kv, instance: a, severity: warning }
            exp_annotations:
              summary: Half of the writes to the disk of a take longer than 40 ms.
              action: If this node leads, hand over with `raft leader transfer`. Then look at its disk.

  - name: stores are below, near and at their limit
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x120 }
      - { series: 'raft_state_bytes{job="roomy", instance="a"}', values: 790x10 }
      - { series: 'raft_state_max_bytes{job="roomy", instance="a"}', values: 1000x10 }
      - { series: 'raft_state_bytes{job="near", instance="a"}', values: 850x10 }
      - { series: 'raft_state_max_bytes{job="near", instance="a"}', values: 1000x10 }
      - { series: 'raft_state_bytes{job="full", instance="a"}', values: 1001x10 }
      - { series: 'raft_state_max_bytes{job="full", instance="a"}', values: 1000x10 }
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftStoreAlmostFull
        exp_alerts:
          - exp_labels: { job: near, severity: warning }
            exp_annotations:
              summary: The store of near uses 85% of its memory limit.
              action: Delete keys, or give all nodes a larger heap.
      - eval_time: 5m
        alertname: RaftStoreFull
        exp_alerts:
          - exp_labels: { job: full, severity: critical }
            exp_annotations:
              summary: The store of full uses 100.1% of its memory limit. At 100%, writes fail.
              action: Delete keys, or give all nodes a larger heap.

  - name: one heap stays full, and another holds a temporary copy
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x120 }
      - { series: 'raft_heap_live_bytes{job="kv", instance="a"}', values: 650x10 }
      - { series: 'raft_heap_max_bytes{job="kv", instance="a"}', values: 1000x10 }
      - { series: 'raft_heap_live_bytes{job="kv", instance="b"}', values: 590x3 750 750 300x4 }
      - { series: 'raft_heap_max_bytes{job="kv", instance="b"}', values: 1000x10 }
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftHeapFilling
        exp_alerts:
          - exp_labels: { job: kv, instance: a, severity: critical }
            exp_annotations:
              summary: The heap of a is 65% full. A node can crash above 80%.
              action: Restart one node at a time with a larger --max-old-space-size, or after deleting data.

  - name: the free space that a node needs depends on its state or, if that has no size, on its log
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x120 }
      - { series: 'raft_disk_free_bytes{job="small", instance="a"}', values: 1e9x10 }
      - { series: 'raft_state_bytes{job="small", instance="a"}', values: 1e6x10 }
      - { series: 'raft_disk_free_bytes{job="large", instance="a"}', values: 1e9x10 }
      - { series: 'raft_state_bytes{job="large", instance="a"}', values: 5e8x10 }
      - { series: 'raft_disk_free_bytes{job="own", instance="a"}', values: 1e9x10 }
      - { series: 'raft_log_bytes{job="own", instance="a"}', values: 5e8x10 }
      - { series: 'raft_disk_free_bytes{job="empty", instance="a"}', values: 2e8x10 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RaftDiskAlmostFull", job="large"}', value: 1 }
          - { labels: '{alertname="RaftDiskAlmostFull", job="own"}', value: 1 }
          - { labels: '{alertname="RaftDiskAlmostFull", job="empty"}', value: 1 }

  - name: one disk has free bytes but few inodes, one has both, and one does not count inodes
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x10 }
      - { series: 'raft_disk_free_bytes{job="kv", instance="a"}', values: 1e9x10 }
      - { series: 'raft_disk_free_inodes{job="kv", instance="a"}', values: 900x10 }
      - { series: 'raft_disk_free_inodes{job="kv", instance="b"}', values: 60000x10 }
      - { series: 'raft_disk_free_bytes{job="kv", instance="c"}', values: 1e9x10 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RaftDiskLowOnInodes", instance="a"}', value: 1 }

  - name: one disk fills, one fills slowly, and on one the log grows and is compacted
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x120 }
      - { series: 'raft_disk_free_bytes{job="fast", instance="a"}', values: 20000000000-100000000x60 }
      - { series: 'raft_disk_free_bytes{job="slow", instance="a"}', values: 20000000000-1000000x60 }
      - { series: 'raft_disk_free_bytes{job="compacted", instance="a"}', values: 3000000000-25000000x10 3000000000-25000000x10 3000000000-25000000x10 3000000000-25000000x10 3000000000-25000000x10 3000000000-25000000x10 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - { labels: '{alertname="RaftDiskFilling", job="fast"}', value: 1 }

  - name: a disk loses a gigabyte once
    interval: 1m
    input_series:
      - { series: 'raft_disk_free_bytes{job="kv", instance="a"}', values: 4e9x60 3e9x60 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="RaftDiskFilling", alertstate="firing"}[2h])
        eval_time: 2h
        exp_samples: []

  - name: backups that vanish raise an alert, and a replaced kube-state-metrics pod does not
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x120 }
      - { series: 'node_systemd_unit_state{job="host-dead", name="raft-backup.service", state="active"}', values: 1x10 stale }
      - { series: 'kube_deployment_status_replicas_available{job="deleted", deployment="raft-backup"}', values: 1x10 stale }
      - { series: 'kube_deployment_status_replicas_available{job="moved", instance="a", deployment="raft-backup"}', values: 1x10 stale }
      - { series: 'kube_deployment_status_replicas_available{job="moved", instance="b", deployment="raft-backup"}', values: _x12 1x60 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - { labels: '{alertname="RaftBackupDown", job="host-dead"}', value: 1 }
          - { labels: '{alertname="RaftBackupDown", job="deleted"}', value: 1 }

  - name: an exporter that moves raises no alert, and a healthy backup does not hide another
    interval: 1m
    input_series:
      - { series: 'kube_deployment_status_replicas_available{job="moved", node="a", chart="1", deployment="raft-backup"}', values: 1x30 stale }
      - { series: 'kube_deployment_status_replicas_available{job="moved", node="b", chart="2", deployment="raft-backup"}', values: _x31 1x90 }
      - { series: 'node_systemd_unit_state{job="unit-moved", instance="a", name="raft-backup.service", state="active"}', values: 1x30 stale }
      - { series: 'node_systemd_unit_state{job="unit-moved", instance="b", name="raft-backup.service", state="active"}', values: _x26 1x90 }
      - { series: 'node_systemd_unit_state{job="hosts", instance="a", name="raft-backup.service", state="active"}', values: 1x30 stale }
      - { series: 'node_systemd_unit_state{job="hosts", instance="b", name="raft-backup.service", state="active"}', values: 1x90 }
      - { series: 'kube_deployment_status_replicas_available{job="clusters", site="a", deployment="raft-backup"}', values: 1x30 stale }
      - { series: 'kube_deployment_status_replicas_available{job="clusters", site="b", deployment="raft-backup"}', values: 1x90 }
      - { series: 'kube_deployment_status_replicas_available{job="namespaces", namespace="a", deployment="raft-backup"}', values: 1x30 stale }
      - { series: 'kube_deployment_status_replicas_available{job="namespaces", namespace="b", deployment="raft-backup"}', values: 1x90 }
      - { series: 'kube_deployment_status_replicas_available{job="exported_namespaces", exported_namespace="a", deployment="raft-backup"}', values: 1x30 stale }
      - { series: 'kube_deployment_status_replicas_available{job="exported_namespaces", exported_namespace="b", deployment="raft-backup"}', values: 1x90 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftBackupDown", alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - { labels: '{job="hosts"}', value: 1 }
          - { labels: '{job="clusters"}', value: 1 }
          - { labels: '{job="namespaces"}', value: 1 }
          - { labels: '{job="exported_namespaces"}', value: 1 }

  - name: backups that keep failing raise an alert, and those that restart once do not
    interval: 1m
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x120 }
      - { series: 'node_systemd_unit_state{job="unit-failing", name="raft-backup.service", state="active"}', values: 1x10 0x4 1 0x4 1 0x4 1 0x4 }
      - { series: 'node_systemd_unit_state{job="unit-restarted", name="raft-backup.service", state="active"}', values: 1x22 0x1 1x10 }
      - { series: 'kube_deployment_status_replicas_available{job="pod-failing", deployment="raft-backup"}', values: 1x10 0x4 1 0x4 1 0x4 1 0x4 }
      - { series: 'kube_deployment_status_replicas_available{job="pod-restarted", deployment="raft-backup"}', values: 1x22 0x1 1x10 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="RaftBackupDown", job="unit-failing"}', value: 1 }
          - { labels: '{alertname="RaftBackupDown", job="pod-failing"}', value: 1 }

  - name: the leader changes again and again
    interval: 5s
    input_series:
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x110 }
      - { series: 'raft_leader_changes_total{job="kv", instance="a"}', values: 1+1x10 11x100 }
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftFrequentElections
        exp_alerts:
          - exp_labels: { job: kv, severity: warning }
            exp_annotations:
              summary: The leader of kv changed 10 times in ten minutes.
              action: raft top

  - name: the certificates expire soon
    interval: 5s
    input_series:
      - { series: 'raft_certificate_expires_seconds{job="kv", instance="a"}', values: 864000x100 }
      - { series: 'raft_certificate_expires_seconds{job="kv", instance="b"}', values: 864000x100 }
      - { series: 'raft_certificate_expires_seconds{job="late", instance="c"}', values: -10x100 }
      - { series: 'raft_certificate_expires_seconds{job="new", instance="d"}', values: 1209600x100 }
    alert_rule_test:
      - eval_time: 1m
        alertname: RaftCertificateExpires
        exp_alerts:
          - exp_labels: { job: kv, severity: warning }
            exp_annotations:
              summary: A certificate of a node of kv expires in 10 days.
              action: Run `raft status`, which names the certificate and the remedy.
          - exp_labels: { job: late, severity: warning }
            exp_annotations:
              summary: A certificate of a node of late has expired.
              action: Run `raft status`, which names the certificate and the remedy.

  - name: the state of one node differs from that of the others
    interval: 5s
    input_series:
      - { series: 'raft_peer_state_differs_index{job="kv", instance="a", peer="b"}', values: 0x100 }
      - { series: 'raft_peer_state_differs_index{job="kv", instance="a", peer="c"}', values: 2097152x100 }
      - { series: 'raft_peer_state_differs_index{job="kv", instance="b", peer="c"}', values: 2097160x100 }
      - { series: 'raft_peer_state_differs_index{job="kv", instance="c", peer="a"}', values: 2097152x100 }
    alert_rule_test:
      - eval_time: 1m
        alertname: RaftStatesDiffer
        exp_alerts:
          - exp_labels: { job: kv, severity: critical }
            exp_annotations:
              summary: Nodes of kv have different states since entry 2097152.
              action: Either side may be right, as after a node was restored from a copy. Copy all data directories and compare them with `raft log diff`, then follow `raft status`.

  - name: a timer is broken for a while, and the command of another throws once
    interval: 1m
    input_series:
      - { series: 'raft_failing_timers{job="shop", instance="a"}', values: 1x5 0x10 }
      - { series: 'raft_failing_timers{job="queue", instance="b"}', values: 0x15 }
      - { series: 'raft_timer_errors_total{job="queue", instance="b"}', values: 0 0 1x13 }
    alert_rule_test:
      - eval_time: 4m
        alertname: RaftTimerFails
        exp_alerts:
          - exp_labels: { job: shop, severity: warning }
            exp_annotations:
              summary: A timer of shop is broken or overdue, or its command throws.
              action: Run `raft status`, and search the leader's log for "The timer".
          - exp_labels: { job: queue, severity: warning }
            exp_annotations:
              summary: A timer of queue is broken or overdue, or its command throws.
              action: Run `raft status`, and search the leader's log for "The timer".
      - eval_time: 10m
        alertname: RaftTimerFails
        exp_alerts: []

  - name: one node keeps its state from before a repair
    interval: 5s
    input_series:
      - { series: 'raft_repaired_index{job="shop", instance="a", bound="last"}', values: 9x100 }
      - { series: 'raft_repaired_index{job="queue", instance="b", bound="last"}', values: 0x100 }
    alert_rule_test:
      - eval_time: 1m
        alertname: RaftStateRepaired
        exp_alerts:
          - exp_labels: { job: shop, severity: warning }
            exp_annotations:
              summary: The results of a node of shop differed from the leader's, and the cause may remain.
              action: raft status

  - name: one node has seen a log conflict
    interval: 5s
    input_series:
      - { series: 'raft_has_log_conflict{job="shop", instance="a"}', values: 1x100 }
      - { series: 'raft_has_log_conflict{job="shop", instance="b"}', values: 0x100 }
      - { series: 'raft_has_log_conflict{job="queue", instance="c"}', values: 0x100 }
    alert_rule_test:
      - eval_time: 1m
        alertname: RaftLogConflict
        exp_alerts:
          - exp_labels: { job: shop, severity: critical }
            exp_annotations:
              summary: The logs of shop conflict. Acknowledged writes may be missing.
              action: Either side may be right, as after a node was restored from a copy. Copy all data directories and compare them with `raft log diff`, then follow `raft status`.

  - name: the state of one cluster cannot be saved
    interval: 5s
    input_series:
      - { series: 'raft_is_state_unsavable{job="shop", instance="a"}', values: 0x100 }
      - { series: 'raft_is_state_unsavable{job="queue", instance="b"}', values: 1x100 }
    alert_rule_test:
      - eval_time: 1m
        alertname: RaftStateUnsavable
        exp_alerts:
          - exp_labels: { job: queue, severity: warning }
            exp_annotations:
              summary: The state of queue cannot be saved, so its log grows.
              action: raft status

  - name: all nodes of one of two clusters are down
    interval: 5s
    input_series:
      - { series: 'up{job="shop", instance="a"}', values: 1x10 0x300 }
      - { series: 'up{job="shop", instance="b"}', values: 1x10 0x300 }
      - { series: 'raft_is_leader{job="shop", instance="a"}', values: 1x10 stale }
      - { series: 'raft_is_leader{job="shop", instance="b"}', values: 0x10 stale }
      - { series: 'raft_peer_is_alive{job="shop", instance="a", peer="b"}', values: 1x10 stale }
      - { series: 'raft_peer_lag_seconds{job="shop", instance="a", peer="b"}', values: 0x10 stale }
      - { series: 'up{job="other", instance="c"}', values: 1x310 }
      - { series: 'raft_is_leader{job="other", instance="c"}', values: 1x310 }
      - { series: 'up{job="website", instance="d"}', values: 0x310 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="RaftNoLeader", job="shop"}', value: 1 }]

  - name: one of two clusters has never run
    interval: 5s
    input_series:
      - { series: 'up{job="shop", instance="a", service="raft"}', values: 0x100 }
      - { series: 'up{job="other", instance="c", service="raft"}', values: 1x100 }
      - { series: 'raft_is_leader{job="other", instance="c", service="raft"}', values: 1x100 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="RaftNoLeader", job="shop"}', value: 1 }]

  - name: the only cluster has never run
    interval: 5s
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: 0x100 }
    alert_rule_test:
      - eval_time: 5m
        alertname: RaftNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The cluster has no leader and accepts no writes.
              action: raft status

  - name: a cluster was taken out of service, and is no longer scraped
    interval: 5s
    input_series:
      - { series: 'up{job="old", instance="a"}', values: 1x10 stale }
      - { series: 'raft_is_leader{job="old", instance="a"}', values: 1x10 stale }
      - { series: 'up{job="other", instance="c"}', values: 1x100 }
      - { series: 'raft_is_leader{job="other", instance="c"}', values: 1x100 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: [] }

  # Node a leads, hands over to b and restarts, then b to c, and c to a. Each is away for 20 seconds.
  - name: two nodes lose their files, and one writes them again between two scrapes
    interval: 5s
    input_series:
      - { series: 'raft_has_lost_files{job="kv", instance="a"}', values: 0x10 1x10 }
      - { series: 'raft_has_lost_files{job="kv", instance="b"}', values: 0x21 }
      - { series: 'raft_has_lost_files{job="kv", instance="c"}', values: 0x21 }
      - { series: 'raft_file_losses_total{job="kv", instance="a"}', values: 0x10 1x10 }
      - { series: 'raft_file_losses_total{job="kv", instance="b"}', values: 0x10 1x10 }
      - { series: 'raft_file_losses_total{job="kv", instance="c"}', values: 0x21 }
    alert_rule_test:
      - eval_time: 90s
        alertname: RaftFilesLost
        exp_alerts:
          - exp_labels: { severity: critical, job: kv, instance: a }
            exp_annotations:
              summary: Data files of a are gone, so it does not count toward commits.
              action: Run `raft status` before you stop any node.
      - eval_time: 90s
        alertname: RaftFilesRestored
        exp_alerts:
          - exp_labels: { severity: warning, job: kv, instance: b }
            exp_annotations:
              summary: Data files of b were deleted or replaced in the last hour.
              action: Find the cause, such as a cleanup job for *.log, and exclude the data directory from it.

  - name: a rolling restart raises no alert
    interval: 5s
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: 1x20 0x3 1x100 }
      - { series: 'up{job="kv", instance="b"}', values: 1x40 0x3 1x80 }
      - { series: 'up{job="kv", instance="c"}', values: 1x60 0x3 1x60 }
      # The new leader is scraped up to an interval after the old one.
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x19 0 stale _x3 0x36 1x60 }
      - { series: 'raft_is_leader{job="kv", instance="b"}', values: 0x20 1x18 0 stale _x3 0x80 }
      - { series: 'raft_is_leader{job="kv", instance="c"}', values: 0x40 1x18 0 stale _x3 0x60 }
      - { series: 'raft_peer_is_alive{job="kv", instance="b", peer="a"}', values: _x21 0x3 1x14 stale }
      - { series: 'raft_peer_is_alive{job="kv", instance="c", peer="b"}', values: _x41 0x3 1x14 stale }
      - { series: 'raft_peer_is_alive{job="kv", instance="a", peer="c"}', values: _x61 0x3 1x60 }
      - { series: 'raft_leader_changes_total{job="kv", instance="a"}', values: 1x20 stale _x3 1x16 2x20 3x60 }
      - { series: 'raft_leader_changes_total{job="kv", instance="b"}', values: 1x20 2x20 stale _x3 1x16 2x60 }
      - { series: 'raft_leader_changes_total{job="kv", instance="c"}', values: 1x20 2x20 3x20 stale _x3 1x60 }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: [] }

  - name: a member is removed and its host switched off
    interval: 5s
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: 1x100 }
      - { series: 'up{job="kv", instance="b"}', values: 1x20 0x80 }
      - { series: 'raft_is_leader{job="kv", instance="a"}', values: 1x100 }
      - { series: 'raft_is_leader{job="kv", instance="b"}', values: 0x20 stale }
      - { series: 'raft_peer_is_alive{job="kv", instance="a", peer="b"}', values: 1x20 stale }
      - { series: 'raft_peer_lag_seconds{job="kv", instance="a", peer="b"}', values: 0x20 stale }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[8m])', eval_time: 8m, exp_samples: [] }
