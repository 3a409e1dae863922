# Each cause makes its alert fire, and no other: promtool test rules deploy/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - interval: 30s
    input_series:
      - { series: 'up{job="halley"}', values: '1 1 0x60' }
    promql_expr_test:
      - { <<: &firing { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m }, exp_samples: [{ labels: '{alertname="HalleyDown"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_errors_total{code="READ_QUORUM_UNMET"}', values: '0+10x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyRequestsFail"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_errors_total{code="NO_MAJORITY"}', values: '0+10x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyRequestsFail"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_errors_total{code="CLASS_UNAVAILABLE"}', values: '0+10x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyRequestsFail"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_objects_short', values: '12x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyCopiesMissing"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_groups{state="lost"}', values: '3x60' }
      - { series: 'halley_groups_leaderless', values: '3x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyMajorityLost"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_groups{state="lost"}', values: '0x60' }
      - { series: 'halley_groups_leaderless', values: '3x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyGroupsLeaderless"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_groups{state="forming"}', values: '16x60' }
      - { series: 'halley_groups_leaderless', values: '0x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyGroupsLeaderless"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_storage_used_ratio', values: '0.95x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyStorageNearlyFull"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_storage_full_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyStorageRefuses"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_owners_full_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyStorageRefuses"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_stores_refused_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyDiskRefuses"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_stalled', values: '1x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyStalled"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_disk_free_bytes', values: '5e8x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyDiskNearlyFull"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_copies_damaged_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyDiskDamaged"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_seats_lost_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyDiskDamaged"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/objects/:key", le="0.5"}', values: '0+90x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/objects/:key", le="1"}', values: '0+100x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/objects/:key", le="+Inf"}', values: '0+100x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleySlow"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/ordered/:key", le="0.5"}', values: '0+90x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/ordered/:key", le="1"}', values: '0+100x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/ordered/:key", le="+Inf"}', values: '0+100x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleySlow"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/classes/:class/:id/:method", le="0.5"}', values: '0+90x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/classes/:class/:id/:method", le="1"}', values: '0+100x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{route="/v1/classes/:class/:id/:method", le="+Inf"}', values: '0+100x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleySlow"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_busy_clients_total', values: '0+10x60' }
      - { series: 'halley_sandbox_busy_total', values: '0x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyOverloaded"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_errors_total{code="BUSY"}', values: '0+10x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyOverloaded"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_http_connections', values: '1000x60' }
      - { series: 'halley_http_connections_allowed', values: '1024x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyConnectionsFull"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_outbox_oldest_seconds', values: '0+30x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyOutboxStuck"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_sends_failed_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleySendsFailed"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_runs_failed_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyRunsFailed"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_run_cleanups_failed_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyCleanupsFailed"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_outbox_failed{kind="webhook"}', values: '3x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleySendsKept"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_failed_sends_dropped_total', values: '0x35 1x25' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleySendsDropped"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_ticks_failed_total', values: '0+10x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyTimersFail"}', value: 1 }] }
  # A single timer of a class, at its longest pause.
  - interval: 1m
    input_series:
      - { series: 'halley_ticks_failed_total', values: '7 8x4 9x4 10x4 11x4 12x4' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyTimersFail"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_ticks_put_off_total', values: '0+10x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyTimersFail"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_clock_ahead_seconds', values: '-300x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyClockWrong"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_tls_certificate_expiry_timestamp_seconds', values: '86400x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyCertificateExpires"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_groups_short', values: '5x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyMembersMissing"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_ordered_timers_late_seconds', values: '0+30x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyTimersLate"}', value: 1 }] }
  - interval: 30s
    input_series:
      - { series: 'halley_backup_last_success_timestamp_seconds', values: '0x60' }
      - { series: 'halley_backup_interval_seconds', values: '60x60' }
    promql_expr_test:
      - { <<: *firing, exp_samples: [{ labels: '{alertname="HalleyBackupOld"}', value: 1 }] }

  # A healthy node causes none.
  - interval: 30s
    input_series:
      - { series: 'up{job="halley", instance="a"}', values: '1x60' }
      - { series: 'halley_http_errors_total{instance="a", code="READ_QUORUM_UNMET"}', values: '7x60' }
      - { series: 'halley_objects_short{instance="a"}', values: '0 5 0x60' }
      - { series: 'halley_stores_refused_total{instance="a"}', values: '3x60' }
      - { series: 'halley_disk_free_bytes{instance="a"}', values: '5e10x60' }
      - { series: 'halley_clock_ahead_seconds{instance="a"}', values: '0x60' }
      - { series: 'halley_tls_certificate_expiry_timestamp_seconds{instance="a"}', values: '7776000x60' }
      - { series: 'halley_tls_certificate_expiry_timestamp_seconds{instance="without-tls"}', values: '0x60' }
      - { series: 'halley_http_errors_total{instance="a", code="NOT_FOUND"}', values: '0+10x60' }
      - { series: 'halley_groups{instance="a", state="serving"}', values: '16x60' }
      - { series: 'halley_groups{instance="a", state="lost"}', values: '0x60' }
      - { series: 'halley_outbox_failed{instance="a", kind="message"}', values: '9x60' }
      - { series: 'halley_outbox_failed{instance="a", kind="webhook"}', values: '0x20 4x10 0x30' }
      - { series: 'halley_ticks_failed_total{instance="a"}', values: '0x10 1x50' }
      - { series: 'halley_backup_last_success_timestamp_seconds{instance="a"}', values: '0x60' }
      - { series: 'halley_backup_interval_seconds{instance="a"}', values: '0x60' }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 20m, exp_samples: [] }
