# Three nodes with TLS. In your copy, set `image`, `replicas` and the one `namespace`. See docs/operating/kubernetes.md.
# Generated from deploy/helm by `npm run gen:manifests`.
---
# Lowering `replicas` stops all surplus pods at once, whatever the disruption budget says. This
# refuses it unless each has the label kv/left=true, or is held by the Service during a Helm
# rollback and so keeps running. Scaling to 0 is a deliberate shutdown.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kv.storage
spec:
  paramKind: { apiVersion: v1, kind: Pod }
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [kv]
  variables:
    - { name: before, expression: 'oldObject.spec.?replicas.orValue(0)' }
    - { name: after, expression: 'object.spec.?replicas.orValue(0)' }
    - name: ordinal
      expression: int(params.metadata.labels[?'apps.kubernetes.io/pod-index'].orValue('0'))
  validations:
    - expression: >-
        variables.after == 0 || variables.ordinal < variables.after || variables.ordinal >= variables.before
        || params.metadata.labels[?'kv/left'].orValue('') == 'true'
        || params.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Service')
      messageExpression: >-
        'there are ' + string(variables.before) + ' pods, and ' + params.metadata.name
        + ' may hold data: keep the number of replicas, or decommission the node and label its pod kv/left=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kv.storage
spec:
  policyName: kv.storage
  validationActions: [Deny]
  paramRef:
    selector:
      matchLabels: { app: kv }
    parameterNotFoundAction: Allow
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kv
  labels: { app: kv }
---
# Lets a starting pod read its machine's zone.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kv.storage
rules:
  - { apiGroups: [''], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kv.storage
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kv.storage }
subjects:
  - { kind: ServiceAccount, name: kv, namespace: "storage" }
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
  # A rolling update would stop a pod while another is down, so `kv cluster restart` does that work.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app: kv }
  template:
    metadata:
      labels: { app: kv }
    spec:
      serviceAccountName: kv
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
      # The preStop hook, up to 10 s for running requests, and closing the store.
      terminationGracePeriodSeconds: 40
      # kv counts each pod as a host, so no two may share a machine.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: kv }
      topologySpreadConstraints:
        - topologyKey: "topology.kubernetes.io/zone"
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: kv }
      initContainers:
        - name: zone
          image: kv
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "2"
              memory: 4Gi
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
            - { name: ACCOUNT, value: kv }
            - { name: ROLE, value: kv.storage }
            - { name: NODE_EXTRA_CA_CERTS, value: /api/ca.crt }
          volumeMounts:
            # The node or router itself gets no token.
            - { name: api, mountPath: /api, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      containers:
        - name: kv
          image: kv
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "2"
              memory: 4Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: DOMAIN, value: kv.$(NAMESPACE).svc }
            - name: KV_NODE_ADVERTISE
              value: "$(POD).$(DOMAIN)"
            - name: KV_NODE_CONFIG
              value: "/tmp/zone.toml"
            - name: KV_NODE_DATA_DIR
              value: "/data/node"
            - name: KV_NODE_INIT
              value: "true"
            - name: KV_NODE_INITIAL_NODES
              value: "3"
            - name: KV_NODE_JOIN
              value: "kv-0.$(DOMAIN):7400,kv-1.$(DOMAIN):7400,kv-2.$(DOMAIN):7400"
            - name: KV_NODE_NAME
              value: "$(POD)"
            - name: KV_NODE_REJOIN
              value: "true"
            - name: KV_NODE_TLS_DIR
              value: "/etc/kv/tls"
          ports:
            - { name: client, containerPort: 7400 }
            - { name: peer, containerPort: 8400 }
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
          # With ?data, a pod that is getting its data back holds up evictions.
          readinessProbe:
            httpGet: { path: '/readyz?data', port: http }
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            # Keeps serving until the Service has stopped sending new connections here.
            preStop:
              exec: { command: [sleep, '5'] }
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
        - name: api
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
