# Alerts for d-engine. Load them with `rule_files: [alerts.yml]`. docs/metrics.md explains the metrics.
# When an alert fires, see docs/troubleshooting.md for one machine, or docs/operations.md for a cluster.
# The thresholds suit data center disks and the default election timeout of one second.
groups:
  - name: d-engine
    rules:
      - alert: DEngineNoLeader
        expr: max by (cluster) (d_engine_leader_ready) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} has no leader
          description: >-
            Writes and linearizable reads fail. Check which nodes are up (`d-engine status --watch`), and look
            for the reason in the role changes in their logs.

      - alert: DEngineQuorumAtRisk
        expr: max by (cluster) (d_engine_spare_voters) == 0 and max by (cluster) (d_engine_voters) > 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} cannot lose another voter
          description: >-
            If one more voter fails, all writes stop. Bring the missing voters back, or replace them. A cluster
            of two voters is always in this state: add a third.

      - alert: DEngineFollowerLags
        expr: >-
          d_engine_peer_lag_entries
          / ignoring (peer) group_left () clamp_min(rate(d_engine_entries_applied_total[1m]), 1) > 10
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.peer }} is {{ $value | humanizeDuration }} of writes behind its leader
          description: >-
            It is down, cut off, or slower than the others. Compare its disk (sync time) and event loop with
            theirs.

      - alert: DEngineDiskSlow
        expr: >-
          histogram_quantile(0.99, sum by (cluster, node, instance, le)
          (rate(d_engine_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of node {{ $labels.node }} takes {{ $value | humanizeDuration }} for a sync
          description: >-
            One sync in a hundred takes this long, and writes wait for a majority of disks. Check what else uses
            the disk. If the leader is slow, let another node lead (`d-engine leader transfer`).

      - alert: DEngineDiskHangs
        expr: d_engine_disk_wait_seconds > 5
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: The disk of node {{ $labels.node }} has not finished a write for {{ $value | humanizeDuration }}
          description: Until then, the node acknowledges nothing. Check the kernel's log and the disk.

      - alert: DEngineDiskNearlyFull
        expr: d_engine_disk_free_bytes / d_engine_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of node {{ $labels.node }} has {{ $value | humanizePercentage }} left
          description: >-
            When it is full, the node refuses writes. Free some space, or lower `log_tail_bytes` and
            `snapshots_kept`.

      - alert: DEngineDiskFull
        expr: d_engine_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: The disk of node {{ $labels.node }} has no room for the log
          description: >-
            Free some space. Until then, the node accepts no writes, and another one leads if it has room.

      - alert: DEngineStoreFull
        expr: max by (cluster) (d_engine_store_full) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The store of {{ $labels.cluster }} is full
          description: It refuses new jobs and keys. `d-engine space` shows what takes up the space.

      - alert: DEngineWritesRefused
        expr: sum by (cluster, node) (rate(d_engine_proposals_refused_total{reason=~"rate_limited|log_full"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} refuses {{ $value | humanize }} writes per second
          description: >-
            There are more writes than the cluster can handle. Check the disks, the event loop and the followers.

      - alert: DEngineLeaderChanges
        expr: max by (cluster) (increase(d_engine_leader_changes_total[15m])) > 3
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} changed its leader {{ $value | humanize }} times in 15 minutes
          description: >-
            Each change stops writes for a second or two. The role changes in the nodes' logs say why. Usually it
            is a slow disk, a blocked event loop, or the network.

      - alert: DEngineEventLoopStalls
        expr: rate(d_engine_event_loop_blocked_seconds_total[2m]) > 0.1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} is blocked for {{ $value | humanizePercentage }} of the time
          description: >-
            While its event loop is blocked, the node serves no calls, and a leader loses its role. Look for long
            synchronous work in the program that embeds the engine, and for a lack of CPU.

      - alert: DEngineDescriptorsRunOut
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) d_engine_term
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The process at {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors
          description: Raise the limit (`LimitNOFILE`), or lower `connections_max`.

      - alert: DEngineBackupFailing
        expr: d_engine_backup_failing == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} cannot take backups
          description: Its log and `d-engine status` say why.

      - alert: DEngineBackupLagging
        expr: d_engine_backup_lag_seconds > 300
        labels:
          severity: warning
        annotations:
          summary: The backups of node {{ $labels.node }} lack {{ $value | humanizeDuration }} of writes
          description: The target is unreachable or too slow. See the node's log.

      - alert: DEngineBackupOverdue
        expr: d_engine_backup_overdue == 1
        labels:
          severity: warning
        annotations:
          summary: A backup by node {{ $labels.node }} is more than one interval late
          description: Backups fail, or take longer than their interval. See the node's log.

      - alert: DEngineCertificateExpires
        expr: d_engine_certificate_end_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: The certificate of node {{ $labels.node }} expires in {{ $value | humanizeDuration }}
          description: Replace its files. The node loads the new ones without a restart.

      - alert: DEngineCertificateRefused
        expr: increase(d_engine_certificates_refused_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} cannot use its new certificate files
          description: It keeps using the old ones. Its log says what is wrong.

      - alert: DEngineClusterSecretMissing
        expr: max by (cluster) (d_engine_cluster_secret_missing) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} has users but no cluster secret
          description: >-
            A caller that poses as a member may be able to read and change all data without a user. Set the same
            `cluster_secret` on all members (docs/authentication.md).
