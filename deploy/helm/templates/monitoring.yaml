{{- $monitoring := .Values.monitoring }}
{{- $name := .Release.Name }}
{{- if $monitoring.enabled }}
{{- $labels := merge (dict) $monitoring.labels (dict "app" $name) | toJson }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: {{ quote $name }}, labels: {{ $labels }} }
spec:
  selector:
    matchLabels: { app: {{ quote $name }} }
  podMetricsEndpoints:
    - port: http
      interval: 15s
      # kv has its own `cluster`, `node` and `namespace` labels.
      honorLabels: true
      relabelings:
        # The rules remember a node by its instance, and a pod's address changes.
        - { action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }
      metricRelabelings:
        # It has a series for each pair of nodes.
        - { action: drop, sourceLabels: [__name__], regex: kv_gossip_phi }
      {{- with $monitoring.certificateSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}-client.{{ $.Release.Namespace }}.svc
        {{- with $.Values.tls.trustBundle }}
        ca: { configMap: { name: {{ quote . }}, key: ca.crt } }
        {{- else }}
        ca: { secret: { name: {{ quote . }}, key: ca.crt } }
        {{- end }}
        cert: { secret: { name: {{ quote . }}, key: tls.crt } }
        keySecret: { name: {{ quote . }}, key: tls.key }
      {{- end }}
{{- if .Values.router.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: {{ $name }}-router, labels: {{ $labels }} }
spec:
  selector:
    matchLabels: { app: {{ $name }}-router }
  podMetricsEndpoints:
    - port: http
      interval: 15s
      honorLabels: true
      relabelings:
        - { action: replace, targetLabel: cluster, replacement: {{ quote .Values.tls.cluster }} }
{{- end }}
{{- with $monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: { name: {{ quote $name }}, labels: {{ $labels }} }
spec:
  groups: {{ (fromYaml .).groups | required "monitoring.rules has no groups: pass the file with --set-file" | toJson }}
{{- end }}
{{- with $monitoring.dashboard }}
{{- $_ := (fromJson .).panels | required "monitoring.dashboard has no panels: pass the file with --set-file" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: { app: {{ quote $name }}, grafana_dashboard: '1' }
data:
  kv.json: {{ toJson . }}
{{- end }}
{{- end }}
