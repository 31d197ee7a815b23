# Alert rules for kv. They need no particular job name. Only routers need a target label, `cluster`.
#
# - Every alert is about a whole cluster, and its description names the nodes. A fault therefore
#   raises one alert, however many nodes report it.
# - `critical` is for paging: clients are affected, or soon will be. An alert that follows from
#   another critical one waits for it through `ALERTS`, so keep the rules in one group and in order.
# - `runbook_url` is a path in the repository. Put the address of your copy before it.
#
# After a change, run `promtool test rules kv-rules.test.yml`.
groups:
  - name: kv
    rules:
      # The identity of each target, kept while the target is down.
      - record: instance:kv_node_info:last
        expr: kv_node_info or on (job, instance) (instance:kv_node_info:last and on (job, instance) up)

      # The alerts of `kv status` that any node reports. Only a node itself knows about its disk.
      - record: cluster:kv_alerts:any
        expr: |
          max by (cluster, code, severity, scope, subject) (
            kv_alerts * on (job, instance) group_left (cluster) kv_node_info
          )

      # Those that at least half of the nodes of a data centre report. One node that is cut off
      # reports that all others are down.
      - record: cluster:kv_alerts:agreed
        expr: |
          cluster:kv_alerts:any and on (cluster, code, severity, scope, subject) (
            count by (cluster, dc, code, severity, scope, subject) (
              kv_alerts * on (job, instance) group_left (cluster, dc) kv_node_info
            ) / on (cluster, dc) group_left count by (cluster, dc) (kv_node_info) >= 0.5
          )

      - record: namespace:kv_namespace_operations_failed:ratio_rate2m
        expr: |
          sum by (cluster, namespace) (
            rate(kv_namespace_operations_total{outcome="failed"}[2m])
              * on (job, instance) group_left (cluster) kv_node_info
          ) / sum by (cluster, namespace) (
            rate(kv_namespace_operations_total[2m])
              * on (job, instance) group_left (cluster) kv_node_info
          )

      # The error budget of 99.999 %. Long windows add up this rate, so their cost does not grow with the nodes.
      - record: cluster:kv_availability_attempts:rate2m
        expr: |
          sum by (cluster, outcome) (
            rate(kv_availability_attempts_total{outcome=~"good|bad"}[2m])
              * on (job, instance) group_left (cluster) instance:kv_node_info:last
          )
      - record: cluster:kv_availability_attempts:increase
        expr: 60 * sum_over_time(cluster:kv_availability_attempts:rate2m[5m:1m])
        labels: { window: 5m }
      - record: cluster:kv_availability_attempts:increase
        expr: 60 * sum_over_time(cluster:kv_availability_attempts:rate2m[30m:1m])
        labels: { window: 30m }
      - record: cluster:kv_availability_attempts:increase
        expr: 60 * sum_over_time(cluster:kv_availability_attempts:rate2m[1h:1m])
        labels: { window: 1h }
      - record: cluster:kv_availability_attempts:increase
        expr: 60 * sum_over_time(cluster:kv_availability_attempts:rate2m[6h:1m])
        labels: { window: 6h }
      - record: cluster:kv_availability_attempts:increase
        expr: 60 * sum_over_time(cluster:kv_availability_attempts:rate2m[3d:1m])
        labels: { window: 3d }

      # At 1, the budget lasts exactly. For another target, change 0.00001.
      - record: cluster:kv_error_budget:burn_rate
        expr: |
          sum by (cluster, window) (cluster:kv_availability_attempts:increase{outcome="bad"})
            / (sum by (cluster, window) (cluster:kv_availability_attempts:increase) > 0) / 0.00001

      # With little traffic, the attempts of one failed call would exceed every threshold.
      - record: cluster:kv_error_budget:significant_burn_rate
        expr: |
          cluster:kv_error_budget:burn_rate
            and on (cluster, window) cluster:kv_availability_attempts:increase{outcome="bad"} >= 20

      # Whether each router is ready. It is 0 while the target is down.
      - record: instance:kv_router_ready:last
        expr: |
          kv_router_ready or on (job, instance) (0 * instance:kv_router_ready:last and on (job, instance) up)

      # Critical alerts.

      - alert: KvNoMetrics
        expr: absent(instance:kv_node_info:last)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Prometheus knows no kv node
          description: No target exports kv_node_info, so no other kv alert can fire.
          runbook_url: docs/reference/incidents.md#prometheus-cannot-scrape-a-node

      - alert: KvClusterUnreachable
        expr: count by (cluster) (instance:kv_node_info:last) unless on (cluster) kv_node_info
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No node of {{ $labels.cluster }} responds
          description: Prometheus gets no metrics from any of its {{ $value }} nodes.
          runbook_url: docs/reference/incidents.md#prometheus-cannot-scrape-a-node

      - alert: KvNoRouterReady
        expr: |
          max by (cluster) (instance:kv_router_ready:last) == 0
            unless on (cluster) ALERTS{alertname="KvClusterUnreachable"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No router of {{ $labels.cluster }} is ready
          description: Programs that connect through a router cannot reach the cluster.
          runbook_url: docs/reference/incidents.md#a-router-is-not-ready

      - alert: KvDataCentreUnreachable
        expr: sum by (cluster, code) (cluster:kv_alerts:agreed{code="KV_NODE_DOWN", scope="dc"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A data centre of {{ $labels.cluster }} is unreachable
          description: &agreed >-
            {{ $labels.code }}:
            {{- range query (printf "topk(10, cluster:kv_alerts:agreed{cluster=%q,code=%q})" $labels.cluster $labels.code) | sortByLabel "subject" }}
            {{ .Labels.scope }}{{ with .Labels.subject }} {{ . }}{{ end }};{{ end }} see kv status.
          runbook_url: docs/reference/incidents.md#a-data-centre-or-rack-is-unreachable

      # A lost data centre explains the missing quorums, until something else fails too.
      - alert: KvRangesWithoutQuorum
        expr: |
          max by (cluster) (quantile by (cluster, dc) (0.5,
            kv_cluster_ranges_without_quorum * on (job, instance) group_left (cluster, dc) kv_node_info
          )) > 0 unless on (cluster) (
            ALERTS{alertname="KvDataCentreUnreachable"}
              unless on (cluster) cluster:kv_alerts:agreed{code="KV_NODE_DOWN", scope!="dc"}
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Ranges of {{ $labels.cluster }} have no quorum
          description: >-
            Operations at a quorum level fail in {{ $value | printf "%.0f" }} ranges. The nodes report:
            {{- range query (printf "topk(10, cluster:kv_alerts:agreed{cluster=%q,severity='bad'})" $labels.cluster) | sortByLabel "subject" }}
            {{ .Labels.code }}{{ with .Labels.subject }} {{ . }}{{ end }};{{ end }} see kv status.
          runbook_url: docs/reference/incidents.md#ranges-have-no-quorum

      - alert: KvWritesRefused
        expr: |
          max by (cluster) (quantile by (cluster, dc) (0.5,
            kv_cluster_ranges_read_only * on (job, instance) group_left (cluster, dc) kv_node_info
          )) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Full disks make {{ $labels.cluster }} refuse writes
          description: Writes at a quorum level fail in {{ $value | printf "%.0f" }} ranges.
          runbook_url: docs/reference/incidents.md#the-disk-is-nearly-full

      - alert: KvNoVoterMajority
        expr: |
          sum by (cluster, code) (cluster:kv_alerts:agreed{code="KV_NO_VOTER_MAJORITY"})
            unless on (cluster) ALERTS{alertname=~"KvRangesWithoutQuorum|KvDataCentreUnreachable"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Most voters of {{ $labels.cluster }} are down
          description: Nodes cannot join or be replaced, and namespaces cannot change.
          runbook_url: docs/reference/incidents.md#most-voters-are-lost

      - alert: KvOperationsFailing
        expr: |
          count by (cluster) (namespace:kv_namespace_operations_failed:ratio_rate2m > 0.05)
            unless on (cluster)
            ALERTS{alertname=~"KvRangesWithoutQuorum|KvWritesRefused|KvDataCentreUnreachable"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Operations fail in {{ $labels.cluster }}
          description: >-
            Failed operations by namespace:
            {{- range query (printf "topk(10, namespace:kv_namespace_operations_failed:ratio_rate2m{cluster=%q} > 0)" $labels.cluster) }}
            {{ .Labels.namespace }} {{ .Value | humanizePercentage }};{{ end }} see kv status.
          runbook_url: docs/reference/incidents.md#operations-fail

      # 2 % of the budget of 30 days in an hour, or 5 % in six. The short windows end the alert. An
      # outage that has paged under its own name does not page again while it leaves those windows.
      - alert: KvErrorBudgetBurning
        expr: |
          max by (cluster) (
            cluster:kv_error_budget:significant_burn_rate{window="1h"} > 14.4
              and on (cluster) cluster:kv_error_budget:burn_rate{window="5m"} > 14.4
            or cluster:kv_error_budget:significant_burn_rate{window="6h"} > 6
              and on (cluster) cluster:kv_error_budget:burn_rate{window="30m"} > 6
          ) unless on (cluster) (
            ALERTS{alertname=~"KvClusterUnreachable|KvDataCentreUnreachable|KvRangesWithoutQuorum|KvWritesRefused|KvOperationsFailing"}
            or last_over_time(ALERTS{alertstate="firing", alertname=~"KvClusterUnreachable|KvDataCentreUnreachable|KvRangesWithoutQuorum|KvWritesRefused|KvOperationsFailing"}[35m])
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Failures quickly spend the error budget of {{ $labels.cluster }}
          description: &burn Attempts fail {{ $value | printf "%.1f" }} times as often as 99.999 % allows.
          runbook_url: docs/reference/incidents.md#the-error-budget-is-burning

      - alert: KvTwoClusters
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_CLUSTER_MISMATCH"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Nodes of {{ $labels.cluster }} have met another cluster
          description: &any >-
            {{ $labels.code }}:
            {{- range query (printf "topk(10, cluster:kv_alerts:any{cluster=%q,code=%q})" $labels.cluster $labels.code) | sortByLabel "subject" }}
            {{ .Labels.scope }}{{ with .Labels.subject }} {{ . }}{{ end }};{{ end }} see kv status.
          runbook_url: docs/reference/incidents.md#there-are-two-clusters

      # The nodes scale the notice to each certificate's lifetime, so it may be only minutes.
      - alert: KvCertificateExpiring
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_CERT_EXPIRING", severity="bad"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A certificate of {{ $labels.cluster }} has expired or is about to
          description: *any
          runbook_url: docs/reference/incidents.md#certificates-expire-or-are-refused

      # Warnings: the cluster serves its clients, but needs attention.

      - alert: KvNodeDown
        expr: sum by (cluster, code) (cluster:kv_alerts:agreed{code="KV_NODE_DOWN", scope=~"node|host"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nodes of {{ $labels.cluster }} are down
          description: *agreed
          runbook_url: docs/reference/incidents.md#a-node-is-down

      # 10 % of the budget of 30 days in three days.
      - alert: KvErrorBudgetShrinking
        expr: |
          max by (cluster) (
            cluster:kv_error_budget:significant_burn_rate{window="3d"} > 1
              and on (cluster) cluster:kv_error_budget:burn_rate{window="6h"} > 1
          ) unless on (cluster) last_over_time(ALERTS{alertstate="firing", alertname=~"Kv.*", severity="critical"}[6h])
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Failures slowly spend the error budget of {{ $labels.cluster }}
          description: *burn
          runbook_url: docs/reference/incidents.md#the-error-budget-is-burning

      - alert: KvRackUnreachable
        expr: sum by (cluster, code) (cluster:kv_alerts:agreed{code="KV_NODE_DOWN", scope="rack"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A rack of {{ $labels.cluster }} is unreachable
          description: *agreed
          runbook_url: docs/reference/incidents.md#a-data-centre-or-rack-is-unreachable

      - alert: KvLinkBroken
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_LINK_BROKEN"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nodes of {{ $labels.cluster }} are up, but some peers cannot dial them
          description: *any
          runbook_url: docs/reference/incidents.md#nodes-cannot-dial-each-other

      - alert: KvLinkRefused
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_LINK_REFUSED"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nodes of {{ $labels.cluster }} refuse each other
          description: *any
          runbook_url: docs/reference/incidents.md#nodes-refuse-each-other

      - alert: KvNodeNotScraped
        expr: |
          count by (cluster) (instance:kv_node_info:last unless on (job, instance) kv_node_info)
            > on (cluster) min by (cluster) (
              sum by (job, instance) (kv_cluster_nodes{state=~"down|maintenance"})
                * on (job, instance) group_left (cluster) kv_node_info
            )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot scrape nodes of {{ $labels.cluster }} that are not down
          description: >-
            No metrics from:
            {{- range query (printf "topk(10, instance:kv_node_info:last{cluster=%q} unless on (job, instance) kv_node_info)" $labels.cluster) | sortByLabel "node" }}
            {{ .Labels.node }};{{ end }} see the targets in Prometheus.
          runbook_url: docs/reference/incidents.md#prometheus-cannot-scrape-a-node

      - alert: KvAwaitingNodes
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_AWAITING_NODES"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The new cluster {{ $labels.cluster }} refuses writes until more nodes join
          description: *any
          runbook_url: docs/reference/incidents.md#a-new-cluster-waits-for-nodes

      - alert: KvStoreFailed
        expr: |
          sum by (cluster, code) (cluster:kv_alerts:any{code=~"KV_NOT_READY|KV_RECOVERING"})
            unless on (cluster) ALERTS{alertname=~"KvLinkRefused|KvCertificateInvalid"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Nodes of {{ $labels.cluster }} do not serve all of their data
          description: *any
          runbook_url: docs/reference/incidents.md#the-store-has-failed

      - alert: KvDiskStalled
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_DISK_STALLED"})
        labels: { severity: warning }
        annotations:
          summary: Disks of {{ $labels.cluster }} have stalled
          description: *any
          runbook_url: docs/reference/incidents.md#the-disk-has-stalled

      - alert: KvIndexDamaged
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_STORE_UNREADABLE"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nodes of {{ $labels.cluster }} cannot read their store
          description: *any
          runbook_url: docs/reference/incidents.md#the-index-is-damaged

      - alert: KvRecordsCorrupt
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code=~"KV_ROTTEN_COPIES|KV_SEGMENTS_STUCK"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nodes of {{ $labels.cluster }} have found corrupt records
          description: *any
          runbook_url: docs/reference/incidents.md#records-are-corrupt

      - alert: KvDiskFilling
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code=~"KV_DISK_FULL|KV_DISK_LOW|KV_DISK_PINNED"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Disks of {{ $labels.cluster }} are full or nearly full
          description: *any
          runbook_url: docs/reference/incidents.md#the-disk-is-nearly-full

      - alert: KvClockWrong
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_CLOCK_SKEW"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Clocks of {{ $labels.cluster }} are wrong
          description: *any
          runbook_url: docs/reference/incidents.md#a-clock-is-wrong

      - alert: KvHealingBlocked
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_HEAL_BLOCKED"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A dead node of {{ $labels.cluster }} needs an operator
          description: *any
          runbook_url: docs/reference/incidents.md#a-node-is-permanently-lost

      - alert: KvPlanStuck
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code=~"KV_PLAN_STALLED|KV_PLAN_PAUSED"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The plan of {{ $labels.cluster }} moves no data
          description: *any
          runbook_url: docs/reference/incidents.md#a-plan-is-stuck-or-slow

      - alert: KvHintsNotDelivered
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code=~"KV_HINTS_PAUSED|KV_REPAIR_MARKED"})
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Replicas of {{ $labels.cluster }} lack writes
          description: *any
          runbook_url: docs/reference/incidents.md#hints-are-not-delivered

      - alert: KvRepairLate
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_REPAIR_LATE"})
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Repair is late in {{ $labels.cluster }}
          description: *any
          runbook_url: docs/reference/incidents.md#repair-is-late

      - alert: KvScrubLate
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_SCRUB_LATE"})
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The scrub is late in {{ $labels.cluster }}
          description: *any
          runbook_url: docs/reference/incidents.md#the-scrub-is-late

      - alert: KvBacklogGrowing
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_BACKLOG_GROWING"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Upkeep falls behind in {{ $labels.cluster }}
          description: *any
          runbook_url: docs/reference/incidents.md#a-backlog-grows

      - alert: KvTombstonesPileUp
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_TOMBSTONES_PILE_UP"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Tombstones take more space than the live data in {{ $labels.cluster }}
          description: *any
          runbook_url: docs/reference/incidents.md#tombstones-pile-up

      - alert: KvClientLimit
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_CLIENT_LIMIT"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A node of {{ $labels.cluster }} is near its limit on clients
          description: *any
          runbook_url: docs/reference/incidents.md#a-node-has-too-many-clients

      - alert: KvNodeSlowerThanPeers
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_NODE_SLOW"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A node of {{ $labels.cluster }} stays much slower than its peers
          description: kv latency names the cause.
          runbook_url: docs/reference/incidents.md#a-node-is-slow

      - alert: KvLatencyAboveTarget
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_LATENCY_HIGH"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The p99 of {{ $labels.cluster }} stays above its target
          description: kv latency names the cause.
          runbook_url: docs/reference/incidents.md#latency-is-high

      - alert: KvHotKey
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_HOT_KEY"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A key is hot in {{ $labels.cluster }}
          description: *any
          runbook_url: docs/reference/incidents.md#a-key-is-hot

      - alert: KvBackupFailing
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code=~"KV_BACKUP_FAILED|KV_BACKUP_OVERDUE"})
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The scheduled backup of {{ $labels.cluster }} fails or is overdue
          description: *any
          runbook_url: docs/reference/incidents.md#backups-fail

      - alert: KvCertificateNeedsRenewal
        expr: |
          sum by (cluster, code) (
            cluster:kv_alerts:any{code=~"KV_CERT_EXPIRING|KV_CERT_NOT_LOADED", severity="warn"}
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.cluster }} expires soon or cannot be loaded
          description: *any
          runbook_url: docs/reference/incidents.md#certificates-expire-or-are-refused

      - alert: KvCertificateInvalid
        expr: sum by (cluster, code) (cluster:kv_alerts:any{code="KV_CERT_INVALID"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.cluster }} is revoked or not valid yet
          description: *any
          runbook_url: docs/reference/incidents.md#certificates-expire-or-are-refused

      - alert: KvNodeSlow
        expr: |
          count by (cluster) (max by (cluster, replica) (
            kv_coordinator_replica_late_seconds * on (job, instance) group_left (cluster) kv_node_info
          ) > 60) unless on (cluster) (
            (kv_cluster_ranges_degraded + kv_cluster_ranges_without_quorum > 0)
              * on (job, instance) group_left (cluster) kv_node_info
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Replicas of {{ $labels.cluster }} stay slow
          description: >-
            Coordinators work around {{ $value }} of its nodes;
            kv latency names them.
          runbook_url: docs/reference/incidents.md#a-node-is-slow

      - alert: KvForwardingFails
        expr: |
          sum by (cluster) (
            rate(kv_coordinator_forward_resends_total[5m])
              * on (job, instance) group_left (cluster) kv_node_info
          ) > 0.1 * sum by (cluster) (
            rate(kv_coordinator_forwarded_writes_total[5m])
              * on (job, instance) group_left (cluster) kv_node_info
          ) unless on (cluster) cluster:kv_alerts:any{code=~"KV_NODE_DOWN|KV_LINK_BROKEN"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Writes of {{ $labels.cluster }} cross between data centres more than once
          description: >-
            {{ $value | humanize }} extra copies are sent each second, because forwarders fail or are slow.
          runbook_url: docs/reference/incidents.md#a-node-is-slow

      - alert: KvRouterNotReady
        expr: |
          count by (cluster) (instance:kv_router_ready:last == 0)
            unless on (cluster) ALERTS{alertname=~"KvNoRouterReady|KvClusterUnreachable"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A router of {{ $labels.cluster }} is not ready
          description: >-
            Not ready or not scraped:
            {{- range query (printf "topk(10, instance:kv_router_ready:last{cluster=%q} == 0)" $labels.cluster) | sortByLabel "instance" }}
            {{ .Labels.instance }};{{ end }} see /readyz there.
          runbook_url: docs/reference/incidents.md#a-router-is-not-ready

      - alert: KvRouterWorkersFail
        expr: sum by (cluster) (increase(kv_router_worker_restarts_total[15m])) > 2
        labels: { severity: warning }
        annotations:
          summary: Workers of the routers of {{ $labels.cluster }} keep ending
          description: Routers replaced {{ $value | printf "%.0f" }} workers in 15 minutes; see their logs.
          runbook_url: docs/reference/incidents.md#a-router-is-not-ready

      - alert: KvLogLinesDropped
        expr: |
          sum by (cluster) (
            increase(kv_output_dropped_lines_total[15m]) * on (job, instance) group_left (cluster) kv_node_info
              or on (job, instance) increase(kv_output_dropped_lines_total{cluster!=""}[15m])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: Nodes or routers of {{ $labels.cluster }} drop log lines
          description: Their output is blocked, full or closed; kv_output_dropped_lines_total names them.
          runbook_url: docs/reference/incidents.md#log-lines-are-dropped

      # Set the limit to your own target. Operations across data centres take a round trip or more.
      - alert: KvOperationsSlow
        expr: |
          histogram_quantile(0.99, sum by (cluster, le) (
            sum by (job, instance, le) (rate(kv_coordinator_operation_seconds_bucket[5m]))
              * on (job, instance) group_left (cluster) kv_node_info
          )) > 0.25
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Operations are slow in {{ $labels.cluster }}
          description: The 99th percentile is {{ $value | humanizeDuration }}.
          runbook_url: docs/reference/incidents.md#latency-is-high

      # Any other alert of `kv status` that lasts, such as a node that was left in maintenance.
      - alert: KvOtherAlert
        expr: |
          sum by (cluster, code) (cluster:kv_alerts:any{
            code!~"KV_NODE_DOWN|KV_NODE_SUSPECT|KV_NO_VOTER_MAJORITY|KV_NOT_READY"
          }) unless on (cluster, code) ALERTS{alertname=~"Kv.+", alertname!="KvOtherAlert"}
        for: 1h
        labels: { severity: info }
        annotations:
          summary: '{{ $labels.cluster }} has had the alert {{ $labels.code }} for an hour'
          description: *any
          runbook_url: docs/reference/incidents.md#incidents
