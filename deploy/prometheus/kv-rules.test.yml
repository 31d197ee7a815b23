# Run with `promtool test rules kv-rules.test.yml`. A series has one sample a minute. Most faults
# last for 30 minutes, and each check lists all alerts that fire at its time.
rule_files: [kv-rules.yml]
evaluation_interval: 1m

tests:
  - name: no target exports the metrics of kv
    interval: 1m
    input_series:
      - series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}'
        values: _x10 1x20
    promql_expr_test:
      - expr: &firing count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 4m
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="KvNoMetrics"}', value: 1 }
      - { expr: *firing, eval_time: 10m }

  - name: a disk that also holds the log hangs for three minutes
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x30' }
      - series: 'kv_alerts{instance="n1", code="KV_DISK_STALLED", severity="bad", scope="node", subject="n1"}'
        values: _ 1 1 1 stale
      - { series: 'kv_output_dropped_lines_total{instance="n1"}', values: '0 0 0 7x27' }
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="KvDiskStalled", code="KV_DISK_STALLED"}', value: 1 }
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="KvLogLinesDropped"}', value: 1 }
      - { expr: *firing, eval_time: 20m }

  - name: a certificate of one hour runs low, and is then revoked
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x30' }
      - series: 'kv_alerts{instance="n1", code="KV_CERT_EXPIRING", severity="warn", scope="node", subject="n1"}'
        values: 1x8 stale
      - series: 'kv_alerts{instance="n1", code="KV_CERT_INVALID", severity="bad", scope="node", subject="n1"}'
        values: _x9 1x9 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="KvCertificateNeedsRenewal", code="KV_CERT_EXPIRING"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="KvCertificateInvalid", code="KV_CERT_INVALID"}', value: 1 }
      - { expr: *firing, eval_time: 20m }

  - name: every node is gone
    interval: 1m
    input_series:
      - series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}'
        values: 1 stale _x28 1x10
      - series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}'
        values: 1 stale _x28 1x10
      - { series: 'up{instance="n1"}', values: '1 0+0x28 1x10' }
      - { series: 'up{instance="n2"}', values: '1 0+0x28 1x10' }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="KvClusterUnreachable"}', value: 1 }
      - expr: *firing
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="KvClusterUnreachable"}', value: 1 }
      - { expr: *firing, eval_time: 30m }

  - name: two of three nodes die, which pages once
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}'
        values: 1 stale _x28 1x10
      - series: 'kv_node_info{instance="n3", cluster="c", dc="dc1", node="n3"}'
        values: 1 stale _x28 1x10
      - { series: 'up{instance="n2"}', values: '1 0+0x28 1x10' }
      - { series: 'up{instance="n3"}', values: '1 0+0x28 1x10' }
      - { series: 'kv_cluster_nodes{instance="n1", state="down"}', values: '2x29 0+0x10' }
      - { series: 'kv_cluster_ranges_without_quorum{instance="n1"}', values: '384x29 0+0x10' }
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DOWN", severity="bad", scope="node", subject="n2"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DOWN", severity="bad", scope="node", subject="n3"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n1", code="KV_NO_VOTER_MAJORITY", severity="bad", scope="cluster", subject=""}'
        values: 1x29 stale
      - series: 'kv_namespace_operations_total{instance="n1", namespace="a", outcome="failed"}'
        values: 0+60x30 1800x20
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="KvRangesWithoutQuorum"}', value: 1 }
      - expr: *firing
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="KvRangesWithoutQuorum"}', value: 1 }
          - { labels: '{alertname="KvNodeDown", code="KV_NODE_DOWN"}', value: 1 }
      - { expr: *firing, eval_time: 30m }
      - { expr: *firing, eval_time: 36m }

  - name: one node is cut off, and reports that the others are down
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n3", cluster="c", dc="dc1", node="n3"}', values: '1x200' }
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DOWN", severity="bad", scope="node", subject="n3"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n2", code="KV_NODE_DOWN", severity="bad", scope="node", subject="n3"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n3", code="KV_NODE_DOWN", severity="bad", scope="node", subject="n1"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n3", code="KV_NO_VOTER_MAJORITY", severity="bad", scope="cluster", subject=""}'
        values: 1x89 stale
      - { series: 'kv_cluster_ranges_without_quorum{instance="n1"}', values: '0+0x90' }
      - { series: 'kv_cluster_ranges_without_quorum{instance="n2"}', values: '0+0x90' }
      - { series: 'kv_cluster_ranges_without_quorum{instance="n3"}', values: '384x89 0' }
      - { series: 'kv_cluster_ranges_degraded{instance="n1"}', values: '384x89 0' }
      - series: 'kv_coordinator_replica_late_seconds{instance="n1", replica="n3"}'
        values: 0+60x89 stale
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 89m
        exp_samples:
          - { labels: '{alertname="KvNodeDown", code="KV_NODE_DOWN"}', value: 1 }
      - { expr: *firing, eval_time: 90m }
    alert_rule_test:
      - eval_time: 5m
        alertname: KvNodeDown
        exp_alerts:
          - exp_labels: { cluster: c, code: KV_NODE_DOWN, severity: warning }
            exp_annotations:
              summary: Nodes of c are down
              description: 'KV_NODE_DOWN: node n3; see kv status.'
              runbook_url: docs/reference/incidents.md#a-node-is-down

  - name: the link between two data centres is cut, and then a node dies too
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n3", cluster="c", dc="dc2", node="n3"}', values: '1x200' }
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DOWN", severity="bad", scope="dc", subject="dc2"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n2", code="KV_NODE_DOWN", severity="bad", scope="dc", subject="dc2"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n3", code="KV_NODE_DOWN", severity="bad", scope="dc", subject="dc1"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n3", code="KV_NO_VOTER_MAJORITY", severity="bad", scope="cluster", subject=""}'
        values: 1x29 stale
      - { series: 'kv_cluster_ranges_without_quorum{instance="n3"}', values: '128x29 0+0x10' }
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DOWN", severity="bad", scope="node", subject="n2"}'
        values: _x20 1x9 stale
      - series: 'kv_namespace_operations_total{instance="n1", namespace="a", outcome="failed"}'
        values: 0+60x30 1800x20
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="KvDataCentreUnreachable", code="KV_NODE_DOWN"}', value: 1 }
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - { labels: '{alertname="KvDataCentreUnreachable", code="KV_NODE_DOWN"}', value: 1 }
          - { labels: '{alertname="KvRangesWithoutQuorum"}', value: 1 }
      - { expr: *firing, eval_time: 30m }

  - name: a rack with most voters dies
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DOWN", severity="bad", scope="rack", subject="r2"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n1", code="KV_NO_VOTER_MAJORITY", severity="bad", scope="cluster", subject=""}'
        values: 1x29 stale
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="KvRackUnreachable", code="KV_NODE_DOWN"}', value: 1 }
          - { labels: '{alertname="KvNoVoterMajority", code="KV_NO_VOTER_MAJORITY"}', value: 1 }
      - { expr: *firing, eval_time: 30m }

  - name: full disks refuse writes
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_cluster_ranges_read_only{instance="n1"}', values: '384x29 0' }
      - series: 'kv_alerts{instance="n1", code="KV_DISK_FULL", severity="bad", scope="node", subject="n1"}'
        values: 1x29 stale
      - series: 'kv_namespace_operations_total{instance="n1", namespace="a", outcome="failed"}'
        values: 0+60x30 1800x20
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="KvWritesRefused"}', value: 1 }
          - { labels: '{alertname="KvDiskFilling", code="KV_DISK_FULL"}', value: 1 }
      - { expr: *firing, eval_time: 30m }

  - name: one attempt in 100 is bad for ten minutes
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0+1000000x300
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0x60 10000+10000x9 100000x60
    promql_expr_test:
      - { expr: *firing, eval_time: 60m }
      - expr: *firing
        eval_time: 63m
        exp_samples:
          - { labels: '{alertname="KvErrorBudgetBurning"}', value: 1 }
      - { expr: *firing, eval_time: 103m }

  - name: the budget burns eight times too fast
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0+1000000x300
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0+80x60
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="KvErrorBudgetBurning"}', value: 1 }

  - name: the budget burns twice too fast
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0+1000000x300
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0+20x90
    promql_expr_test:
      - { expr: *firing, eval_time: 50m }
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="KvErrorBudgetShrinking"}', value: 1 }

  - name: the budget lasts
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0+1000000x300
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0+5x90
    promql_expr_test:
      - { expr: *firing, eval_time: 90m }

  - name: restarts reset the counters, and retries hide their failures
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0+6000x9 stale 0+6000x20
      - series: 'kv_availability_attempts_total{instance="n1", outcome="brief"}'
        values: 0+200x9 stale 0+200x20
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0x9 stale 0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - { expr: *firing, eval_time: 13m }
      - { expr: *firing, eval_time: 30m }

  - name: a cluster is idle, then one call fails, and later all of its few calls
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0x60
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0x10 5x19 10+5x20
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - { expr: *firing, eval_time: 14m }
      - expr: *firing
        eval_time: 36m
        exp_samples:
          - { labels: '{alertname="KvErrorBudgetBurning"}', value: 1 }

  - name: a lost quorum burns the budget, and pages only once
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x300' }
      - { series: 'kv_cluster_ranges_without_quorum{instance="n1"}', values: '9x9 0x80' }
      - series: 'kv_availability_attempts_total{instance="n1", outcome="good"}'
        values: 0+1000000x300
      - series: 'kv_availability_attempts_total{instance="n1", outcome="bad"}'
        values: 0+9000x10 90000x80
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="KvRangesWithoutQuorum"}', value: 1 }
      - { expr: *firing, eval_time: 15m }
      - { expr: *firing, eval_time: 40m }
      - { expr: *firing, eval_time: 80m }

  - name: operations fail in one namespace, while another has many rejections and few failures
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_namespace_operations_total{instance="n1", namespace="a", outcome="failed"}'
        values: 0+60x30 1800x20
      - series: 'kv_namespace_operations_total{instance="n1", namespace="b", outcome="rejected"}'
        values: 0+9000x50
      - series: 'kv_namespace_operations_total{instance="n1", namespace="b", outcome="failed"}'
        values: 0+60x50
    promql_expr_test:
      - { expr: *firing, eval_time: 5m }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="KvOperationsFailing"}', value: 1 }
      - { expr: *firing, eval_time: 35m }
    alert_rule_test:
      - eval_time: 10m
        alertname: KvOperationsFailing
        exp_alerts:
          - exp_labels: { cluster: c, severity: critical }
            exp_annotations:
              summary: Operations fail in c
              description: 'Failed operations by namespace: a 100%; b 0.6623%; see kv status.'
              runbook_url: docs/reference/incidents.md#operations-fail

  - name: a node is not scraped, until it is in maintenance
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}'
        values: 1 stale
      - { series: 'up{instance="n2"}', values: '1 0+0x50' }
      - { series: 'kv_cluster_nodes{instance="n1", state="maintenance"}', values: '0+0x29 1x20' }
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="KvNodeNotScraped"}', value: 1 }
      - { expr: *firing, eval_time: 30m }
    alert_rule_test:
      - eval_time: 11m
        alertname: KvNodeNotScraped
        exp_alerts:
          - exp_labels: { cluster: c, severity: warning }
            exp_annotations:
              summary: Prometheus cannot scrape nodes of c that are not down
              description: 'No metrics from: n2; see the targets in Prometheus.'
              runbook_url: docs/reference/incidents.md#prometheus-cannot-scrape-a-node

  - name: a node is removed from the targets
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}'
        values: 1 stale
      - { series: 'up{instance="n2"}', values: '1 stale' }
      - { series: 'kv_cluster_nodes{instance="n1", state="down"}', values: '0+0x30' }
    promql_expr_test:
      - { expr: *firing, eval_time: 30m }

  - name: a revoked node is refused and not ready
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_alerts{instance="n1", code="KV_LINK_REFUSED", severity="bad", scope="link", subject="n2"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_NOT_READY", severity="bad", scope="node", subject="n1"}'
        values: 1x89 stale
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 89m
        exp_samples:
          - { labels: '{alertname="KvLinkRefused", code="KV_LINK_REFUSED"}', value: 1 }
      - { expr: *firing, eval_time: 90m }

  - name: a replica and the operations are slow
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_coordinator_replica_late_seconds{instance="n1", replica="n2"}'
        values: 0+60x29 1x20
      - series: 'kv_coordinator_operation_seconds_bucket{instance="n1", le="0.01"}'
        values: 0+0x29 0+600x20
      - series: 'kv_coordinator_operation_seconds_bucket{instance="n1", le="1"}'
        values: 0+600x50
      - series: 'kv_coordinator_operation_seconds_bucket{instance="n1", le="+Inf"}'
        values: 0+600x50
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="KvNodeSlow"}', value: 1 }
          - { labels: '{alertname="KvOperationsSlow"}', value: 1 }
      - { expr: *firing, eval_time: 40m }

  - name: half of the forwarded writes are sent again, and later few
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_coordinator_forwarded_writes_total{instance="n1"}', values: '0+600x50' }
      - series: 'kv_coordinator_forward_resends_total{instance="n1"}'
        values: 0+300x29 9000+6x20
    promql_expr_test:
      - { expr: *firing, eval_time: 14m }
      - expr: *firing
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="KvForwardingFails"}', value: 1 }
      - { expr: *firing, eval_time: 40m }

  - name: one node of three reports each other alert
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n3", cluster="c", dc="dc1", node="n3"}', values: '1x200' }
      - series: 'kv_alerts{instance="n1", code="KV_CLUSTER_MISMATCH", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_CERT_EXPIRING", severity="bad"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_LINK_BROKEN", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_AWAITING_NODES", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_NOT_READY", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_RECOVERING", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_STORE_UNREADABLE", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_ROTTEN_COPIES", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_SEGMENTS_STUCK", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_DISK_LOW", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_DISK_PINNED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_CLOCK_SKEW", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_HEAL_BLOCKED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_PLAN_STALLED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_PLAN_PAUSED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_HINTS_PAUSED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_REPAIR_MARKED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_REPAIR_LATE", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_CLIENT_LIMIT", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_NODE_SLOW", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_LATENCY_HIGH", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_HOT_KEY", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_SCRUB_LATE", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_BACKLOG_GROWING", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_TOMBSTONES_PILE_UP", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_BACKUP_FAILED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_BACKUP_OVERDUE", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_CERT_NOT_LOADED", severity="warn"}'
        values: 1x89 stale
      - series: 'kv_alerts{instance="n1", code="KV_NODE_DRAINED", severity="warn"}'
        values: 1x89 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="KvCertificateExpiring", code="KV_CERT_EXPIRING"}', value: 1 }
      - expr: *firing
        eval_time: 89m
        exp_samples:
          - { labels: '{alertname="KvTwoClusters", code="KV_CLUSTER_MISMATCH"}', value: 1 }
          - { labels: '{alertname="KvCertificateExpiring", code="KV_CERT_EXPIRING"}', value: 1 }
          - { labels: '{alertname="KvLinkBroken", code="KV_LINK_BROKEN"}', value: 1 }
          - { labels: '{alertname="KvAwaitingNodes", code="KV_AWAITING_NODES"}', value: 1 }
          - { labels: '{alertname="KvStoreFailed", code="KV_NOT_READY"}', value: 1 }
          - { labels: '{alertname="KvStoreFailed", code="KV_RECOVERING"}', value: 1 }
          - { labels: '{alertname="KvIndexDamaged", code="KV_STORE_UNREADABLE"}', value: 1 }
          - { labels: '{alertname="KvRecordsCorrupt", code="KV_ROTTEN_COPIES"}', value: 1 }
          - { labels: '{alertname="KvRecordsCorrupt", code="KV_SEGMENTS_STUCK"}', value: 1 }
          - { labels: '{alertname="KvDiskFilling", code="KV_DISK_LOW"}', value: 1 }
          - { labels: '{alertname="KvDiskFilling", code="KV_DISK_PINNED"}', value: 1 }
          - { labels: '{alertname="KvClockWrong", code="KV_CLOCK_SKEW"}', value: 1 }
          - { labels: '{alertname="KvHealingBlocked", code="KV_HEAL_BLOCKED"}', value: 1 }
          - { labels: '{alertname="KvPlanStuck", code="KV_PLAN_STALLED"}', value: 1 }
          - { labels: '{alertname="KvPlanStuck", code="KV_PLAN_PAUSED"}', value: 1 }
          - { labels: '{alertname="KvHintsNotDelivered", code="KV_HINTS_PAUSED"}', value: 1 }
          - { labels: '{alertname="KvHintsNotDelivered", code="KV_REPAIR_MARKED"}', value: 1 }
          - { labels: '{alertname="KvRepairLate", code="KV_REPAIR_LATE"}', value: 1 }
          - { labels: '{alertname="KvClientLimit", code="KV_CLIENT_LIMIT"}', value: 1 }
          - { labels: '{alertname="KvNodeSlowerThanPeers", code="KV_NODE_SLOW"}', value: 1 }
          - { labels: '{alertname="KvLatencyAboveTarget", code="KV_LATENCY_HIGH"}', value: 1 }
          - { labels: '{alertname="KvHotKey", code="KV_HOT_KEY"}', value: 1 }
          - { labels: '{alertname="KvScrubLate", code="KV_SCRUB_LATE"}', value: 1 }
          - { labels: '{alertname="KvBacklogGrowing", code="KV_BACKLOG_GROWING"}', value: 1 }
          - { labels: '{alertname="KvTombstonesPileUp", code="KV_TOMBSTONES_PILE_UP"}', value: 1 }
          - { labels: '{alertname="KvBackupFailing", code="KV_BACKUP_FAILED"}', value: 1 }
          - { labels: '{alertname="KvBackupFailing", code="KV_BACKUP_OVERDUE"}', value: 1 }
          - {
              labels: '{alertname="KvCertificateNeedsRenewal", code="KV_CERT_NOT_LOADED"}',
              value: 1,
            }
          - { labels: '{alertname="KvOtherAlert", code="KV_NODE_DRAINED"}', value: 1 }
      - { expr: *firing, eval_time: 90m }

  - name: certificates expire within 30 days
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_node_info{instance="n2", cluster="c", dc="dc1", node="n2"}', values: '1x200' }
      - series: 'kv_alerts{instance="n1", code="KV_CERT_EXPIRING", severity="warn", scope="node", subject="n1"}'
        values: 1x29 stale
      - series: 'kv_alerts{instance="n2", code="KV_CERT_EXPIRING", severity="warn", scope="node", subject="n2"}'
        values: 1x29 stale
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="KvCertificateNeedsRenewal", code="KV_CERT_EXPIRING"}', value: 1 }
      - { expr: *firing, eval_time: 30m }
    alert_rule_test:
      - eval_time: 15m
        alertname: KvCertificateNeedsRenewal
        exp_alerts:
          - exp_labels: { cluster: c, code: KV_CERT_EXPIRING, severity: warning }
            exp_annotations:
              summary: A certificate of c expires soon or cannot be loaded
              description: 'KV_CERT_EXPIRING: node n1; node n2; see kv status.'
              runbook_url: docs/reference/incidents.md#certificates-expire-or-are-refused

  - name: one router is refused, and then the other dies
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - { series: 'kv_router_ready{instance="r1", cluster="c"}', values: '0x29 1x10' }
      - { series: 'kv_router_ready{instance="r2", cluster="c"}', values: '1x19 stale _x8 1x10' }
      - { series: 'up{instance="r2", cluster="c"}', values: '1x19 0x9 1x10' }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="KvRouterNotReady"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="KvNoRouterReady"}', value: 1 }
      - { expr: *firing, eval_time: 31m }
    alert_rule_test:
      - eval_time: 10m
        alertname: KvRouterNotReady
        exp_alerts:
          - exp_labels: { cluster: c, severity: warning }
            exp_annotations:
              summary: A router of c is not ready
              description: 'Not ready or not scraped: r1; see /readyz there.'
              runbook_url: docs/reference/incidents.md#a-router-is-not-ready

  - name: the workers of a router keep ending
    interval: 1m
    input_series:
      - { series: 'kv_node_info{instance="n1", cluster="c", dc="dc1", node="n1"}', values: '1x200' }
      - series: 'kv_router_worker_restarts_total{instance="r1", cluster="c"}'
        values: 0x15 1+1x5 6x30
    promql_expr_test:
      - { expr: *firing, eval_time: 16m }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvRouterWorkersFail"}', value: 1 }
      - { expr: *firing, eval_time: 40m }
