{{- /* The members of the ring can reach each other. Other pods can reach only the ports that they need. No policy
       holds back the kubelet's probes. */}}
{{- include "clew.normalize" . }}
{{- $v := .Values }}
{{- if include "clew.networkPolicy" . }}
{{- $name := include "clew.fullname" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "clew.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "clew.selector" . | nindent 14 }}
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [distributor, ingester, frontend, querier, compactor]}
    # Gateways and helm test.
    - from:
        - podSelector:
            matchLabels:
              {{- include "clew.selector" . | nindent 14 }}
      ports: [{port: otlp-grpc}, {port: otlp-http}, {port: ui}, {port: admin}]
    {{- if or $v.gateway.enabled $v.networkPolicy.monitoring }}
    - ports: [{port: {{ include "clew.scrapedPort" . }}}]
      {{- with $v.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- /* Each policy opens the ports of one component to the pods of one list. */}}
{{- $policies := list }}
{{- range ternary (list "gateway") (list "distributor" "frontend") $v.gateway.enabled }}
{{- $policies = append $policies (dict "name" . "entry" . "from" $v.networkPolicy.clients) }}
{{- end }}
{{- with $v.networkPolicy.senders }}
{{- $policies = append $policies (dict "name" "senders" "entry" "distributor" "from" .) }}
{{- end }}
{{- with $v.networkPolicy.queryWithoutLogin }}
{{- $policies = append $policies (dict "name" "queries" "entry" "frontend" "from" .) }}
{{- end }}
{{- range $policy := $policies }}
{{- $entry := $policy.entry }}
{{- $doer := include "clew.doer" (dict "root" $ "name" $entry) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-{{ $policy.name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $entry }}
spec:
  podSelector:
    matchLabels:
      {{- include "clew.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $doer }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- if eq $entry "frontend" }}
        - {port: admin}
        {{- end }}
        {{- range include "clew.ports" (dict "root" $ "name" $doer) | fromYamlArray }}
        {{- if eq (.serve | default "") $entry }}
        - {port: {{ .name }}, protocol: {{ .protocol | default "TCP" }}}
        {{- end }}
        {{- end }}
      {{- with $policy.from }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
