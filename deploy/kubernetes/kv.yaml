# Three nodes with TLS, in any namespace. They need the Secret that tls-secret.sh prints.
# Set `image` to a registry that the cluster can reach, and size `resources` and `storage`.

# Gives each pod its name. The pods wait for each other, so the names must resolve before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kv
  labels: { app: kv }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: kv }
  ports:
    - { name: client, port: 7400, targetPort: client }
    - { name: peer, port: 8400, targetPort: peer }
    - { name: http, port: 9400, targetPort: http }
---
# The address for clients. It leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kv-client
  labels: { app: kv }
spec:
  selector: { app: kv }
  ports:
    - { name: client, port: 7400, targetPort: client }
---
# With three replicas, every range keeps its quorum while one pod is away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kv
  labels: { app: kv }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: kv }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kv
  labels: { app: kv }
spec:
  serviceName: kv
  replicas: 3
  # The first pod does not become ready until the others have started.
  podManagementPolicy: Parallel
  # Gives a restarted node time to receive its hints before a rollout stops the next one.
  minReadySeconds: 30
  selector:
    matchLabels: { app: kv }
  template:
    metadata:
      labels: { app: kv }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The preStop hook, up to 10 s for running requests, and closing the store.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # kv counts each pod as a host, so no two may share a machine.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: kv }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: kv }
      containers:
        - name: kv
          image: kv
          imagePullPolicy: IfNotPresent
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: kv.$(NAMESPACE).svc }
            - { name: KV_NODE_NAME, value: $(POD) }
            - { name: KV_NODE_ADVERTISE, value: $(POD).$(DOMAIN) }
            - { name: KV_NODE_DATA_DIR, value: /data/node }
            - { name: KV_NODE_TLS_DIR, value: /etc/kv/tls }
            # Leave these three unchanged when you raise `replicas`.
            - { name: KV_NODE_INIT, value: 'true' }
            - { name: KV_NODE_INITIAL_NODES, value: '3' }
            - name: KV_NODE_JOIN
              value: kv-0.$(DOMAIN):7400,kv-1.$(DOMAIN):7400,kv-2.$(DOMAIN):7400
          ports:
            - { name: client, containerPort: 7400 }
            - { name: peer, containerPort: 8400 }
            - { name: http, containerPort: 9400 }
          # The node sizes its caches for half of the memory limit, and leaves the rest to the page cache.
          # A CPU limit would pause it, and its peers would suspect it.
          resources:
            requests: { cpu: '2', memory: 4Gi }
            limits: { memory: 4Gi }
          # The probes need no certificate. /livez also answers while a node waits for its peers or
          # rebuilds its index, so only a hung process is restarted.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # With ?data, a pod that is getting its data back holds up evictions and rollouts.
          readinessProbe:
            httpGet: { path: '/readyz?data', port: http }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            # Keeps serving until kv-client has stopped sending new connections here.
            preStop:
              exec: { command: [sleep, '5'] }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            # Without subPath, renewed certificates reach the running node.
            - { name: tls, mountPath: /etc/kv/tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tls
          # 288 is the mode 0440. A node refuses a key that everyone can read.
          secret: { secretName: kv-tls, defaultMode: 288 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
