# Each alert fires once: promtool test rules deploy/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - interval: 30s
    input_series:
      - { series: 'up{job="halley", instance="a"}', values: '1 1 0x60' }
      - { series: 'halley_http_errors_total{instance="a", code="READ_QUORUM_UNMET"}', values: '0+10x60' }
      - { series: 'halley_http_errors_total{instance="a", code="NOT_FOUND"}', values: '0+10x60' }
      - { series: 'halley_objects_short{instance="a"}', values: '12x60' }
      - { series: 'halley_stores_refused_total{instance="a"}', values: '0x10 1+1x50' }
      - { series: 'halley_disk_free_bytes{instance="a"}', values: '5e8x60' }
      - { series: 'halley_copies_damaged_total{instance="a"}', values: '0x10 1x50' }
      - { series: 'halley_http_request_duration_seconds_bucket{instance="a", route="/v1/objects/:key", le="0.5"}', values: '0+90x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{instance="a", route="/v1/objects/:key", le="1"}', values: '0+100x60' }
      - { series: 'halley_http_request_duration_seconds_bucket{instance="a", route="/v1/objects/:key", le="+Inf"}', values: '0+100x60' }
      - { series: 'halley_busy_clients_total{instance="a"}', values: '0+1x60' }
      - { series: 'halley_sandbox_busy_total{instance="a"}', values: '0x60' }
      - { series: 'halley_http_connections{instance="a"}', values: '1000x60' }
      - { series: 'halley_http_connections_allowed{instance="a"}', values: '1024x60' }
      - { series: 'halley_clock_ahead_seconds{instance="a"}', values: '-300x60' }
      - { series: 'halley_tls_certificate_expiry_timestamp_seconds{instance="a"}', values: '86400x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="HalleyDown"}', value: 1 }
          - { labels: '{alertname="HalleyRequestsFail"}', value: 1 }
          - { labels: '{alertname="HalleyCopiesMissing"}', value: 1 }
          - { labels: '{alertname="HalleyDiskRefuses"}', value: 1 }
          - { labels: '{alertname="HalleyDiskNearlyFull"}', value: 1 }
          - { labels: '{alertname="HalleyDiskDamaged"}', value: 1 }
          - { labels: '{alertname="HalleySlow"}', value: 1 }
          - { labels: '{alertname="HalleyOverloaded"}', value: 1 }
          - { labels: '{alertname="HalleyConnectionsFull"}', value: 1 }
          - { labels: '{alertname="HalleyClockWrong"}', value: 1 }
          - { labels: '{alertname="HalleyCertificateExpires"}', value: 1 }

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
    promql_expr_test:
      - { expr: ALERTS, eval_time: 20m, exp_samples: [] }
