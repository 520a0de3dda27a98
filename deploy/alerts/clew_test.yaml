# promtool test rules deploy/alerts/clew_test.yaml
rule_files: [../helm/clew/rules/clew.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster with occasional refusals and retries
    interval: 1m
    input_series:
      - {series: 'clew_build_info{instance="a"}', values: 1x60}
      - {series: 'process_start_time_seconds{instance="a"}', values: 5x30 6x30}
      - {series: 'clew_ingester_ring_live_members{role="ingester"}', values: 3x60}
      - {series: 'clew_ingester_ring_live_members{role="gateway"}', values: 0x60}
      - {series: 'clew_ingester_ring_members{zone="z",state="active"}', values: 3x60}
      - {series: 'clew_distributor_panics_total{instance="a"}', values: 0x60}
      - {series: 'clew_distributor_writable{instance="a"}', values: 1x30 0 1x29}
      - {series: 'clew_distributor_requests_total{door="otlp_grpc",code="OK"}', values: 0+6000x60}
      - {series: 'clew_distributor_requests_total{door="otlp_grpc",code="Unavailable"}', values: 0+60x60}
      - {series: 'clew_distributor_requests_total{door="otlp_http",code="400"}', values: 0+6000x60}
      - {series: 'clew_distributor_requests_refused_total{tenant="t",reason="log_bytes"}', values: 0x30 9x30}
      - {series: 'clew_distributor_push_seconds_bucket{le="1"}', values: 0+6000x60}
      - {series: 'clew_distributor_push_seconds_bucket{le="2"}', values: 0+6001x60}
      - {series: 'clew_distributor_push_seconds_bucket{le="+Inf"}', values: 0+6001x60}
      - {series: 'clew_ingester_log_bytes{instance="a"}', values: 79x60}
      - {series: 'clew_ingester_log_limit_bytes{instance="a"}', values: 100x60}
      - {series: 'clew_ingester_log_free_bytes{instance="a"}', values: 41x60}
      - {series: 'clew_ingester_log_reserved_bytes{instance="a"}', values: 10x60}
      - {series: 'clew_ingester_live_bytes{instance="a"}', values: 80x60}
      - {series: 'clew_ingester_live_limit_bytes{instance="a"}', values: 100x60}
      - {series: 'clew_ingester_blocks_staged{instance="a"}', values: 1x60}
      - {series: 'clew_ingester_add_failures_total{instance="a"}', values: 3x60}
      - {series: 'clew_ingester_log_damaged_ranges_total{instance="a"}', values: 0x60}
      - {series: 'clew_storage_s3_requests_total{operation="get",tenant="t"}', values: 0+100x60}
      - {series: 'clew_storage_s3_errors_total{operation="get",reason="busy"}', values: 0+5x60}
      - {series: 'clew_storage_s3_clock_offset_seconds{instance="a"}', values: -30x60}
      - {series: 'clew_storage_breaker_open{instance="a",scope="store"}', values: 0x20 1 0x40}
      - {series: 'clew_compactor_debt_seconds{instance="a"}', values: 20000x60}
      - {series: 'clew_compactor_clock_offset_seconds{instance="a"}', values: 30x60}
      - {series: 'clew_compactor_clock_jump_seconds{instance="a"}', values: 7200x60}
      - {series: 'clew_compactor_other_files_excess_bytes{instance="a"}', values: 0x60}
      - {series: 'clew_compactor_ignored_size_limits{instance="a"}', values: 0x60}
      - {series: 'clew_storage_doubtful_settings{instance="a"}', values: 0x60}
      - {series: 'clew_compactor_damaged_blocks{instance="a"}', values: 0x60}
      - {series: 'clew_compactor_overdue_deletions{instance="a"}', values: 0x60}
      - {series: 'clew_compactor_disk_full_seconds{instance="a"}', values: 90000x60}
      - {series: 'clew_compactor_retention_rules_invalid{instance="a"}', values: 0x60}
      - {series: 'clew_compactor_thinning_due_blocks{tenant="a"}', values: 3x60}
      - {series: 'clew_compactor_retention_seconds{tenant="a"}', values: 700x60}
      - {series: 'clew_compactor_configured_retention_seconds{tenant="a"}', values: 1200x60}
      - {series: 'clew_compactor_excess_bytes{tenant="a"}', values: 0x60}
      - {series: 'clew_compactor_retention_seconds{tenant="b"}', values: 700x60}
      - {series: 'clew_compactor_configured_retention_seconds{tenant="b"}', values: Inf+0x60}
      - {series: 'clew_frontend_request_seconds_count{status="200"}', values: 0+100x60}
      - {series: 'clew_frontend_request_seconds_count{status="404"}', values: 0+100x60}
      - {series: 'clew_frontend_request_seconds_count{status="500"}', values: 0+1x60}
      - {series: 'clew_frontend_incomplete_answers_total{reason="replaying"}', values: 0+9x60}
      - {series: 'clew_gateway_stale_files{instance="a"}', values: 0x60}
      - {series: 'clew_remote_write_reached_timestamp_seconds{target="mimir",tenant="t"}', values: -600+60x60}
      - {series: 'clew_remote_write_dropped_samples_total{target="mimir",tenant="t",reason="refused"}', values: 0x37 900x23}
      - {series: 'clew_duty_restarts_total{duty="remote_write.mimir"}', values: 0+1x60}
      - {series: 'clew_ruler_failing_rules{tenant="t"}', values: 0x40 1x20}
      - {series: 'clew_ruler_files_stale{instance="a"}', values: 0x60}
      - {series: 'clew_notify_dropped_total{reason="muted"}', values: 0+1x60}
      - {series: 'clew_frontend_findings_stalled_tenants{notifications="on"}', values: 0x9 1 0x50}
      - {series: 'clew_ruler_notifications_total{alertmanager="a",result="failed"}', values: 0+1x60}
      - {series: 'clew_ruler_notifications_total{alertmanager="b",result="ok"}', values: 0+1x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 45m
        exp_samples: []

  - name: a cluster in which everything fails
    interval: 1m
    input_series:
      - {series: 'clew_build_info{instance="a"}', values: 1x60}
      - {series: 'process_start_time_seconds{instance="a"}', values: 0+60x60}
      - {series: 'process_start_time_seconds{instance="of another program"}', values: 0+60x60}
      - {series: 'clew_ingester_ring_live_members{role="querier"}', values: 0x60}
      - {series: 'clew_ingester_ring_members{zone="z",state="dead"}', values: 1x60}
      - {series: 'clew_frontend_panics_total{instance="a"}', values: 0+1x60}
      - {series: 'clew_ingester_quarantined_portions_total{instance="a"}', values: 0+1x60}
      - {series: 'clew_distributor_writable{instance="a"}', values: 0x60}
      - {series: 'clew_distributor_requests_total{door="otlp_grpc",code="OK"}', values: 0+900x60}
      - {series: 'clew_distributor_requests_total{door="otlp_grpc",code="Unavailable"}', values: 0+50x60}
      - {series: 'clew_distributor_requests_total{door="otlp_http",code="429"}', values: 0+50x60}
      - {series: 'clew_distributor_requests_refused_total{tenant="t",reason="log_bytes"}', values: 0+1x60}
      - {series: 'clew_distributor_spans_rejected_total{tenant="t",reason="no_id"}', values: 0+1x60}
      - {series: 'clew_distributor_forward_dropped_spans_total{target="old",tenant="t",reason="queue"}', values: 0+1x60}
      - {series: 'clew_distributor_push_seconds_bucket{le="1"}', values: 0+90x60}
      - {series: 'clew_distributor_push_seconds_bucket{le="2"}', values: 0+100x60}
      - {series: 'clew_distributor_push_seconds_bucket{le="+Inf"}', values: 0+100x60}
      - {series: 'clew_ingester_log_bytes{instance="a"}', values: 81x60}
      - {series: 'clew_ingester_log_limit_bytes{instance="a"}', values: 100x60}
      - {series: 'clew_ingester_log_free_bytes{instance="a"}', values: 39x60}
      - {series: 'clew_ingester_log_reserved_bytes{instance="a"}', values: 10x60}
      - {series: 'clew_ingester_live_bytes{instance="a"}', values: 95x60}
      - {series: 'clew_ingester_live_limit_bytes{instance="a"}', values: 100x60}
      - {series: 'clew_ingester_block_failures_total{instance="a"}', values: 0+1x60}
      - {series: 'clew_ingester_blocks_staged{instance="a"}', values: 4x60}
      - {series: 'clew_ingester_add_failures_total{instance="a"}', values: 0+1x60}
      - {series: 'clew_ingester_log_damaged_ranges_total{instance="a"}', values: 1x60}
      - {series: 'clew_storage_s3_requests_total{operation="get",tenant="t"}', values: 0+100x60}
      - {series: 'clew_storage_s3_errors_total{operation="get",reason="away"}', values: 0+50x60}
      - {series: 'clew_storage_s3_clock_offset_seconds{instance="a"}', values: -90x60}
      - {series: 'clew_storage_breaker_open{instance="a",scope="store"}', values: 1x60}
      - {series: 'clew_compactor_debt_seconds{instance="a"}', values: 21601x60}
      - {series: 'clew_compactor_clock_offset_seconds{instance="a"}', values: -90x60}
      - {series: 'clew_compactor_clock_offset_seconds{instance="b"}', values: 90x60}
      - {series: 'clew_compactor_clock_jump_seconds{instance="a"}', values: 90000x60}
      - {series: 'clew_compactor_other_files_excess_bytes{instance="a"}', values: 1x60}
      - {series: 'clew_compactor_ignored_size_limits{instance="a"}', values: 1x60}
      - {series: 'clew_storage_doubtful_settings{instance="a"}', values: 1x60}
      - {series: 'clew_compactor_damaged_blocks{instance="a"}', values: 1x60}
      - {series: 'clew_compactor_overdue_deletions{instance="a"}', values: 1x60}
      - {series: 'clew_compactor_disk_full_seconds{instance="a"}', values: 80000x60}
      - {series: 'clew_compactor_retention_rules_invalid{instance="a"}', values: 1x60}
      - {series: 'clew_compactor_retention_held_settings{tenant="a"}', values: 1x60}
      - {series: 'clew_compactor_retention_rules_pending_timestamp_seconds{tenant="a"}', values: 86400x60}
      - {series: 'clew_compactor_retention_seconds{tenant="a"}', values: 500x60}
      - {series: 'clew_compactor_configured_retention_seconds{tenant="a"}', values: 1200x60}
      - {series: 'clew_compactor_retention_seconds{tenant="b"}', values: 700x60}
      - {series: 'clew_compactor_excess_bytes{tenant="b"}', values: 1x60}
      - {series: 'clew_frontend_request_seconds_count{status="200"}', values: 0+90x60}
      - {series: 'clew_frontend_request_seconds_count{status="504"}', values: 0+10x60}
      - {series: 'clew_frontend_request_seconds_bucket{le="10"}', values: 0+90x60}
      - {series: 'clew_frontend_request_seconds_bucket{le="30"}', values: 0+100x60}
      - {series: 'clew_frontend_request_seconds_bucket{le="+Inf"}', values: 0+100x60}
      - {series: 'clew_frontend_incomplete_answers_total{api="tempo",reason="failed"}', values: 0+1x60}
      - {series: 'clew_gateway_stale_files{instance="a"}', values: 1x60}
      - {series: 'clew_remote_write_reached_timestamp_seconds{target="mimir",tenant="t"}', values: 0x60}
      - {series: 'clew_remote_write_dropped_samples_total{target="mimir",tenant="t",reason="refused"}', values: 0+1x60}
      - {series: 'clew_duty_restarts_total{duty="remote_write.thanos"}', values: 0+12x60}
      - {series: 'clew_ruler_failing_rules{tenant="t"}', values: 1x60}
      - {series: 'clew_ruler_files_stale{instance="a"}', values: 1x60}
      - {series: 'clew_notify_pending{instance="a"}', values: 1x60}
      - {series: 'clew_frontend_findings_stalled_tenants{notifications="on"}', values: 0 1x59}
      - {series: 'clew_frontend_findings_stalled_tenants{notifications="off"}', values: 0 1x59}
      - {series: 'clew_ruler_notifications_total{alertmanager="a",result="failed"}', values: 0+1x60}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"}) # the alerts without a "for" duration
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="ClewBug"}', value: 1}
          - {labels: '{alertname="ClewLogDamaged"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ClewAlertsNotSent"}', value: 1}
          - {labels: '{alertname="ClewAnswersIncomplete"}', value: 1}
          - {labels: '{alertname="ClewBlocksDamaged"}', value: 1}
          - {labels: '{alertname="ClewBlocksNotBuilt"}', value: 1}
          - {labels: '{alertname="ClewBlocksNotStored"}', value: 1}
          - {labels: '{alertname="ClewBug"}', value: 1}
          - {labels: '{alertname="ClewClockJumped"}', value: 1}
          - {labels: '{alertname="ClewClockOff"}', value: 2}
          - {labels: '{alertname="ClewCompactionBehind"}', value: 1}
          - {labels: '{alertname="ClewCopiesDropped"}', value: 1}
          - {labels: '{alertname="ClewDeletionOverdue"}', value: 1}
          - {labels: '{alertname="ClewDetectionStalled"}', value: 1}
          - {labels: '{alertname="ClewDiskFullWithinADay"}', value: 1}
          - {labels: '{alertname="ClewDiskLimitUnreachable"}', value: 1}
          - {labels: '{alertname="ClewDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="ClewGatewayFilesStale"}', value: 1}
          - {labels: '{alertname="ClewIncidentsNotStored"}', value: 1}
          - {labels: '{alertname="ClewIngesterDead"}', value: 1}
          - {labels: '{alertname="ClewLogDamaged"}', value: 1}
          - {labels: '{alertname="ClewLogNearlyFull"}', value: 1}
          - {labels: '{alertname="ClewMemoryNearlyFull"}', value: 1}
          - {labels: '{alertname="ClewNoWrites"}', value: 1}
          - {labels: '{alertname="ClewNotificationsNotDelivered"}', value: 1}
          - {labels: '{alertname="ClewQueriesFailing"}', value: 1}
          - {labels: '{alertname="ClewQueriesSlow"}', value: 1}
          - {labels: '{alertname="ClewRemoteWriteBehind"}', value: 2}
          - {labels: '{alertname="ClewRemoteWriteRefused"}', value: 1}
          - {labels: '{alertname="ClewRestarts"}', value: 1}
          - {labels: '{alertname="ClewRetentionHeld"}', value: 1}
          - {labels: '{alertname="ClewRetentionRulesNotApplied"}', value: 1}
          - {labels: '{alertname="ClewRetentionRulesPending"}', value: 1}
          - {labels: '{alertname="ClewRetentionShortened"}', value: 2}
          - {labels: '{alertname="ClewRoleMissing"}', value: 1}
          - {labels: '{alertname="ClewRulesFailing"}', value: 2}
          - {labels: '{alertname="ClewSettingDoubtful"}', value: 1}
          - {labels: '{alertname="ClewSizeLimitIgnored"}', value: 1}
          - {labels: '{alertname="ClewSpansDiscarded"}', value: 1}
          - {labels: '{alertname="ClewStoreFailing"}', value: 1}
          - {labels: '{alertname="ClewStoreUnavailable"}', value: 1}
          - {labels: '{alertname="ClewWritesFailing"}', value: 1}
          - {labels: '{alertname="ClewWritesRefused"}', value: 1}
          - {labels: '{alertname="ClewWritesSlow"}', value: 1}
    alert_rule_test:
      - alertname: ClewLogNearlyFull
        eval_time: 4m # before its "for" of 5m has passed
        exp_alerts: []
      - alertname: ClewLogNearlyFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: The WAL of a is at 81% of its size limit.
              runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewlognearlyfull
      - alertname: ClewIngesterDead
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, zone: z}
            exp_annotations:
              summary: 'Unresponsive ingesters in zone z: 1.'
              runbook_url: https://github.com/clewtrace/clew/blob/main/docs/runbooks.md#clewingesterdead

  - name: a bug at startup, before the first scrape
    interval: 1m
    input_series:
      - {series: 'clew_build_info{instance="a"}', values: 1x120}
      - {series: 'clew_ingester_quarantined_portions_total{instance="a"}', values: _x10 1x110}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ClewBug"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 75m
        exp_samples: []

  - name: no process is scraped
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ClewAbsent"}', value: 1}
