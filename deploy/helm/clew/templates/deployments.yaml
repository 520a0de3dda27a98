{{- /* The stateless components. */}}
{{- range $name := include "clew.components" . | fromYamlArray }}
{{- if not (has $name (list "single" "ingester")) }}
{{- $s := include "clew.settings" (dict "root" $ "name" $name) | fromYaml }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "clew.fullname" $ }}-{{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $name }}
spec:
  {{- if not (dig "autoscaling" "enabled" false $s) }}
  replicas: {{ $s.replicas }}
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
