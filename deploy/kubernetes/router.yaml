# Two routers for the nodes of kv.yaml. In your copy, set `image` and the one `namespace`. See docs/operating/kubernetes.md.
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
# Not the nodes' account, which may have access to the backups.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kv-router
  labels: { app: kv-router }
---
# Lets a starting router read its machine's zone.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kv-router.storage
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kv.storage }
subjects:
  - { kind: ServiceAccount, name: kv-router, namespace: "storage" }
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
      serviceAccountName: kv-router
      initContainers:
        - name: zone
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
          command: [node, --input-type=module, --eval]
          args:
            - |
              // Writes the zone of the pod's machine into the settings of its node or router, as its rack.
              import { readFileSync, writeFileSync } from 'node:fs';
              const { ZONE, LABEL, MACHINE, NAMESPACE, ACCOUNT, ROLE, IS_ROUTER } = process.env;
              const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
              async function machineZone() {
                if (!ROLE) throw new Error(`the pod has no label ${LABEL}: set zones.readNodes=true`);
                const server = `https://${host.includes(':') ? `[${host}]` : host}:${port}`;
                const response = await fetch(`${server}/api/v1/nodes/${MACHINE}`, {
                  headers: { authorization: `Bearer ${readFileSync('/api/token', 'utf8')}` },
                  signal: AbortSignal.timeout(IS_ROUTER ? 5_000 : 30_000),
                });
                const binding = `${ACCOUNT}-${NAMESPACE} --clusterrole ${ROLE} --serviceaccount ${NAMESPACE}:${ACCOUNT}`;
                if (response.status === 403)
                  throw new Error(`forbidden; run: kubectl create clusterrolebinding ${binding}`);
                if (!response.ok) throw new Error(`the API server responded with ${response.status}`);
                return (await response.json()).metadata.labels?.[LABEL];
              }
              try {
                const zone = ZONE || (await machineZone());
                writeFileSync('/tmp/zone.toml', zone ? `rack = "${zone}"\n` : '');
                const instead = IS_ROUTER ? 'preferring no rack' : 'using the default rack';
                console.log(zone ? `rack ${zone}` : `${MACHINE} has no label ${LABEL}: ${instead}`);
              } catch (error) {
                console.error(`cannot read the zone of ${MACHINE}: ${(error.cause ?? error).message}`);
                // A router only prefers its rack, so it starts without one.
                if (IS_ROUTER) writeFileSync('/tmp/zone.toml', '');
                else process.exitCode = 1;
              }
          env:
            - { name: LABEL, value: "topology.kubernetes.io/zone" }
            - name: ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: MACHINE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: ACCOUNT, value: kv-router }
            - { name: ROLE, value: kv.storage }
            - { name: IS_ROUTER, value: 'true' }
            - { name: NODE_EXTRA_CA_CERTS, value: /api/ca.crt }
          volumeMounts:
            # The node or router itself gets no token.
            - { name: api, mountPath: /api, readOnly: true }
            - { name: tmp, mountPath: /tmp }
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
            - name: KV_ROUTER_CONFIG
              value: "/tmp/zone.toml"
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
        - name: api
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
