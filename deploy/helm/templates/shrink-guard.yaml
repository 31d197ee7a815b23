{{- $name := .Release.Name }}
{{- $advice := "may hold data: keep the number of replicas, or decommission the node and label its pod kv/left=true" }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- range untilStep (include "kv.replicas" . | int) (include "kv.size" $live | int) 1 }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}
{{- if ne (dig "metadata" "labels" "kv/left" "" $pod) "true" }}
{{- fail (printf "%s-%d %s" $name . $advice) }}
{{- end }}
{{- end }}
{{- if ne .Values.shrinkGuard "none" }}
# Lowering `replicas` stops all surplus pods at once, whatever the disruption budget says. This
# refuses it unless each has the label kv/left=true, or is held by the Service during a Helm
# rollback and so keeps running. Scaling to 0 is a deliberate shutdown.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "kv.globalName" . | quote }}
spec:
  paramKind: { apiVersion: v1, kind: Pod }
  matchConstraints:
    {{- if eq .Values.shrinkGuard "namespace" }}
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    {{- end }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ quote $name }}]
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
        + ' {{ $advice }}'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "kv.globalName" . | quote }}
spec:
  policyName: {{ include "kv.globalName" . | quote }}
  validationActions: [Deny]
  paramRef:
    selector:
      matchLabels: { app: {{ quote $name }} }
    parameterNotFoundAction: Allow
{{- end }}
