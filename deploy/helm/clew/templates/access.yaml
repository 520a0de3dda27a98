{{- include "clew.normalize" . }}
{{- $name := include "clew.fullname" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "clew.serviceAccount" . }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if eq .Values.mode "cluster" }}
---
# A stopping ingester asks the Kubernetes API whether it will be restarted.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-ingester
  labels:
    {{- include "clew.labels" . | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
    resourceNames:
      {{- include "clew.ingesterSets" . | splitList " " | toYaml | nindent 6 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-ingester
  labels:
    {{- include "clew.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-ingester}
subjects:
  - {kind: ServiceAccount, name: {{ include "clew.serviceAccount" . }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
{{- if and .Values.gateway.enabled .Values.gateway.authDelegator }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-token-reviews
  labels:
    {{- include "clew.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects:
  - {kind: ServiceAccount, name: {{ include "clew.serviceAccount" . }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
