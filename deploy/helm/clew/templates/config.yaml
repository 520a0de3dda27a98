{{- include "clew.normalize" . }}
{{- include "clew.check" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "clew.fullname" . }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
data:
  {{- range include "clew.components" . | fromYamlArray }}
  {{ . }}.yaml: |
    {{- include "clew.config" (dict "root" $ "name" .) | nindent 4 }}
  {{- end }}
  {{- with .Values.tenantLimits }}
  limits.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.retentionRules }}
  retention.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if and .Values.gateway.enabled (not .Values.gateway.secretName) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "clew.fullname" . }}-gateway
  labels:
    {{- include "clew.labels" . | nindent 4 }}
stringData:
  tenants.yaml: |
    {{- dict "tenants" .Values.gateway.tenants | toYaml | nindent 4 }}
  rbac.yaml: |
    {{- toYaml .Values.gateway.rbac | nindent 4 }}
{{- end }}
{{- with .Values.rules }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "clew.fullname" $ }}-rules
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
data:
  {{- range $name, $file := . }}
  {{- dict (printf "%s.yaml" $name) (ternary $file (toYaml $file) (kindIs "string" $file)) | toYaml | nindent 2 }}
  {{- end }}
{{- end }}
{{- if (.Values.notifications).receivers }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "clew.fullname" . }}-notifications
  labels:
    {{- include "clew.labels" . | nindent 4 }}
stringData:
  receivers.yaml: |
    {{- pick .Values.notifications "receivers" "routes" | toYaml | nindent 4 }}
{{- end }}
{{- with (.Values.remoteWrite).targets }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "clew.fullname" $ }}-remote-write
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
stringData:
  remote-write.yaml: |
    {{- dict "targets" . | toYaml | nindent 4 }}
{{- end }}
