{{- define "clew.name" -}}
{{- .Values.nameOverride | default .Chart.Name | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* 40 characters leave room for the names of components, zones and pods. */}}
{{- define "clew.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else if contains (include "clew.name" .) .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name (include "clew.name" .) | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* The selector labels, which never change. */}}
{{- define "clew.selector" -}}
app.kubernetes.io/name: {{ include "clew.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "clew.labels" -}}
{{ include "clew.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "clew.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (ternary (include "clew.fullname" .) "default" .Values.serviceAccount.create) -}}
{{- end -}}

{{- define "clew.image" -}}
{{- $i := .Values.image -}}
{{- if $i.digest -}}{{ $i.repository }}@{{ $i.digest }}{{- else -}}{{ $i.repository }}:{{ $i.tag | default .Chart.AppVersion }}{{- end -}}
{{- end -}}

{{/* The components that have pods of their own. */}}
{{- define "clew.components" -}}
{{- if eq .Values.mode "single" -}}
[single]
{{- else -}}
[distributor, ingester, frontend, querier, compactor{{ if .Values.gateway.enabled }}, gateway{{ end }}]
{{- end -}}
{{- end -}}

{{/* The workload that runs a given component. With mode: single, one workload runs them all. */}}
{{- define "clew.doer" -}}
{{- ternary "single" .name (eq .root.Values.mode "single") -}}
{{- end -}}

{{/* The names of the TLS Secrets, for the gateway's clients and for traffic between components. */}}
{{- define "clew.gatewayTLS" -}}
{{- $t := .Values.gateway.tls -}}
{{- if $t.secretName -}}{{ $t.secretName }}
{{- else if or $t.certManager.issuerRef $t.openshift -}}{{ include "clew.fullname" . }}-gateway-tls
{{- end -}}
{{- end -}}

{{- define "clew.tls" -}}
{{- if .Values.tls.secretName -}}{{ .Values.tls.secretName }}
{{- else if .Values.tls.certManager.issuerRef -}}{{ include "clew.fullname" . }}-tls
{{- end -}}
{{- end -}}

{{/* The in-cluster DNS names that a certificate for the given Services must include. */}}
{{- define "clew.dnsNames" -}}
{{- $names := list -}}
{{- range .services -}}
{{- $name := printf "%s-%s" (include "clew.fullname" $.root) . -}}
{{- $names = concat $names (list $name (printf "%s.%s" $name $.root.Release.Namespace) (printf "%s.%s.svc" $name $.root.Release.Namespace)) -}}
{{- end -}}
{{- toYaml $names -}}
{{- end -}}
