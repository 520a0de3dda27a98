{{- /* helm test writes traces and reads them back with each kind of query. */}}
{{- include "clew.normalize" . }}
{{- $name := include "clew.fullname" . }}
{{- $tls := and (include "clew.tls" .) (eq .Values.mode "cluster") }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-verify
  labels:
    {{- include "clew.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.pods.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.pods.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- toYaml .Values.pods.podSecurityContext | nindent 4 }}
  containers:
    - name: verify
      image: {{ include "clew.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [clew, verify]
      args:
        - --otlp-url={{ $name }}-distributor:4317
        - --url={{ ternary "https" "http" (not (not $tls)) }}://{{ $name }}-frontend:3200
        - --wait=30s
        {{- if .Values.multitenancy }}
        - --tenant=clew-verify
        {{- end }}
        {{- if $tls }}
        - --ca=/etc/clew/tls/ca.crt
        - --cert=/etc/clew/tls/tls.crt
        - --key=/etc/clew/tls/tls.key
        {{- end }}
      securityContext:
        {{- toYaml .Values.pods.securityContext | nindent 8 }}
      resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
      {{- if $tls }}
      volumeMounts:
        - {name: tls, mountPath: /etc/clew/tls, readOnly: true}
      {{- end }}
  {{- if $tls }}
  volumes:
    - name: tls
      secret: {secretName: {{ include "clew.tls" . | quote }}}
  {{- end }}
