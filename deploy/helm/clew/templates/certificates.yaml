{{- /* cert-manager Certificates, for the gateway's clients and for traffic between components. */}}
{{- include "clew.normalize" . }}
{{- $name := include "clew.fullname" . }}
{{- $t := .Values.gateway.tls }}
{{- if and .Values.gateway.enabled $t.certManager.issuerRef (not $t.secretName) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-gateway
  labels:
    {{- include "clew.labels" . | nindent 4 }}
spec:
  secretName: {{ include "clew.gatewayTLS" . | quote }}
  issuerRef:
    {{- toYaml $t.certManager.issuerRef | nindent 4 }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth]
  dnsNames:
    {{- with $t.certManager.dnsNames }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    {{- include "clew.dnsNames" (dict "root" . "services" (list "gateway")) | nindent 4 }}
    {{- end }}
{{- end }}
{{- if and (eq .Values.mode "cluster") .Values.tls.certManager.issuerRef (not .Values.tls.secretName) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
spec:
  secretName: {{ include "clew.tls" . | quote }}
  issuerRef:
    {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    {{- include "clew.dnsNames" (dict "root" . "services" (list "distributor" "frontend")) | nindent 4 }}
{{- end }}
