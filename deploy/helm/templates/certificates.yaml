{{- if .Values.tls.issuer }}
{{- $name := .Release.Name }}
{{- $domain := printf "%s.svc" .Release.Namespace }}
{{- $holders := list (dict "name" (printf "%s-admin" $name) "kind" "user" "commonName" "admin") }}
{{- range until (include "kv.replicas" . | int) }}
{{- $hosts := list (printf "%s-%d.%s.%s" $name . $name $domain) (printf "%s-client.%s" $name $domain) }}
{{- $holders = append $holders (dict "name" (printf "%s-%d" $name .) "kind" "node" "hosts" $hosts) }}
{{- end }}
{{- if .Values.router.enabled }}
{{- $hosts := prepend .Values.router.dnsNames (printf "%s-router.%s" $name $domain) }}
{{- $holders = append $holders (dict "name" (printf "%s-router" $name) "kind" "router" "hosts" $hosts) }}
{{- end }}
{{- range $holders }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}
  labels: { app: {{ $name }} }
spec:
  secretName: {{ .name }}-tls
  issuerRef: {{ toJson $.Values.tls.issuer }}
  commonName: {{ .commonName | default .name }}
  subject:
    organizations: [{{ quote $.Values.tls.cluster }}]
    organizationalUnits: [{{ .kind }}]
    # Lets a revocation cover the certificates of the last 5 minutes.
    localities: [not-backdated]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, client auth{{ if .hosts }}, server auth{{ end }}]
  {{- with .hosts }}
  # Loopback is for `kubectl port-forward`.
  dnsNames: {{ append . "localhost" | toJson }}
  ipAddresses: [127.0.0.1]
  {{- end }}
{{- end }}
{{- end }}
