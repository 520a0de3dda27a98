{{/* A component's pod template. The arguments are root, name, settings (from clew.settings)
     and, for an ingester, zone. */}}
{{- define "clew.pod" -}}
{{- $root := .root -}}
{{- $v := $root.Values -}}
{{- $name := include "clew.fullname" $root -}}
{{- $s := .settings -}}
{{- $ingests := eq .name "ingester" -}}
{{- $lets := or (eq .name "gateway") (and (eq .name "single") $v.gateway.enabled) -}}
{{- $tls := and (include "clew.tls" $root) (ne .name "single") -}}
{{- $backend := and (include "clew.needsBucket" .) (include "clew.hasBucket" $root) -}}
{{- $s3 := eq $backend "s3" -}}
{{- $azure := and (eq $backend "azure") $v.storage.azure -}}
{{- $gcsSecret := and (eq $backend "gcs") $v.storage.gcs.secretName -}}
{{- $identity := and $s3 $v.storage.s3.webIdentity.enabled -}}
metadata:
  annotations:
    checksum/config: {{ include "clew.config" . | sha256sum }}
    {{- with $s.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  labels:
    {{- include "clew.selector" $root | nindent 4 }}
    app.kubernetes.io/component: {{ .name }}
    {{- with .zone }}
    clew.zone: {{ quote . }}
    {{- end }}
    {{- if and $azure $azure.workloadIdentity.enabled }}
    azure.workload.identity/use: "true"
    {{- end }}
    {{- with $s.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "clew.serviceAccount" $root }}
  automountServiceAccountToken: {{ or $ingests (and $lets $v.gateway.authDelegator) }}
  enableServiceLinks: false
  {{- with $v.image.pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  terminationGracePeriodSeconds: {{ $s.terminationGracePeriodSeconds | default (ternary 1800 60 $ingests) }}
  securityContext:
    {{- toYaml $s.podSecurityContext | nindent 4 }}
  {{- with $s.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  {{- with $s.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $s.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $s.affinity }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  topologySpreadConstraints:
    {{- if $s.topologySpreadConstraints }}
    {{- toYaml $s.topologySpreadConstraints | nindent 4 }}
    {{- else }}
    {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- include "clew.selector" $root | nindent 10 }}
          app.kubernetes.io/component: {{ $.name }}
    {{- end }}
    {{- end }}
  {{- with $s.initContainers }}
  initContainers:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: clew
      image: {{ include "clew.image" $root }}
      imagePullPolicy: {{ $v.image.pullPolicy }}
      command: [clew]
      args:
        - --config=/etc/clew/config/clew.yaml
        {{- with .zone }}
        - --set=ring.zone={{ . }}
        {{- end }}
        {{- /* Not in the ConfigMap, which pods of the previous release read too while they are replaced. */}}
        {{- if eq (include "clew.scrapedPort" $root) "metrics" }}
        - --set=ports.metrics=3201
        {{- end }}
        {{- range $s.args }}
        - {{ . | quote }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        {{- if $ingests }}
        - name: INGESTER_SETS
          value: {{ include "clew.ingesterSets" $root }}
        {{- end }}
        {{- if and $v.ring.keySecret.name (not (has .name (list "single" "gateway"))) }}
        - name: RING_KEY
          valueFrom: {secretKeyRef: {name: {{ $v.ring.keySecret.name | quote }}, key: {{ $v.ring.keySecret.key | quote }}}}
        {{- end }}
        {{- if and $s3 $v.storage.s3.secretName }}
        {{- range $env, $key := dict "S3_BUCKET" "bucket" "S3_ENDPOINT" "endpoint" "S3_REGION" "region" "S3_ACCESS_KEY_ID" "access_key_id" "S3_ACCESS_KEY_SECRET" "access_key_secret" }}
        {{- if not (get $v.storage.s3 $key) }}
        - name: {{ $env }}
          valueFrom: {secretKeyRef: {name: {{ $v.storage.s3.secretName | quote }}, key: {{ $key }}, optional: {{ ne $key "bucket" }}}}
        {{- end }}
        {{- end }}
        {{- end }}
        {{- if and $azure $azure.secretName }}
        {{- range $key := list "container" "account_name" "account_key" "connection_string" }}
        - name: AZURE_{{ upper $key }}
          valueFrom: {secretKeyRef: {name: {{ $azure.secretName | quote }}, key: {{ $key }}, optional: {{ or (ne $key "container") (not (empty $azure.container)) }}}}
        {{- end }}
        {{- end }}
        {{- if and $gcsSecret (not $v.storage.gcs.bucket) }}
        - name: GCS_BUCKET
          valueFrom: {secretKeyRef: {name: {{ $gcsSecret | quote }}, key: bucketname}}
        {{- end }}
        {{- if $identity }}
        - name: AWS_WEB_IDENTITY_TOKEN_FILE
          value: /var/run/secrets/clew/identity/token
        - name: AWS_ROLE_ARN
          {{- if $v.storage.s3.webIdentity.roleARN }}
          value: {{ $v.storage.s3.webIdentity.roleARN }}
          {{- else }}
          valueFrom: {secretKeyRef: {name: {{ $v.storage.s3.secretName | quote }}, key: role_arn}}
          {{- end }}
        {{- end }}
        {{- with $s.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $s.envFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        {{- range $port := include "clew.ports" . | fromYamlArray }}
        - {name: {{ $port.name }}, containerPort: {{ $port.port }}, protocol: {{ $port.protocol | default "TCP" }}}
        {{- end }}
      {{- $scheme := ternary "HTTPS" "HTTP" (not (not $tls)) }}
      readinessProbe:
        httpGet: {path: /ready, port: admin, scheme: {{ $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 3
      # Liveness avoids /ready, which depends on the whole cluster, so a restart would not help.
      livenessProbe:
        httpGet: {path: /metrics, port: admin, scheme: {{ $scheme }}}
        initialDelaySeconds: 30
        periodSeconds: 30
        timeoutSeconds: 10
        failureThreshold: 5
      lifecycle:
        preStop:
          {{- if $ingests }}
          exec:
            command: [clew, leave, --config=/etc/clew/config/clew.yaml, --set=ring.zone={{ .zone }}, --stateful-set={{ include "clew.ingesterSet" . }}]
          {{- else }}
          # Wait until clients have stopped sending requests to this pod.
          sleep: {seconds: 10}
          {{- end }}
      resources:
        {{- toYaml $s.resources | nindent 8 }}
      securityContext:
        {{- toYaml $s.securityContext | nindent 8 }}
      volumeMounts:
        - {name: config, mountPath: /etc/clew/config, readOnly: true}
        - {name: data, mountPath: /var/lib/clew}
        {{- if $lets }}
        - {name: gateway, mountPath: /etc/clew/gateway, readOnly: true}
        {{- if include "clew.gatewayTLS" $root }}
        - {name: gateway-tls, mountPath: /etc/clew/gateway-tls, readOnly: true}
        {{- end }}
        {{- end }}
        {{- if include "clew.rules" . }}
        - {name: rules, mountPath: /etc/clew/rules, readOnly: true}
        {{- end }}
        {{- if include "clew.notifications" . }}
        - {name: notifications, mountPath: /etc/clew/notifications, readOnly: true}
        {{- end }}
        {{- if include "clew.remoteWrite" . }}
        - {name: remote-write, mountPath: /etc/clew/remote-write, readOnly: true}
        {{- end }}
        {{- if $tls }}
        - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
        {{- end }}
        {{- if and $s3 $v.storage.s3.caConfigMap }}
        - {name: s3-ca, mountPath: /etc/clew/s3-ca, readOnly: true}
        {{- end }}
        {{- if $gcsSecret }}
        - {name: gcs, mountPath: /etc/clew/gcs, readOnly: true}
        {{- end }}
        {{- if $identity }}
        - {name: identity, mountPath: /var/run/secrets/clew/identity, readOnly: true}
        {{- end }}
        {{- with $s.volumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with $s.sidecars }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}, items: [{key: {{ .name }}.yaml, path: clew.yaml}{{ if $v.tenantLimits }}, {key: limits.yaml, path: limits.yaml}{{ end }}{{ if $v.retentionRules }}, {key: retention.yaml, path: retention.yaml}{{ end }}]}
    {{- if not (has .name (list "ingester" "single")) }}
    - name: data
      emptyDir: {}
    {{- end }}
    {{- if $lets }}
    - name: gateway
      secret: {secretName: {{ $v.gateway.secretName | default (printf "%s-gateway" $name) | quote }}}
    {{- with include "clew.gatewayTLS" $root }}
    - name: gateway-tls
      secret: {secretName: {{ . | quote }}}
    {{- end }}
    {{- end }}
    {{- if include "clew.rules" . }}
    - name: rules
      configMap:
        name: {{ $name }}-rules
        {{- if $v.multitenancy }}
        items:
          {{- range $tenant, $_ := $v.rules }}
          - {key: {{ $tenant }}.yaml, path: {{ $tenant }}/rules.yaml}
          {{- end }}
        {{- end }}
    {{- end }}
    {{- if include "clew.notifications" . }}
    - name: notifications
      projected:
        sources:
          {{- if $v.notifications.receivers }}
          - secret: {name: {{ include "clew.fullname" $root }}-notifications}
          {{- end }}
          {{- with $v.notifications.secretName }}
          - secret: {name: {{ . | quote }}}
          {{- end }}
    {{- end }}
    {{- with include "clew.remoteWrite" . }}
    - name: remote-write
      secret: {secretName: {{ . | quote }}}
    {{- end }}
    {{- if $tls }}
    - name: tls
      secret: {secretName: {{ include "clew.tls" $root | quote }}}
    {{- end }}
    {{- if and $s3 $v.storage.s3.caConfigMap }}
    - name: s3-ca
      configMap: {name: {{ $v.storage.s3.caConfigMap | quote }}}
    {{- end }}
    {{- if $gcsSecret }}
    - name: gcs
      secret: {secretName: {{ $gcsSecret | quote }}, items: [{key: key.json, path: key.json}]}
    {{- end }}
    {{- if $identity }}
    - name: identity
      projected: {sources: [{serviceAccountToken: {path: token, audience: {{ $v.storage.s3.webIdentity.audience }}}}]}
    {{- end }}
    {{- with $s.volumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/* A component's ports, for its containers and Services. */}}
{{- define "clew.ports" -}}
{{- $single := eq .name "single" -}}
{{- $v := .root.Values -}}
{{- $tls := include "clew.tls" .root -}}
{{- /* Without TLS, nothing else identifies a port as gRPC. */ -}}
{{- $grpc := ternary "" ", app: kubernetes.io/h2c" (not (not $tls)) -}}
- {name: admin, port: {{ ternary 8081 3200 (eq .name "gateway") }}}
{{- if eq (include "clew.scrapedPort" .root) "metrics" }}
- {name: metrics, port: 3201}
{{- end }}
{{- if not (has .name (list "single" "gateway")) }}
- {name: internal, port: 9096}
- {name: gossip, port: 7946}
- {name: gossip-udp, port: 7946, protocol: UDP}
{{- end }}
{{- if or $single (eq .name "distributor") }}
- {name: otlp-grpc, port: 4317, serve: distributor{{ $grpc }}}
- {name: otlp-http, port: 4318, serve: distributor}
- {name: jaeger-http, port: 14268, serve: distributor}
- {name: jaeger-grpc, port: 14250, serve: distributor{{ $grpc }}}
- {name: zipkin, port: 9411, serve: distributor}
- {name: sampling-http, port: 5778, serve: distributor}
- {name: sampling-grpc, port: 5779, serve: distributor{{ $grpc }}}
{{- /* UDP packets carry no tenant and cannot use TLS. */}}
{{- if and (not $tls) (or (not $v.multitenancy) (dig "distributor" "packet_tenant" "" $v.config)) }}
- {name: jaeger-compact, port: 6831, protocol: UDP, serve: distributor}
- {name: jaeger-binary, port: 6832, protocol: UDP, serve: distributor}
{{- end }}
{{- end }}
{{- if or $single (eq .name "frontend") }}
- {name: ui, port: 16686, serve: frontend}
{{- if not $single }}
- {name: zipkin, port: 9411, serve: frontend}
{{- end }}
- {name: jaeger-query, port: 16685, serve: frontend{{ $grpc }}}
- {name: tempo-grpc, port: 9095, serve: frontend{{ $grpc }}}
{{- end }}
{{- if or (eq .name "gateway") (and $single $v.gateway.enabled) }}
- {name: gateway, port: 8080, serve: gateway}
- {name: gateway-grpc, port: 8090, serve: gateway{{ if not (include "clew.gatewayTLS" .root) }}, app: kubernetes.io/h2c{{ end }}}
{{- end }}
{{- end -}}

{{/* A value that changes with the ingesters' pod templates, or nothing if no controller rolls them out. */}}
{{- define "clew.rolloutChecksum" -}}
{{- if and (eq .Values.mode "cluster") (dig "enabled" true (.Values.rollout | default dict)) -}}
{{- $s := include "clew.settings" (dict "root" . "name" "ingester") | fromYaml -}}
{{- list (include "clew.pod" (dict "root" . "name" "ingester" "settings" $s "zone" "all")) .Values.ingester.zones | toJson | sha256sum | trunc 16 -}}
{{- end -}}
{{- end -}}
