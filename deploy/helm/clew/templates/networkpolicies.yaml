{{- /* The release's pods can reach each other. Other pods can reach only the ports that they need. */}}
{{- include "clew.normalize" . }}
{{- $v := .Values }}
{{- if $v.networkPolicy.enabled }}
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
    {{- with $v.networkPolicy.monitoring }}
    - from:
        {{- toYaml . | nindent 8 }}
      ports: [{port: admin}]
    {{- end }}
{{- $entries := ternary (list "gateway") (list "distributor" "frontend") $v.gateway.enabled }}
{{- range $entry := $entries }}
{{- $doer := include "clew.doer" (dict "root" $ "name" $entry) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-{{ $entry }}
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
      {{- with $v.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
