# Two routers for the nodes of kv.yaml. In your copy, set `image`. See docs/operating/kubernetes.md.
# Generated from deploy/helm by `npm run gen:manifests`.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kv-router
  labels: { app: kv-router }
spec:
  maxUnavailable: 1
  # A router without a cluster is not ready, and must not block the draining of a machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: kv-router }
---
# The address for clients. It leads only to routers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kv-router
  labels: { app: kv-router }
spec:
  selector: { app: kv-router }
  ports:
    - { name: client, port: 7400, targetPort: client }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kv-router
  labels: { app: kv-router }
spec:
  replicas: 2
  # A new router is ready before an old one stops.
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  minReadySeconds: 5
  selector:
    matchLabels: { app: kv-router }
  template:
    metadata:
      labels: { app: kv-router }
    spec:
      automountServiceAccountToken: false
      # Their variables would start with KV_, like settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # On SIGTERM a router serves for its drain delay, so it needs no preStop hook. Allow that plus 15 s.
      terminationGracePeriodSeconds: 20
      topologySpreadConstraints:
        - topologyKey: "kubernetes.io/hostname"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: kv-router }
        - topologyKey: "topology.kubernetes.io/zone"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: kv-router }
      containers:
        - name: router
          image: kv
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "2"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          command: [kv, router]
          env:
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: kv.$(NAMESPACE).svc }
            - name: KV_ROUTER_JOIN
              value: "kv-0.$(DOMAIN):7400,kv-1.$(DOMAIN):7400,kv-2.$(DOMAIN):7400"
            - name: KV_ROUTER_LISTEN
              value: "[::]:7400"
            - name: KV_ROUTER_TLS_DIR
              value: "/etc/kv/tls"
            - name: KV_ROUTER_WORKERS
              value: "2"
          ports:
            - { name: client, containerPort: 7400 }
            - { name: http, containerPort: 9400 }
          # /livez also answers while the process waits for others, so only a hung one is restarted.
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
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          volumeMounts:
            # Without subPath, a renewed certificate reaches the running router.
            - { name: tls, mountPath: /etc/kv/tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tls
          # 288 is the mode 0440. A router refuses a key that everyone can read.
          secret: { secretName: kv-router-tls, defaultMode: 288 }
        - name: tmp
          emptyDir: {}
