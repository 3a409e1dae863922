# Alerts for Prometheus. Name this file in prometheus.yml, and let the job that scrapes the nodes be
# called halley:
#
#   rule_files: [alerts.yml]
#   scrape_configs:
#     - job_name: halley
#       static_configs: [{ targets: ['10.0.0.1:7070', '10.0.0.2:7070', '10.0.0.3:7070'] }]

groups:
  - name: halley
    rules:
      - alert: HalleyDown
        expr: up{job="halley"} == 0
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} does not answer. Start it again.'

      - alert: HalleyRequestsFail
        expr: sum by (code) (rate(halley_http_errors_total{code=~".*_QUORUM_UNMET|NO_REPLICA|NO_MAJORITY|FOUNDER_UNREACHABLE|CLASS_UNAVAILABLE|TIMEOUT|STORAGE_FAILED|INTERNAL"}[1m])) > 0
        for: 30s
        annotations:
          summary: 'Requests fail with {{ $labels.code }}. See "halley peers" and the logs.'

      - alert: HalleyCopiesMissing
        expr: max(halley_objects_short) > 0
        for: 15m
        annotations:
          summary: '{{ $value }} always-writable objects have fewer copies than they should, and the repair does not end. See "halley health".'

      - alert: HalleyMajorityLost
        expr: max(halley_groups{state="lost"}) > 0
        for: 1m
        annotations:
          summary: '{{ $value }} groups of ordered objects have no majority. Bring back the nodes that "halley health" names.'

      - alert: HalleyGroupsLeaderless
        expr: max(halley_groups_leaderless or halley_groups{state=~"electing|forming"}) > 0 unless max(halley_groups{state="lost"}) > 0
        for: 2m
        annotations:
          summary: '{{ $value }} groups of ordered objects have no leader that serves. See "halley groups".'

      - alert: HalleyMembersMissing
        expr: sum(halley_groups_short) > 0
        for: 15m
        annotations:
          summary: '{{ $value }} groups of ordered objects lack a member, and no node takes its place. See "halley health".'

      - alert: HalleyTimersLate
        expr: halley_ordered_timers_late_seconds > 60
        for: 5m
        annotations:
          summary: 'A timer of an ordered object is {{ $value | humanizeDuration }} late at {{ $labels.instance }}. See "halley status".'

      - alert: HalleyStorageNearlyFull
        expr: halley_storage_used_ratio > 0.9
        for: 5m
        annotations:
          summary: 'Objects take {{ $value | humanizePercentage }} of the allowed storage at {{ $labels.instance }}. Delete some, or raise --storage.'

      - alert: HalleyStorageRefuses
        expr: increase(halley_storage_full_total[5m]) > 0 or increase(halley_owners_full_total[5m]) > 0
        annotations:
          summary: '{{ $labels.instance }} refuses writes at a storage limit. Delete objects, or raise --storage or --owner-storage.'

      - alert: HalleyDiskRefuses
        expr: increase(halley_stores_refused_total[5m]) > 0
        annotations:
          summary: '{{ $labels.instance }} refuses writes, because a disk is full or broken. "halley health" says whose.'

      - alert: HalleyStalled
        expr: halley_stalled > 0
        for: 1m
        annotations:
          summary: 'The disk of {{ $labels.instance }} hangs, or its sandbox does not answer. "halley health" says which.'

      - alert: HalleyDiskNearlyFull
        expr: halley_disk_free_bytes < 1e9 or predict_linear(halley_disk_free_bytes[6h], 24 * 3600) < 0
        for: 10m
        annotations:
          summary: 'The disk of {{ $labels.instance }} is nearly full, or will be in a day.'

      - alert: HalleyDiskDamaged
        expr: increase(halley_copies_damaged_total[1h]) > 0 or increase(halley_seats_lost_total[1h]) > 0
        annotations:
          summary: '{{ $labels.instance }} has found damaged data. Replace its disk.'

      - alert: HalleySlow
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(halley_http_request_duration_seconds_bucket{route=~"/v1/(objects|ordered|owned)/:key|/v1/classes/:class/:id/:method"}[5m]))) > 0.5
        for: 5m
        annotations:
          summary: 'One request in a hundred takes {{ $value | humanizeDuration }} at {{ $labels.instance }}. The dashboard shows which part is slow.'

      - alert: HalleyOverloaded
        expr: rate(halley_busy_clients_total[5m]) + rate(halley_sandbox_busy_total[5m]) > 0 or sum without (code) (rate(halley_http_errors_total{code="BUSY"}[5m])) > 0
        for: 5m
        annotations:
          summary: '{{ $labels.instance }} refuses requests, because it has too many. Add nodes.'

      - alert: HalleyConnectionsFull
        expr: halley_http_connections > 0.9 * halley_http_connections_allowed
        for: 1m
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} connections, and soon takes no more.'

      - alert: HalleyOutboxStuck
        expr: halley_outbox_oldest_seconds > 900
        annotations:
          summary: 'A message or a webhook has waited for {{ $value | humanizeDuration }} at {{ $labels.instance }}. Check the destinations.'

      - alert: HalleySendsFailed
        expr: increase(halley_sends_failed_total[15m]) > 0
        annotations:
          summary: 'Messages or webhooks have failed for good at {{ $labels.instance }}. "halley failed list" shows them.'

      - alert: HalleySendsKept
        expr: halley_outbox_failed{kind!="message"} > 0
        for: 15m
        annotations:
          summary: 'Failed sends wait for an operator at {{ $labels.instance }}, and are dropped after seven days. See "halley failed list", and resend or discard them.'

      - alert: HalleySendsDropped
        expr: increase(halley_failed_sends_dropped_total[15m]) > 0
        annotations:
          summary: '{{ $labels.instance }} has no room for more failed sends, and drops the oldest. See "halley failed list".'

      - alert: HalleyRunsFailed
        expr: increase(halley_runs_failed_total[15m]) > 0
        annotations:
          summary: 'Runs of workflows have failed at {{ $labels.instance }}, and nothing retries them. "halley run list WORKFLOW --state failed" names them.'

      - alert: HalleyCleanupsFailed
        expr: increase(halley_run_cleanups_failed_total[15m]) > 0
        annotations:
          summary: 'Cleanups of runs have failed at {{ $labels.instance }}, so a refund may be missing. "halley run list WORKFLOW --state cleanup-failed" names them.'

      - alert: HalleyTimersFail
        expr: increase(halley_ticks_failed_total[10m]) > 0 or increase(halley_ticks_put_off_total[10m]) > 0
        for: 15m
        annotations:
          summary: 'Timers keep failing, or cannot run, at {{ $labels.instance }}. See "halley class status CLASS", "halley status" and "halley logs KEY".'

      - alert: HalleyClockWrong
        expr: halley_clock_ahead_seconds != 0
        for: 5m
        annotations:
          summary: 'The clock of {{ $labels.instance }} is {{ $value }} s ahead of most others. Set it.'

      - alert: HalleyCertificateExpires
        expr: (halley_tls_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 24 * 3600
        annotations:
          summary: 'The TLS certificate of {{ $labels.instance }} expires in less than 14 days, or has expired. Renew it.'

      - alert: HalleyBackupOld
        expr: time() - halley_backup_last_success_timestamp_seconds > 2 * (halley_backup_interval_seconds > 0)
        for: 15m
        annotations:
          summary: 'The last scheduled backup of {{ $labels.instance }} is older than two intervals, or there is none. "halley health" there says why.'
