{{- /* Autoscaling of the stateless components, with a HorizontalPodAutoscaler or KEDA. */}}
{{- include "clew.normalize" . }}
{{- $in := printf "{namespace=%q}" .Release.Namespace }}
{{- range $name := include "clew.components" . | fromYamlArray }}
{{- $s := include "clew.settings" (dict "root" $ "name" $name) | fromYaml }}
{{- $a := $s.autoscaling | default dict }}
{{- if and $a.enabled (ne $name "ingester") }}
{{- $target := printf "%s-%s" (include "clew.fullname" $) $name }}
{{- $least := include "clew.minReplicas" $s | int }}
{{- $most := $a.maxReplicas | default (max $least (mul 5 $s.replicas)) | int }}
{{- include "clew.checkReplicas" (dict "name" $name "least" $least "most" $most) }}
---
{{- if $.Values.keda.enabled }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $target }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $name }}
spec:
  scaleTargetRef: {name: {{ $target }}}
  minReplicaCount: {{ $least }}
  maxReplicaCount: {{ $most }}
  {{- with $a.behavior }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        {{- toYaml . | nindent 8 }}
  {{- end }}
  triggers:
    - type: cpu
      metricType: Utilization
      metadata: {value: {{ $a.cpu | default 70 | quote }}}
    {{- if and $.Values.keda.prometheus (eq $name "querier") }}
    # Scale in proportion to the time that query shards wait for a querier.
    - type: prometheus
      metricType: Value
      metadata:
        serverAddress: {{ $.Values.keda.prometheus }}
        query: histogram_quantile(0.9, sum by (le) (rate(clew_frontend_queue_seconds_bucket{{ $in }}[2m]))) > 0 or vector(0)
        threshold: "0.1"
    {{- end }}
    {{- if and $.Values.keda.prometheus (eq $name "compactor") }}
    # One compactor per 16 GiB of backlog, which is an hour of work.
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: {{ $.Values.keda.prometheus }}
        query: sum(clew_compactor_debt_bytes{{ $in }})
        threshold: "17179869184"
    {{- end }}
{{- else }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $target }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $name }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $target }}}
  minReplicas: {{ $least }}
  maxReplicas: {{ $most }}
  {{- with $a.behavior }}
  behavior:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  metrics:
    {{- if $a.metrics }}
    {{- toYaml $a.metrics | nindent 4 }}
    {{- else }}
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: {{ $a.cpu | default 70 }}}}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
