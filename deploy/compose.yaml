# Three nodes and a router on one machine, with TLS and logins. Each needs its certificate in
# /data/tls: see docs/operating/deployment.md. To run without TLS, add compose.insecure.yaml.
name: kv

x-node: &node
  image: kv
  pull_policy: never
  restart: unless-stopped
  # A node finishes its requests for up to 10 s, then closes its store.
  stop_grace_period: 30s
  # The node sizes its caches for half of this.
  mem_limit: 2g
  ulimits:
    nofile: { soft: 131072, hard: 131072 }
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  logging: { driver: local }

x-settings: &settings
  KV_NODE_INIT: 'true'
  KV_NODE_INITIAL_NODES: '3'
  KV_NODE_JOIN: n1:7400,n2:7400,n3:7400

# A node takes its name and its host from `hostname`, which would otherwise change with each container.
services:
  n1:
    <<: *node
    hostname: n1
    environment: { <<: *settings, KV_NODE_ADVERTISE: n1 }
    ports: ['127.0.0.1:7400:7400']
    volumes: ['n1:/data']
  n2:
    <<: *node
    hostname: n2
    environment: { <<: *settings, KV_NODE_ADVERTISE: n2 }
    ports: ['127.0.0.1:7410:7400']
    volumes: ['n2:/data']
  n3:
    <<: *node
    hostname: n3
    environment: { <<: *settings, KV_NODE_ADVERTISE: n3 }
    ports: ['127.0.0.1:7420:7400']
    volumes: ['n3:/data']
  # Programs outside Compose cannot dial the nodes by name, so this is the best address for them.
  router:
    <<: *node
    hostname: router
    command: [kv, router]
    environment:
      KV_ROUTER_JOIN: n1:7400,n2:7400,n3:7400
      KV_ROUTER_TLS_DIR: /data/tls
    mem_limit: 1g
    # Covers the longest drain delay. A router exits within 5 s after its own.
    stop_grace_period: 5m20s
    ports: ['127.0.0.1:7500:7400']
    # It holds only the certificate.
    volumes: ['router:/data']

volumes: { n1: {}, n2: {}, n3: {}, router: {} }
