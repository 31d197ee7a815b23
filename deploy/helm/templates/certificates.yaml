{{- if .Values.tls.issuer }}
{{- $name := .Release.Name }}
{{- $space := printf ".%s" .Release.Namespace }}
{{- $endings := list "" $space (print $space ".svc") (print $space ".svc." .Values.tls.clusterDomain) }}
{{- $holders := list (dict "name" (printf "%s-admin" $name) "kind" "user" "commonName" "admin") }}
{{- range until (include "kv.replicas" . | int) }}
{{- $hosts := list (printf "%s-%d.%s" $name . $name) (printf "%s-client" $name) }}
{{- $holders = append $holders (dict "name" (printf "%s-%d" $name .) "kind" "node" "hosts" $hosts) }}
{{- end }}
{{- if .Values.router.enabled }}
{{- $router := printf "%s-router" $name }}
{{- $holders = append $holders (dict "name" $router "kind" "router" "hosts" (list $router) "others" .Values.router.dnsNames) }}
{{- end }}
{{- range $holders }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}
  labels: { app: {{ quote $name }} }
spec:
  secretName: {{ .name }}-tls
  issuerRef: {{ get ($.Values.tls.issuers | default dict) .kind | default $.Values.tls.issuer | toJson }}
  commonName: {{ .commonName | default .name }}
  subject:
    organizations: [{{ quote $.Values.tls.cluster }}]
    organizationalUnits: [{{ .kind }}]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, client auth{{ if .hosts }}, server auth{{ end }}]
  {{- if .hosts }}
  {{- $names := list }}
  {{- range $host := .hosts }}{{ range $endings }}{{ $names = append $names (print $host .) }}{{ end }}{{ end }}
  # Loopback is for `kubectl port-forward`.
  dnsNames: {{ concat $names (.others | default list) (list "localhost") | toJson }}
  ipAddresses: [127.0.0.1]
  {{- end }}
{{- end }}
{{- else if .Values.tls.issuers | default dict | values | compact }}
{{- fail "tls.issuers needs tls.issuer, which issues the nodes' certificates: set that too" }}
{{- else if .Values.tls.trustBundle }}
{{- fail "tls.trustBundle needs tls.issuer: set both, or put the authorities in your Secrets' ca.crt" }}
{{- end }}
