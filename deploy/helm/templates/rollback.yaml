{{- /*
Only Helm itself rolls back, and `helm template | kubectl apply` would run the hooks at once.
A lookup of a list returns nothing only if the chart is rendered without a cluster.
*/}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if or $live (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
{{- $name := printf "%s-rollback" .Release.Name }}
{{- $small := dict "cpu" "100m" "memory" "256Mi" }}
{{- $values := list .Values (merge (dict "resources" (dict "requests" $small "limits" $small)) (omit .Values "resources")) }}

{{- /* An upgrade finishes the work of a rollback that failed halfway. */}}
{{- $after := "post-rollback" }}
{{- if dig "metadata" "annotations" "kv/size-before-rollback" "" $live }}{{ $after = "post-rollback,post-upgrade" }}{{ end }}
{{- $both := printf "pre-rollback,%s" $after }}
apiVersion: v1
kind: ServiceAccount
{{ include "kv.hook" (list $name $both) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "kv.hook" (list $name $both) }}
rules:
  - { apiGroups: [''], resources: [pods], verbs: [get, list, patch] }
  - { apiGroups: [''], resources: [services], resourceNames: [{{ quote .Release.Name }}], verbs: [get] }
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get, patch] }
  {{- if .Values.tls.issuer }}
  - { apiGroups: [cert-manager.io], resources: [certificates], verbs: [patch] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "kv.hook" (list $name $both) }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
{{- range $step, $events := dict "hold" "pre-rollback" "release" $after }}
---
apiVersion: v1
kind: Pod
{{ include "kv.hook" (list (printf "%s-%s" $name $step) $events) }}
    helm.sh/hook-weight: '1'
    helm.sh/hook-output-log-policy: hook-failed
  labels: { app: {{ $name }} }
spec:
  serviceAccountName: {{ $name }}
  restartPolicy: Never
  {{- include "kv.pod" $values | nindent 2 }}
  containers:
    - name: {{ $step }}
      {{- include "kv.container" $values | nindent 6 }}
      command: [node, --input-type=module, --eval]
      args: [{{ $.Files.Get "files/rollback.mjs" | toJson }}]
      env:
        - { name: STEP, value: {{ $step }} }
        - { name: NAME, value: {{ quote $.Release.Name }} }
        - { name: NAMESPACE, value: {{ quote $.Release.Namespace }} }
        - { name: REPLICAS, value: {{ include "kv.replicas" $ | quote }} }
        - { name: PODS_PER_MACHINE, value: {{ include "kv.podsPerMachine" $ | quote }} }
        {{- if $.Values.tls.issuer }}
        - { name: HAS_ISSUER, value: 'true' }
        {{- end }}
        - { name: NODE_EXTRA_CA_CERTS, value: /api/ca.crt }
      volumeMounts:
        - { name: api, mountPath: /api, readOnly: true }
  volumes:
    {{- include "kv.apiVolume" $ | nindent 4 }}
{{- end }}
{{- end }}
