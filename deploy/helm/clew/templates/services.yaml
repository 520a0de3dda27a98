{{- /* The addresses are the same in both modes. */}}
{{- include "clew.normalize" . }}
{{- $name := include "clew.fullname" . }}
{{- $services := dict (printf "%s-distributor" $name) "distributor" (printf "%s-frontend" $name) "frontend" }}
{{- $certified := include "clew.gatewayService" . }}
{{- if .Values.gateway.enabled }}
{{- $services = merge $services (dict (printf "%s-gateway" $name) "gateway" $certified "gateway") }}
{{- end }}
{{- range $service, $serves := $services }}
{{- $doer := include "clew.doer" (dict "root" $ "name" $serves) }}
{{- $s := get (get $.Values $serves) "service" | default dict }}
{{- /* The OpenShift console's Service needs no load balancer of its own. */}}
{{- $s = ternary $s dict (eq $service (printf "%s-%s" $name $serves)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $serves }}
  {{- $annotations := $s.annotations | default dict }}
  {{- if and (eq $service $certified) $.Values.gateway.tls.openshift }}
  {{- $annotations = merge (dict "service.beta.openshift.io/serving-cert-secret-name" (include "clew.gatewayTLS" $)) $annotations }}
  {{- end }}
  {{- with $annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $s.type | default "ClusterIP" }}
  {{- with $s.loadBalancerClass }}
  loadBalancerClass: {{ . }}
  {{- end }}
  {{- with $s.trafficDistribution }}
  trafficDistribution: {{ . }}
  {{- end }}
  {{- with $s.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "clew.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $doer }}
  ports:
    {{- if eq $serves "frontend" }}
    - {name: tempo, port: 3200, targetPort: admin}
    {{- end }}
    {{- range include "clew.ports" (dict "root" $ "name" $doer) | fromYamlArray }}
    {{- if eq (get . "serve" | default "") $serves }}
    - {name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }}, protocol: {{ .protocol | default "TCP" }}{{ with .app }}, appProtocol: {{ . }}{{ end }}}
    {{- end }}
    {{- end }}
{{- end }}
---
# All pods, for metrics.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-members
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "clew.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 3200, targetPort: admin}
    {{- if eq (include "clew.scrapedPort" .) "metrics" }}
    - {name: metrics, port: 3201, targetPort: metrics}
    {{- end }}
{{- if and (eq .Values.mode "cluster") .Values.gateway.enabled }}
---
# Gateways discover each other here, so that only one of them renews each browser session.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-gateway-peers
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    app.kubernetes.io/component: gateway
spec:
  clusterIP: None
  selector:
    {{- include "clew.selector" . | nindent 4 }}
    app.kubernetes.io/component: gateway
  ports:
    - {name: admin, port: 8081, targetPort: admin}
{{- end }}
{{- if eq .Values.mode "cluster" }}
---
# Members discover the ring here. They become ready only after joining it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ingester
  labels:
    {{- include "clew.labels" . | nindent 4 }}
    app.kubernetes.io/component: ingester
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "clew.selector" . | nindent 4 }}
    app.kubernetes.io/component: ingester
  ports:
    - {name: gossip, port: 7946, targetPort: gossip}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
{{- end }}
