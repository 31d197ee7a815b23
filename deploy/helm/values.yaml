# docs/operating/kubernetes.md has the procedures. Every name starts with the release's, which is `kv` here.

# Build it with deploy/Dockerfile. Running nodes keep their image and settings until you restart them.
image: kv
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The number of nodes. Without it, a running cluster keeps its size, a reinstalled one gets a pod for
# each volume claim, and a new one fills three machines.
# Set it if your tool renders the chart without access to the cluster, as Argo CD does.
replicas: null
# The most nodes on one machine. Above 1, a node's host is its machine. Without it, a running cluster
# keeps its limit, and a new one has 1.
podsPerMachine: null
# The first pods, which joined while `podsPerMachine` was 1, and so must keep a machine each. Helm counts
# them when you raise that limit. Set it for a reinstall, or if your tool only renders the chart.
unsharedPods: null
# The first write waits for this many nodes. Without it, for all that you install.
initialNodes: null
# An admission policy that refuses to scale away members. It covers this `namespace`, or
# StatefulSets of this name in the whole `cluster`. With `none`, only Helm itself checks.
shrinkGuard: namespace

zones:
  # This label of a pod's machine is its rack, for nodes and routers. With '', there is one rack.
  label: topology.kubernetes.io/zone
  # Lets pods read their machine's labels, with a ClusterRole. From Kubernetes 1.35, the default
  # label is also on the pod, so you can turn this off.
  readNodes: true
  # DoNotSchedule enforces an even spread, but strands restarted pods while a zone is away.
  whenUnsatisfiable: ScheduleAnyway

# A node sizes its caches for half of the memory limit, and leaves the rest to the page cache.
# A CPU limit would pause it, and its peers would suspect it.
resources:
  requests: { cpu: '2', memory: 4Gi }
  limits: { memory: 4Gi }
# Kubernetes does not let these change. To enlarge volumes, edit their claims.
storage:
  size: 20Gi
  className: ''
nodeSelector: {}
tolerations: []
priorityClassName: ''
podAnnotations: {}
# Node settings from docs/reference/configuration.md.
settings:
  rejoin: true
# More environment variables, as in a container.
env: []
# More volumes for the nodes, as in a pod, such as the file that NODE_EXTRA_CA_CERTS names.
volumes: []
volumeMounts: []

tls:
  # The cluster's name, for cert-manager and for the routers' metrics.
  cluster: prod
  # A CA or Vault issuer of cert-manager, such as { name: kv-ca, kind: Issuer }. Without it,
  # create the Secrets with deploy/kubernetes/tls-secret.sh.
  issuer: {}
  # Other issuers of the same authority, for the routers' and the admin's certificates. Vault needs
  # them, because each of its roles sets one subject.
  issuers:
    router: {}
    user: {}
  # With an issuer: a ConfigMap whose entry `ca.crt` lists the trusted authorities. Without it,
  # all nodes take that file from the Secret kv-0-tls.
  trustBundle: ''
  # Kubernetes' DNS domain, for the full names in cert-manager's certificates.
  clusterDomain: cluster.local

# Port 6379 on nodes and routers.
redis:
  enabled: false

router:
  enabled: false
  replicas: 2
  resources:
    requests: { cpu: '2', memory: 2Gi }
    limits: { memory: 2Gi }
  nodeSelector: {}
  tolerations: []
  priorityClassName: ''
  podAnnotations: {}
  # Router settings from docs/operating/router.md. Use one worker for each requested CPU.
  settings:
    workers: 2
  service:
    type: ClusterIP
    annotations: {}
    # With PreferClose, a client in Kubernetes 1.31 or later reaches a router in its own zone.
    trafficDistribution: ''
  # More names for cert-manager's certificate, such as the load balancer's.
  dnsNames: []

# Limits incoming connections; while it is off, every pod reaches every port. Each list has entries
# of a NetworkPolicy's `from`. An empty list admits nobody but this release's own pods.
networkPolicy:
  enabled: false
  # By default, only the pods of this namespace.
  clients: [{ podSelector: {} }]
  monitoring: [{ namespaceSelector: {} }]
  # The nodes of other data centres.
  peers: []

# Objects for the Prometheus operator.
monitoring:
  enabled: false
  labels: {}
  # A Secret with a reader's ca.crt, tls.crt and tls.key. To open /metrics to every pod instead, set
  # `metrics-access: open` under `settings`.
  certificateSecret: ''
  # --set-file monitoring.rules=deploy/prometheus/kv-rules.yml
  rules: ''
  # --set-file monitoring.dashboard=deploy/grafana/kv.json
  dashboard: ''

backup:
  # s3://bucket/prefix. Helm prints the command that schedules backups to it.
  target: ''
  # The server's URL, unless it is AWS.
  endpoint: ''
  region: ''
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a role, use `serviceAccount`.
  credentialsSecret: ''
  # A Secret whose entry `key` encrypts the backups.
  keySecret: ''
  # Instead of S3: a ReadWriteMany claim, which all nodes mount at /backups.
  claim: ''

# Fills the empty volumes of a new installation from a backup. Later starts ignore it.
restore:
  # s3://bucket/prefix, or a path under /backups.
  from: ''
  # The backup's id.
  backup: ''

serviceAccount:
  annotations: {}
