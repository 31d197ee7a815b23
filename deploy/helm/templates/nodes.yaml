{{- $name := .Release.Name }}
{{- $values := list .Values .Values }}
{{- $replicas := include "kv.replicas" . | int }}
{{- $zones := .Values.zones }}
{{- $backup := .Values.backup }}

{{- $perMachine := include "kv.podsPerMachine" . | int }}
{{- $isShared := gt $perMachine 1 }}
{{- $unshared := and $isShared (include "kv.unsharedPods" .) | int }}
{{- $fillsTwo := add (min $unshared 2) (mul $perMachine (max 0 (sub 2 $unshared))) }}
{{- if and $isShared $replicas (le $replicas $fillsTwo) }}
{{- fail (printf "%d pods would fit on two machines, and losing one would cost a quorum: lower podsPerMachine, or raise replicas to %d" $replicas (add1 $fillsTwo)) }}
{{- end }}

{{- /* A running cluster keeps its number, so that growing does not outdate its pods. */}}
{{- $initial := max 3 $replicas }}
{{- range dig "spec" "template" "spec" "containers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- range .env }}{{ if eq .name "KV_NODE_INITIAL_NODES" }}{{ $initial = min $initial (int .value) }}{{ end }}{{ end }}
{{- end }}
{{- if and $replicas (gt (int .Values.initialNodes) $replicas) }}
{{- fail (printf "initialNodes is more than the %d replicas: lower it, or raise replicas" $replicas) }}
{{- end }}

{{- $settings := dict "name" "$(POD)" "advertise" "$(POD).$(DOMAIN)" "data-dir" "/data/node" "tls-dir" "/etc/kv/tls" }}
{{- $_ := merge $settings (dict "init" true "initial-nodes" (.Values.initialNodes | default $initial) "join" (include "kv.join" .)) }}
{{- with .Values.restore }}{{ if or .from .backup }}
{{- $_ = set $settings "restore" (required "restore.backup needs restore.from" .from) }}
{{- $_ = set $settings "backup" (required "restore.from needs restore.backup" .backup) }}
{{- end }}{{ end }}
{{- if $isShared }}{{ $_ = set $settings "host" "$(MACHINE)" }}{{ end }}
{{- if $zones.label }}{{ $_ = set $settings "config" "/tmp/zone.toml" }}{{ end }}
{{- if .Values.redis.enabled }}{{ $_ = set $settings "redis-listen" "[::]:6379" }}{{ end }}
{{- $isOpen := eq (get (.Values.settings | default dict) "metrics-access" | toString) "open" }}
{{- if and .Values.monitoring.enabled (not .Values.monitoring.certificateSecret) (not $isOpen) }}
{{- fail "monitoring needs a login for /metrics: set monitoring.certificateSecret, or let every pod read them with settings.metrics-access=open" }}
{{- end -}}

# Gives each pod its name. The pods wait for each other, so the names must resolve before they are ready.
apiVersion: v1
kind: Service
{{ include "kv.metadata" $name }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ quote $name }} }
  ports:
    {{- include "kv.clientPorts" . | nindent 4 }}
    - { name: peer, port: 8400, targetPort: peer }
    - { name: http, port: 9400, targetPort: http }
---
# The address for clients. It leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-client
  labels: { app: {{ quote $name }} }
spec:
  selector: { app: {{ quote $name }} }
  ports:
    {{- include "kv.clientPorts" . | nindent 4 }}
---
# With three replicas, every range keeps its quorum while one pod is away.
{{- /* Also if pods share machines: a budget of two could take them from different machines. */}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "kv.metadata" $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: {{ quote $name }} }
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "kv.metadata" $name }}
  {{- if $isShared }}
  annotations: { kv/pods-per-machine: {{ quote $perMachine }}, kv/unshared-pods: {{ quote $unshared }} }
  {{- end }}
spec:
  serviceName: {{ quote $name }}
  replicas: {{ $replicas }}
  # The first pod does not become ready until the others have started.
  podManagementPolicy: Parallel
  # A rolling update would stop a pod while another is down, so `kv cluster restart` does that work.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app: {{ quote $name }} }
  template:
    metadata:
      labels: { app: {{ quote $name }} }
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      serviceAccountName: {{ quote $name }}
      {{- include "kv.pod" $values | nindent 6 }}
      # The preStop hook, up to 10 s for running requests, and closing the store.
      terminationGracePeriodSeconds: 40
      {{- if not $isShared }}
      # kv counts each pod as a host, so no two may share a machine.
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if or (not $isShared) $unshared }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: {{ quote $name }} }
                {{- if $isShared }}
                # kv counts each of these pods as a host. The rule works both ways, so they stay alone.
                matchExpressions:
                  - { key: apps.kubernetes.io/pod-index, operator: In, values: {{ until $unshared | toStrings | toJson }} }
                {{- end }}
          {{- end }}
          {{- if $isShared }}
          # The emptiest machine comes first. A second spread constraint with this key would break patches.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: {{ quote $name }} }
          {{- end }}
      {{- if or $isShared $zones.label }}
      topologySpreadConstraints:
      {{- end }}
        {{- if $isShared }}
        # With fewer machines than minDomains, the skew counts from 0, which makes it a limit.
        - topologyKey: kubernetes.io/hostname
          maxSkew: {{ $perMachine }}
          minDomains: 100000
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: { app: {{ quote $name }} }
        {{- end }}
        {{- if and $zones.label (not (and $isShared (eq $zones.label "kubernetes.io/hostname"))) }}
        - topologyKey: {{ quote $zones.label }}
          maxSkew: 1
          whenUnsatisfiable: {{ $zones.whenUnsatisfiable }}
          labelSelector:
            matchLabels: { app: {{ quote $name }} }
        {{- end }}
      {{- if $zones.label }}
      {{- include "kv.zoneContainer" (list . .Values $name) | nindent 6 }}
      {{- end }}
      containers:
        - name: kv
          {{- include "kv.container" $values | nindent 10 }}
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            {{- if $isShared }}
            - { name: MACHINE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            {{- end }}
            - { name: DOMAIN, value: {{ $name }}.$(NAMESPACE).svc }
            {{- include "kv.settings" (list "KV_NODE_" $settings .Values.settings) | trim | nindent 12 }}
            {{- with $backup.endpoint }}
            - { name: KV_S3_ENDPOINT, value: {{ quote . }} }
            {{- end }}
            {{- if $backup.keySecret }}
            - { name: KV_BACKUP_KEY_FILE, value: /etc/kv/backup/key }
            {{- end }}
            {{- with $backup.region }}
            - { name: AWS_REGION, value: {{ quote . }} }
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          {{- with $backup.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: client, containerPort: 7400 }
            - { name: peer, containerPort: 8400 }
            - { name: http, containerPort: 9400 }
            {{- if .Values.redis.enabled }}
            - { name: redis, containerPort: 6379 }
            {{- end }}
          {{- include "kv.liveness" . | nindent 10 }}
          # With ?data, a pod that is getting its data back holds up evictions.
          readinessProbe:
            httpGet: { path: '/readyz?data', port: http }
            periodSeconds: {{ .Values.redis.enabled | ternary 1 5 }}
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
            {{- if $backup.keySecret }}
            - { name: backup-key, mountPath: /etc/kv/backup, readOnly: true }
            {{- end }}
            {{- if $backup.claim }}
            - { name: backups, mountPath: /backups }
            {{- end }}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: tls
          # 288 is the mode 0440. A node refuses a key that everyone can read.
          {{- if .Values.tls.issuer }}
          projected:
            defaultMode: 288
            sources:
              {{- with .Values.tls.trustBundle }}
              - configMap: { name: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
              {{- end }}
              {{- range until $replicas }}
              {{- $hasRoots := and (eq . 0) (not $.Values.tls.trustBundle) }}
              - secret:
                  name: {{ $name }}-{{ . }}-tls
                  optional: {{ not $hasRoots }}
                  items:
                    - { key: tls.crt, path: {{ $name }}-{{ . }}.crt }
                    - { key: tls.key, path: {{ $name }}-{{ . }}.key }
                    {{- if $hasRoots }}
                    - { key: ca.crt, path: ca.crt }
                    {{- end }}
              {{- end }}
          {{- else }}
          secret: { secretName: {{ $name }}-tls, defaultMode: 288 }
          {{- end }}
        - name: tmp
          emptyDir: {}
        {{- if $zones.label }}
        {{- include "kv.apiVolume" . | nindent 8 }}
        {{- end }}
        {{- with $backup.keySecret }}
        - name: backup-key
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- with $backup.claim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ quote . }} }
        {{- end }}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
