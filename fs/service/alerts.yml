# Prometheus alerting rules for a toystore cluster. List this file under `rule_files` in prometheus.yml.
# toystore-metrics(7) has the scrape job, and operations.md says what to do when an alert fires.
# Each cluster has a job of its own, so every rule must keep the label `job`.
groups:
  - name: toystore
    rules:
      # A target is a node if its job's name begins with toystore, or if it has served as one within a day.
      - alert: ToystoreNodeDown
        expr: up == 0 and on (job, instance) (up{job=~"toystore.*"} or max_over_time(toystore_build_info[1d]))
        for: 1m
        annotations: {summary: "{{ $labels.job }}: {{ $labels.instance }} cannot be scraped"}
      - alert: ToystoreMemberAbsent
        expr: max by (job, member) (toystore_member_absent) > 0
        for: 5m
        annotations: {summary: "{{ $labels.job }}: {{ $labels.member }} does not answer the other nodes"}
      - alert: ToystoreRequestsFail
        expr: sum by (job, instance) (rate(toystore_request_failures_total[5m])) > 0
        for: 5m
        annotations: {summary: "{{ $labels.job }}: files cannot be read or written through {{ $labels.instance }}"}
      - alert: ToystoreTrouble
        expr: max by (job, what, text) (toystore_trouble) > 0
        annotations: {summary: "{{ $labels.job }}: {{ $labels.text }}"}
      # With one copy, no node can ever fail. Members of an earlier release have only the second metric.
      - alert: ToystoreNoNodeCanFail
        expr: >
          (max by (job) (toystore_cluster_can_stop_nodes) or max by (job) (toystore_cluster_can_fail_nodes)) < 1
          and max by (job) (toystore_cluster_copies) > 1
        for: 15m
        annotations: {summary: "{{ $labels.job }}: the failure of one more node may stop reads or writes; run toystore status"}
      - alert: ToystoreNoNodeCanBeLost
        expr: max by (job) (toystore_cluster_can_fail_nodes) < 1 and max by (job) (toystore_cluster_copies) > 1
        for: 15m
        annotations: {summary: "{{ $labels.job }}: the loss of one more node may lose data; run toystore status"}
      - alert: ToystoreSingleCopy
        expr: max by (job, id, node) (toystore_cluster_warning{id=~"single_copy|one_data_node"}) > 0
        for: 5m
        annotations: {summary: "{{ $labels.job }}: a data node is missing, and new data has only one copy; run toystore status"}
      - alert: ToystoreStillFetching
        expr: max by (job, node) (toystore_cluster_warning{id="still_fetching",advisory="false"}) > 0
        for: 15m
        annotations: {summary: "{{ $labels.job }}: {{ $labels.node }} is still fetching data; stop no other data node"}
      - alert: ToystoreWitnessFull
        expr: max by (job, node) (toystore_cluster_warning{id="witness_full"}) > 0
        for: 5m
        annotations: {summary: "{{ $labels.job }}: the witness {{ $labels.node }} is over 85 % full; once it is full, writes stop if a data node fails"}
      - alert: ToystoreClockWrong
        expr: max by (job, node) (toystore_cluster_warning{id="clock_wrong"}) > 0
        for: 10m
        annotations: {summary: "{{ $labels.job }}: the clock of {{ $labels.node }} differs from the cluster's time; run toystore clock"}
      # The other warnings have alerts of their own, or are about work in progress, a held upgrade or a quota.
      - alert: ToystoreClusterWarning
        expr: max by (job, id, node) (toystore_cluster_warning{id=~"secret_.*|backup_failing|mirror_failing|.*_unknown|upgrade_waits|witness_standby|clock_jumped|locked_bucket_moved|member_refused|member_too_old|removal_stuck|role_changed|tolerance_reduced"}) > 0
        for: 30m
        annotations: {summary: "{{ $labels.job }}: warning {{ $labels.id }} {{ $labels.node }}; run toystore status"}
      # Routine work is advisory, and a repair that advances may take days. What remains is stuck.
      - alert: ToystoreWorkUnfinished
        expr: >
          max by (job) (toystore_cluster_warning{id=~"rebalance|catching_up|fetching_chunks|member_not_ready",advisory="false"}) > 0
          unless max by (job) (toystore_cluster_rebalance_advancing) == 1
        for: 30m
        annotations: {summary: "{{ $labels.job }}: a join, rebalance or recovery is stuck; run toystore status"}
      - alert: ToystoreVerdictUnknown
        expr: max by (job) (toystore_cluster_verdict_known) == 0
        for: 5m
        annotations: {summary: "{{ $labels.job }}: no member has a current verdict about the cluster; run toystore status"}
      - alert: ToystoreDataLost
        expr: max by (job) (toystore_losses) > 0
        annotations: {summary: "{{ $labels.job }}: acknowledged data was lost; run toystore losses"}
      # Names the devices that are short of space, once they threaten to stop writes: one full disk among
      # several does not. The last line is for a node of an earlier release.
      - alert: ToystoreDiskFills
        expr: >
          toystore_store_disk_free_bytes < 0.15 * toystore_store_disk_size_bytes
          and on (job, instance) toystore_fullest_free_bytes < 0.15 * toystore_fullest_bytes
          or on (job, instance) toystore_disk_free_bytes < 0.15 * toystore_disk_bytes
        for: 15m
        annotations: {summary: "{{ $labels.job }}: {{ or $labels.path \"the disk\" }} of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"}
      - alert: ToystoreDiskErrors
        expr: increase(toystore_store_disk_write_errors_total[1h]) > 0 or toystore_store_disk_failing > 0
        annotations: {summary: "{{ $labels.job }}: writes have failed on {{ $labels.path }} of {{ $labels.instance }}"}
      - alert: ToystoreChunksMissing
        expr: toystore_chunks_missing > 0 and increase(toystore_chunks_fetched_total[15m]) == 0
        for: 15m
        annotations: {summary: "{{ $labels.job }}: {{ $labels.instance }} lacks {{ $value }} chunks and fetches none"}
      # A pass starts 30 days after the start of the last one, however short that was, and takes up to 28 days.
      - alert: ToystoreScrubOld
        expr: time() - (toystore_store_disk_last_scrub_timestamp_seconds > 0) > 63 * 86400
        annotations: {summary: "{{ $labels.job }}: {{ $labels.path }} of {{ $labels.instance }} has not been scrubbed for 63 days"}
      - alert: ToystoreWritesMissed
        expr: toystore_hints_oldest_seconds > 900
        annotations: {summary: "{{ $labels.job }}: {{ $labels.instance }} has had undelivered hints for 15 minutes"}
      - alert: ToystorePartitionsNotHeld
        expr: toystore_partitions_unheld > 0 and toystore_moving == 0 unless on (job) toystore_cluster_rebalance_advancing == 1
        for: 15m
        annotations: {summary: "{{ $labels.job }}: {{ $labels.instance }} has not caught up on some of its partitions"}
      - alert: ToystoreCopiesDamaged
        expr: increase(toystore_copies_damaged_total[1h]) > 0
        annotations: {summary: "{{ $labels.job }}: the disk of {{ $labels.instance }} returns corrupt data"}
      # An interval of 0 means that no run is expected. Members of an earlier release report no interval.
      - alert: ToystoreBackupOld
        expr: >
          time() - max by (job) (toystore_last_backup_timestamp_seconds)
          > 2 * (max by (job) (toystore_backup_interval_seconds) or max by (job) (toystore_last_backup_timestamp_seconds) * 0 + 86400)
          unless max by (job) (toystore_backup_interval_seconds) == 0
        annotations: {summary: "{{ $labels.job }}: the last backup is {{ $value | humanizeDuration }} old"}
      # The metric appears with the first successful backup.
      - alert: ToystoreBackupOld
        expr: >
          max by (job) (up{job=~"toystore.*"} or toystore_build_info)
          unless on (job) (toystore_last_backup_timestamp_seconds or toystore_backup_interval_seconds == 0)
        for: 2d
        labels: {backup: none}
        annotations: {summary: "{{ $labels.job }}: no node has reported a successful backup for 2 days"}
      # The age is negative after a clock was set back, and would hide a mirror that has stopped.
      - alert: ToystoreMirrorOld
        expr: >
          max by (job, mirror, role) (abs(toystore_mirror_age_seconds))
          > 2 * (max by (job, mirror, role) (toystore_mirror_interval_seconds) or max by (job, mirror, role) (toystore_mirror_age_seconds) * 0 + 3600)
          unless max by (job, mirror, role) (toystore_mirror_interval_seconds) == 0
        annotations: {summary: "{{ $labels.job }}: the last confirmed cut of {{ $labels.mirror }} is {{ $value | humanizeDuration }} old"}
      - alert: ToystoreRequestsSlow
        expr: >
          histogram_quantile(0.99, sum by (job, le, instance)
          (rate(toystore_request_seconds_bucket[5m]))) > 1
        for: 5m
        annotations: {summary: "{{ $labels.job }}: requests through {{ $labels.instance }} take over a second"}
