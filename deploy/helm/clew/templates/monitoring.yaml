{{- include "clew.normalize" . }}
{{- $m := .Values.monitoring }}
{{- $name := include "clew.fullname" . }}
{{- $tls := and (eq .Values.mode "cluster") (include "clew.tls" .) }}
{{- if $m.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    {{- with $m.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "clew.selector" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - port: {{ include "clew.scrapedPort" . }}
      interval: {{ $m.serviceMonitor.interval }}
      {{- if $tls }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ $tls | quote }}, key: ca.crt}}
        serverName: {{ $name }}-frontend
      {{- end }}
{{- end }}
{{- if $m.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    {{- with $m.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "rules/clew.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if $m.dashboards.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboards
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    {{- with $m.dashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $m.dashboards.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{- range $path, $text := .Files.Glob "dashboards/*.json" }}
  clew-{{ base $path }}: |
    {{- $text | toString | nindent 4 }}
  {{- end }}
{{- end }}
{{- if $m.datasource.enabled }}
{{- /* Grafana limits a uid to 40 characters. */}}
{{- $metrics := printf "%s-metrics" (trunc 32 $name) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-datasource
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    {{- with $m.datasource.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  {{ $name }}.yaml: |
    apiVersion: 1
    datasources:
      - name: Clew{{ with $m.datasource.tenant }} ({{ . }}){{ end }}
        uid: {{ $name }}
        type: tempo
        access: proxy
        url: http://{{ $name }}-frontend.{{ .Release.Namespace }}:3200
        jsonData:
          streamingEnabled: {search: true, metrics: true}
          nodeGraph: {enabled: true}
          serviceMap: {datasourceUid: {{ $metrics }}}
          {{- with $m.datasource.tenant }}
          httpHeaderName1: X-Scope-OrgID
        secureJsonData:
          httpHeaderValue1: {{ . | quote }}
          {{- end }}
      - name: Clew metrics{{ with $m.datasource.tenant }} ({{ . }}){{ end }}
        uid: {{ $metrics }}
        type: prometheus
        access: proxy
        url: http://{{ $name }}-frontend.{{ .Release.Namespace }}:3200/prometheus
        jsonData:
          prometheusType: Prometheus
          prometheusVersion: 3.0.0
          exemplarTraceIdDestinations: [{name: trace_id, datasourceUid: {{ $name }}}]
          {{- with $m.datasource.tenant }}
          httpHeaderName1: X-Scope-OrgID
        secureJsonData:
          httpHeaderValue1: {{ . | quote }}
          {{- end }}
{{- end }}
