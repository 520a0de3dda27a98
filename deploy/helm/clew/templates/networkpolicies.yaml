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
{{- if $v.networkPolicy.senders }}{{ $entries = append $entries "senders" }}{{ end }}
{{- range $policy := $entries }}
{{- $senders := eq $policy "senders" }}
{{- $entry := ternary "distributor" $policy $senders }}
{{- $doer := include "clew.doer" (dict "root" $ "name" $entry) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-{{ $policy }}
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
      {{- with ternary $v.networkPolicy.senders $v.networkPolicy.clients $senders }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
