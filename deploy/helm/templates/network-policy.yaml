{{- $policy := .Values.networkPolicy }}
{{- $name := .Release.Name }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "kv.metadata" $name }}
spec:
  podSelector:
    matchExpressions: [{ key: app, operator: In, values: [{{ quote $name }}, {{ $name }}-router] }]
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 8400 }]
      from:
        - podSelector: { matchLabels: { app: {{ quote $name }} } }
        {{- range $policy.peers }}
        - {{ toJson . }}
        {{- end }}
    - ports: [{ port: 7400 }{{ if .Values.redis.enabled }}, { port: 6379 }{{ end }}]
      from:
        - podSelector: { matchLabels: { app: {{ quote $name }} } }
        - podSelector: { matchLabels: { app: {{ $name }}-router } }
        {{- range concat ($policy.clients | default list) ($policy.peers | default list) }}
        - {{ toJson . }}
        {{- end }}
    {{- /* An empty `from` would admit everybody. */}}
    {{- with $policy.monitoring }}
    - ports: [{ port: 9400 }]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
