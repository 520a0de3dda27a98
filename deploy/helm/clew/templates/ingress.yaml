{{- /* External access: Ingress, HTTPRoute and OpenShift Route. */}}
{{- include "clew.normalize" . }}
{{- $v := .Values }}
{{- $name := include "clew.fullname" . }}
{{- $to := ternary (include "clew.gatewayService" .) (printf "%s-frontend" $name) $v.gateway.enabled }}
{{- $port := ternary "gateway" "ui" $v.gateway.enabled }}
{{- $tls := and $v.gateway.enabled (include "clew.gatewayTLS" .) }}
{{- if $v.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
  {{- with $v.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $v.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- with $v.ingress.tlsSecretName }}
  tls:
    - {secretName: {{ . | quote }}, hosts: [{{ $v.ingress.host }}]}
  {{- end }}
  rules:
    - host: {{ $v.ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: {{ $to }}, port: {name: {{ $port }}}}}
{{- end }}
{{- if $v.httpRoute.enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
  {{- with $v.httpRoute.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* The Gateway API's defaults are written out, because Argo CD shows a route without them as out of sync. */}}
  parentRefs:
    {{- range $v.httpRoute.parentRefs }}
    {{- $parent := mergeOverwrite (dict "group" "gateway.networking.k8s.io" "kind" "Gateway") . }}
    {{- list $parent | toYaml | nindent 4 }}
    {{- end }}
  {{- with $v.httpRoute.hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - {group: "", kind: Service, name: {{ $to }}, port: {{ ternary 8080 16686 $v.gateway.enabled }}, weight: 1}
{{- if $tls }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
spec:
  targetRefs:
    - {group: "", kind: Service, name: {{ $to }}, sectionName: gateway}
  validation:
    # A DNS name in the certificate.
    {{- $names := ternary $v.httpRoute.hostnames $v.gateway.tls.certManager.dnsNames (not (not $v.gateway.tls.secretName)) }}
    hostname: {{ first $names | default (printf "%s.%s.svc" $to .Release.Namespace) }}
    {{- if $v.httpRoute.caConfigMap }}
    caCertificateRefs:
      - {group: "", kind: ConfigMap, name: {{ $v.httpRoute.caConfigMap | quote }}}
    {{- else }}
    wellKnownCACertificates: System
    {{- end }}
{{- end }}
{{- end }}
{{- if $v.route.enabled }}
---
apiVersion: route.openshift.io/v1
kind: Route
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" . | nindent 4 }}
  {{- with $v.route.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $v.route.host }}
  host: {{ . }}
  {{- end }}
  to: {kind: Service, name: {{ $to }}, weight: 100}
  port: {targetPort: {{ $port }}}
  # The router trusts certificates from the service CA. Other certificates are presented to clients.
  tls:
    termination: {{ if not $tls }}edge{{ else if $v.gateway.tls.openshift }}reencrypt{{ else }}passthrough{{ end }}
    insecureEdgeTerminationPolicy: Redirect
{{- end }}
