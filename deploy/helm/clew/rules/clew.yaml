# Alerts for Clew, and what they and dashboards share. Each alert has a section in
# docs/runbooks.md. All work with or without a label "namespace".
groups:
  - name: clew-recorded
    rules:
      # Shares of requests that failed by Clew's fault, or for want of room.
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
          summary: No process of Clew can be scraped.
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
          summary: 'Ingesters of zone {{ $labels.zone }} that do not answer: {{ $value }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewingesterdead
      - alert: ClewRestarts
        expr: changes(process_start_time_seconds[30m]) > 2 and on (namespace, job, instance) clew_build_info
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has started {{ $value }} times in half an hour.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewrestarts
      - alert: ClewBug
        # The last line is for what a start has met, before it was scraped.
        expr: |
          increase(clew_distributor_panics_total[1h]) > 0
            or increase(clew_frontend_panics_total[1h]) > 0
            or increase(clew_ingester_quarantined_portions_total[1h]) > 0
            or clew_ingester_quarantined_portions_total > 0 unless clew_ingester_quarantined_portions_total offset 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has met a bug.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewbug

  - name: clew-writes
    rules:
      - alert: ClewWritesFailing
        expr: clew:write_errors:ratio_rate5m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests with spans fail.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesfailing
      - alert: ClewNoWrites
        expr: clew_distributor_writable == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot write spans: too few ingesters take any.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewnowrites
      - alert: ClewWritesRefused
        expr: sum by (namespace, tenant, reason) (rate(clew_distributor_requests_refused_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Senders of tenant {{ $labels.tenant }} are told to wait: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesrefused
      - alert: ClewWritesSlow
        expr: clew:push_seconds:p99_rate5m > 1 # after 2 s they fail (distributor.replication.timeout)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One of a hundred pushes takes {{ $value | humanizeDuration }} or more.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewwritesslow
      - alert: ClewSpansDiscarded
        expr: sum by (namespace, tenant, reason) (rate(clew_distributor_spans_rejected_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Spans of tenant {{ $labels.tenant }} are discarded: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewspansdiscarded
      - alert: ClewCopiesDropped
        expr: sum by (namespace, target, reason) (rate(clew_distributor_forward_dropped_spans_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Copies for {{ $labels.target }} are dropped: {{ $labels.reason }}.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewcopiesdropped

  - name: clew-ingesters
    rules:
      - alert: ClewLogNearlyFull
        expr: clew_ingester_log_bytes / clew_ingester_log_limit_bytes > 0.8
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The log of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its budget.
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
          summary: Live spans of {{ $labels.instance }} take {{ $value | humanizePercentage }} of their budget.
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
          summary: '{{ $labels.instance }} has {{ $value }} blocks that cannot be put into the store.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksnotstored
      - alert: ClewLogDamaged
        expr: clew_ingester_log_damaged_ranges_total > 0
        labels: {severity: critical}
        annotations:
          summary: The log of {{ $labels.instance }} is damaged; spans may be lost.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewlogdamaged

  - name: clew-store
    rules:
      - alert: ClewStoreFailing
        expr: clew:s3_errors:ratio_rate5m > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to the bucket fail.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewstorefailing
      - alert: ClewStoreUnavailable
        expr: sum by (namespace, scope) (clew_storage_breaker_open) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The circuit breaker of the bucket is open (scope {{ $labels.scope }}), so query results are incomplete.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewstoreunavailable
      - alert: ClewClockOff
        expr: abs(clew_storage_s3_clock_offset_seconds) > 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off that of the bucket.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewclockoff
      - alert: ClewCompactionBehind
        expr: max by (namespace) (clew_compactor_debt_seconds) > 6 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Blocks have waited to be merged for {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewcompactionbehind
      - alert: ClewBlocksDamaged
        expr: max by (namespace) (clew_compactor_damaged_blocks) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} blocks cannot be read.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewblocksdamaged

  - name: clew-reads
    rules:
      - alert: ClewQueriesFailing
        expr: clew:read_errors:ratio_rate5m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the queries fail.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewqueriesfailing
      - alert: ClewQueriesSlow
        expr: clew:query_seconds:p99_rate5m > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One of a hundred queries takes {{ $value | humanizeDuration }} or more.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewqueriesslow
      - alert: ClewAnswersIncomplete
        expr: sum by (namespace) (rate(clew_frontend_incomplete_answers_total{reason="failed"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Answers lack what could not be read.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewanswersincomplete
      - alert: ClewGatewayFilesStale
        expr: clew_gateway_stale_files > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot use its files of tenants and roles as they are now.'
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
          summary: '{{ $labels.target }} gets no new metrics out of spans.'
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewremotewritebehind
      - alert: ClewRemoteWriteRefused
        expr: sum by (namespace, target, reason) (rate(clew_remote_write_dropped_samples_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Samples for {{ $labels.target }} are dropped: {{ $labels.reason }}.'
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
          summary: No Alertmanager takes the alerts of Clew's rules.
          runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewalertsnotsent
