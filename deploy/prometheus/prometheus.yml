# An example configuration. Copy the job and the rule file into your own.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - kv-rules.yml

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [alertmanager.example.com:9093]

scrape_configs:
  - job_name: kv
    # kv's own `cluster`, `node` and `namespace` labels must win over those of a service discovery.
    honor_labels: true
    # List the HTTP port of every node: each one reports its own alerts.
    static_configs:
      - targets: [n1.example.com:9400, n2.example.com:9400, n3.example.com:9400]
    # For a secured cluster, use the files from `kv user create prometheus --role reader --cert`.
    # scheme: https
    # tls_config:
    #   ca_file: tls/ca.crt
    #   cert_file: tls/prometheus.crt
    #   key_file: tls/prometheus.key
    metric_relabel_configs:
      # It has a series for each pair of nodes: 90,000 with 300 nodes.
      - source_labels: [__name__]
        regex: kv_gossip_phi
        action: drop

  # Remove this job if you run no routers. Their /metrics needs neither TLS nor a login.
  - job_name: kv-router
    static_configs:
      - targets: [r1.example.com:9400, r2.example.com:9400]
        # The name that kv status shows. A router that cannot reach its cluster would not know it.
        labels: { cluster: prod }
