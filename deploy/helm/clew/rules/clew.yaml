# Alerting and recording rules for Clew. Each alert has a runbook in docs/runbooks.md.
# All rules work with or without a "namespace" label.
groups:
  - name: clew-recorded
    rules:
      # The ratios of requests that failed because of a server error or a lack of capacity.
      - record: clew:write_errors:ratio_rate5m
        expr: |
          sum by (namespace) (rate(clew_distributor_requests_total{code=~"5..|429|ResourceExhausted|Unavailable|Internal|DeadlineExceeded|Unknown"}[5m]))
            / sum by (namespace) (rate(clew_distributor_requests_total[5m]))
      - record: clew:read_errors:ratio_rate5m
        expr: |
          sum by (namespace) (rate(clew_frontend_request_seconds_count{status=~"5.."}[5m]))
            / sum by (namespace) (rate(clew_frontend_request_seconds_count[5m]))
      - record: clew:s3_errors:ratio_rate5m
        expr: |
          sum by (namespace) (rate(clew_storage_s3_errors_total[5m]))
            / sum by (namespace) (rate(clew_storage_s3_requests_total[5m]))
      - record: clew:push_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (namespace, le) (rate(clew_distributor_push_seconds_bucket[5m])))
      - record: clew:query_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (namespace, le) (rate(clew_frontend_request_seconds_bucket[5m])))

  - name: clew-cluster
    rules:
      - alert: ClewAbsent
        expr: absent(clew_build_info)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No Clew process can be scraped.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewabsent
      - alert: ClewRoleMissing
        expr: max by (namespace, role) (clew_ingester_ring_live_members{role!="gateway"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no {{ $labels.role }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrolemissing
      - alert: ClewIngesterDead
        expr: max by (namespace, zone) (clew_ingester_ring_members{state="dead"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Unresponsive ingesters in zone {{ $labels.zone }}: {{ $value }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewingesterdead
      - alert: ClewRestarts
        expr: changes(process_start_time_seconds[30m]) > 2 and on (namespace, job, instance) clew_build_info
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrestarts
      - alert: ClewBug
        # The last line catches portions quarantined at startup, before the first scrape.
        expr: |
          increase(clew_distributor_panics_total[1h]) > 0
            or increase(clew_frontend_panics_total[1h]) > 0
            or increase(clew_ingester_quarantined_portions_total[1h]) > 0
            or clew_ingester_quarantined_portions_total > 0 unless clew_ingester_quarantined_portions_total offset 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} hit a bug: it panicked or quarantined data.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewbug

  - name: clew-writes
    rules:
      - alert: ClewWritesFailing
        expr: clew:write_errors:ratio_rate5m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of write requests are failing.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesfailing
      - alert: ClewNoWrites
        expr: clew_distributor_writable == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot write spans: too few ingesters are available.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewnowrites
      - alert: ClewWritesRefused
        expr: sum by (namespace, tenant, reason) (rate(clew_distributor_requests_refused_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Writes of tenant {{ $labels.tenant }} are being refused with a retryable error: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesrefused
      - alert: ClewWritesSlow
        expr: clew:push_seconds:p99_rate5m > 1 # pushes fail after 2 s (distributor.replication.timeout)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 push latency is {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesslow
      - alert: ClewSpansDiscarded
        expr: sum by (namespace, tenant, reason) (rate(clew_distributor_spans_rejected_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Spans of tenant {{ $labels.tenant }} are being discarded: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewspansdiscarded
      - alert: ClewCopiesDropped
        expr: sum by (namespace, target, reason) (rate(clew_distributor_forward_dropped_spans_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Spans forwarded to {{ $labels.target }} are being dropped: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewcopiesdropped

  - name: clew-ingesters
    rules:
      - alert: ClewLogNearlyFull
        expr: clew_ingester_log_bytes / clew_ingester_log_limit_bytes > 0.8
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The WAL of {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its size limit.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewlognearlyfull
      - alert: ClewDiskNearlyFull
        expr: clew_ingester_log_free_bytes < 4 * clew_ingester_log_reserved_bytes
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdisknearlyfull
      - alert: ClewMemoryNearlyFull
        expr: clew_ingester_live_bytes / clew_ingester_live_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Live spans of {{ $labels.instance }} use {{ $value | humanizePercentage }} of their memory budget.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewmemorynearlyfull
      - alert: ClewBlocksNotBuilt
        expr: increase(clew_ingester_block_failures_total[10m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot build blocks.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksnotbuilt
      - alert: ClewBlocksNotStored
        expr: clew_ingester_blocks_staged > 0 and increase(clew_ingester_add_failures_total[10m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} blocks that cannot be uploaded to the store.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksnotstored
      - alert: ClewLogDamaged
        expr: clew_ingester_log_damaged_ranges_total > 0
        labels: {severity: critical}
        annotations:
          summary: The WAL of {{ $labels.instance }} is corrupt; spans may be lost.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewlogdamaged

  - name: clew-store
    rules:
      - alert: ClewStoreFailing
        expr: clew:s3_errors:ratio_rate5m > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of requests to the bucket are failing.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewstorefailing
      - alert: ClewStoreUnavailable
        expr: sum by (namespace, scope) (clew_storage_breaker_open) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The circuit breaker of the bucket is open (scope {{ $labels.scope }}), so query results are incomplete.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewstoreunavailable
      - alert: ClewClockOff
        expr: abs(clew_storage_s3_clock_offset_seconds) > 60 or abs(clew_compactor_clock_offset_seconds) > 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the object store's by {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewclockoff
      - alert: ClewClockJumped
        expr: clew_compactor_clock_jump_seconds > 24 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} has jumped ahead by {{ $value | humanizeDuration }}, or Clew was down for that long. Check the clock. Within a day, the jump counts toward each retention that is longer, and toward the others after POST /clock/confirm.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewclockjumped
      - alert: ClewCompactionBehind
        expr: max by (namespace) (clew_compactor_debt_seconds) > 6 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Compaction has had a backlog for {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewcompactionbehind
      - alert: ClewDiskFullWithinADay
        expr: clew_compactor_disk_full_seconds < 24 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} will be full in {{ $value | humanizeDuration }}. compactor.retention_disk_percent deletes the oldest data instead of refusing pushes.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdiskfullwithinaday
      - alert: ClewDiskLimitUnreachable
        expr: clew_compactor_other_files_excess_bytes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Other files on the disk of {{ $labels.instance }} exceed compactor.retention_disk_percent by {{ $value | humanize1024 }}B, so the blocks cannot grow.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdisklimitunreachable
      - alert: ClewSettingDoubtful
        expr: clew_storage_doubtful_settings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A setting of {{ $labels.instance }} is a likely mistake, and is not used.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewsettingdoubtful
      - alert: ClewSizeLimitIgnored
        expr: clew_compactor_ignored_size_limits > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A limit on the size of blocks has no unit, so {{ $labels.instance }} ignores it.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewsizelimitignored
      - alert: ClewRetentionShortened
        expr: clew_compactor_retention_seconds < (clew_compactor_configured_retention_seconds < +Inf) / 2 or (clew_compactor_retention_seconds and clew_compactor_excess_bytes > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A size limit has shortened the retention of tenant {{ $labels.tenant }} to {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionshortened
      - alert: ClewRetentionHeld
        expr: clew_compactor_retention_held_settings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A retention setting of tenant {{ $labels.tenant }} is missing on {{ $labels.instance }}, so the value that the store has recorded applies.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionheld
      - alert: ClewRetentionRulesPending
        expr: clew_compactor_retention_rules_pending_timestamp_seconds - time()
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: In {{ $value | humanizeDuration }}, new retention settings will start to delete traces of tenant {{ $labels.tenant }} earlier than before.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionrulespending
      - alert: ClewRetentionRulesNotApplied
        expr: clew_compactor_retention_rules_invalid > 0 or min_over_time(clew_compactor_thinning_due_blocks[6h]) > 0 and clew_compactor_thinning_due_blocks >= clew_compactor_thinning_due_blocks offset 6h
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The file of retention rules on {{ $labels.instance }} is invalid, or its rules have made no progress for 6 hours.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewretentionrulesnotapplied
      - alert: ClewBlocksDamaged
        expr: max by (namespace) (clew_compactor_damaged_blocks) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} blocks cannot be read.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksdamaged
      - alert: ClewDeletionOverdue
        expr: sum by (namespace) (clew_compactor_overdue_deletions) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} deletions have missed their deadline.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdeletionoverdue

  - name: clew-reads
    rules:
      - alert: ClewQueriesFailing
        expr: clew:read_errors:ratio_rate5m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of queries are failing.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewqueriesfailing
      - alert: ClewQueriesSlow
        expr: clew:query_seconds:p99_rate5m > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The p99 query latency is {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewqueriesslow
      - alert: ClewAnswersIncomplete
        expr: sum by (namespace) (rate(clew_frontend_incomplete_answers_total{reason="failed"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Query results are incomplete because some data could not be read.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewanswersincomplete
      - alert: ClewGatewayFilesStale
        expr: clew_gateway_stale_files > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot load its changed tenants or roles file, and still uses the last valid version.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewgatewayfilesstale

  - name: clew-remote-write
    rules:
      - alert: ClewRemoteWriteBehind
        expr: |
          max by (namespace, target) (timestamp(clew_remote_write_reached_timestamp_seconds) - clew_remote_write_reached_timestamp_seconds) > 15 * 60
            or sum by (namespace, target) (label_replace(rate(clew_duty_restarts_total{duty=~"remote_write.+"}[5m]), "target", "$1", "duty", "remote_write.(.+)")) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Remote write to {{ $labels.target }} is behind, so it receives no new span metrics.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewremotewritebehind
      - alert: ClewRemoteWriteRefused
        expr: sum by (namespace, target, reason) (rate(clew_remote_write_dropped_samples_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Remote write samples for {{ $labels.target }} are being dropped: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewremotewriterefused

  - name: clew-rules
    rules:
      - alert: ClewRulesFailing
        expr: sum by (namespace, tenant) (clew_ruler_failing_rules) > 0 or max by (namespace) (clew_ruler_files_stale) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Rules{{ with $labels.tenant }} of {{ . }}{{ end }} cannot be read or evaluated.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrulesfailing
      - alert: ClewAlertsNotSent
        expr: |
          sum by (namespace) (rate(clew_ruler_notifications_total{result="failed"}[5m])) > 0
            unless sum by (namespace) (rate(clew_ruler_notifications_total{result="ok"}[5m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Clew's ruler cannot deliver alerts to any Alertmanager.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewalertsnotsent
      - alert: ClewDetectionStalled
        expr: sum by (namespace) (clew_frontend_findings_stalled_tenants{notifications="on"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Clew has not finished a round of detection for minutes, so incidents may page nobody.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewdetectionstalled
      - alert: ClewIncidentsNotStored
        expr: sum by (namespace) (clew_frontend_findings_stalled_tenants{notifications="off"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Clew has not finished a round of detection for minutes, for a tenant without notifications.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewincidentsnotstored
      - alert: ClewNotificationsNotDelivered
        expr: |
          max by (namespace) (min_over_time(clew_notify_pending[10m])) > 0
            or sum by (namespace) (increase(clew_notify_dropped_total{reason!="muted"}[30m])) > 0
            or sum by (namespace) (rate(clew_notify_store_failures_total[2m])) > 0
            or max by (namespace) (clew_notify_file_stale) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Clew cannot deliver notifications to Slack, PagerDuty or a webhook.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewnotificationsnotdelivered
