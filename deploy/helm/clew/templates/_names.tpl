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
app.kubernetes.io/name: {{ include "clew.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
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
{{- else if or $t.certManager.issuerRef $t.openshift -}}{{ include "clew.gatewayService" . }}-tls
{{- end -}}
{{- end -}}

{{- define "clew.tls" -}}
{{- if .Values.tls.secretName -}}{{ .Values.tls.secretName }}
{{- else if .Values.tls.certManager.issuerRef -}}{{ include "clew.fullname" . }}-tls
{{- end -}}
{{- end -}}

{{/* Whether the release has network policies. Unless the values say, it has them with the gateway. */}}
{{- define "clew.networkPolicy" -}}
{{- $said := .Values.networkPolicy.enabled -}}
{{- if ternary $said .Values.gateway.enabled (kindIs "bool" $said) -}}yes{{- end -}}
{{- end -}}

{{/* The name of the port for Prometheus. The port admin also serves queries, so a policy that guards a login
     must keep it closed. */}}
{{- define "clew.scrapedPort" -}}
{{- ternary "metrics" "admin" (and .Values.gateway.enabled (not (empty (include "clew.networkPolicy" .)))) -}}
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

{{/* The StatefulSet of a zone. The arguments are root and zone. Kubernetes creates no pods for a set whose
     name is longer than 52 characters. */}}
{{- define "clew.ingesterSet" -}}
{{- $name := printf "%s-ingester-%s" (include "clew.fullname" .root) (regexReplaceAll "[_.]" (lower .zone) "-") -}}
{{- if gt (len $name) 52 -}}
{{- $name = printf "%s-%s" (trunc 43 $name | trimSuffix "-") (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The StatefulSets of all zones, separated by spaces. */}}
{{- define "clew.ingesterSets" -}}
{{- $sets := list -}}
{{- range .Values.ingester.zones -}}
{{- $sets = append $sets (include "clew.ingesterSet" (dict "root" $ "zone" .name)) -}}
{{- end -}}
{{- join " " $sets -}}
{{- end -}}

{{/* The Service that the gateway's certificate names. OpenShift issues a certificate for one Service only,
     and its console calls a fixed name. */}}
{{- define "clew.gatewayService" -}}
{{- if (.Values.openshiftConsole).enabled }}tempo-{{ end }}{{ include "clew.fullname" . }}-gateway
{{- end -}}

{{/* The tenants that the OpenShift console offers. */}}
{{- define "clew.consoleTenants" -}}
{{- $names := list -}}
{{- range .Values.gateway.tenants -}}
{{- if hasKey . "openshift" -}}{{- $names = append $names .name -}}{{- end -}}
{{- end -}}
{{- .Values.openshiftConsole.tenants | default $names | toYaml -}}
{{- end -}}
