{{- /* The stateless components. */}}
{{- include "clew.normalize" . }}
{{- range $name := include "clew.components" . | fromYamlArray }}
{{- if not (has $name (list "single" "ingester")) }}
{{- $s := include "clew.settings" (dict "root" $ "name" $name) | fromYaml }}
{{- $deployment := printf "%s-%s" (include "clew.fullname" $) $name }}
{{- $replicas := toString $s.replicas }}
{{- $scales := dig "autoscaling" "enabled" false $s }}
{{- if $scales }}
{{- $replicas = include "clew.keptReplicas" (dict "root" $ "name" $deployment "least" (include "clew.minReplicas" $s)) }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $deployment }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $name }}
  {{- if $scales }}
  annotations:
    clew.autoscaling/replicas-kept: {{ quote $replicas }}
  {{- end }}
spec:
  {{- if $replicas }}
  replicas: {{ $replicas }}
  {{- end }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: {{ ternary 1 0 (eq $name "compactor") }}}
  selector:
    matchLabels:
      {{- include "clew.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $name }}
  template:
    {{- include "clew.pod" (dict "root" $ "name" $name "settings" $s) | nindent 4 }}
{{- end }}
{{- end }}
