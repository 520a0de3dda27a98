{{- /* The controller that replaces ingesters one zone at a time, and its permissions. */}}
{{- include "clew.normalize" . }}
{{- with include "clew.rolloutChecksum" . }}
{{- $v := $.Values }}
{{- $own := $v.rollout | default dict }}
{{- $name := printf "%s-rollout" (include "clew.fullname" $) }}
{{- $sets := include "clew.ingesterSets" $ | splitList " " }}
{{- /* Each zone has names for all replicas, which leaves room for kubectl scale. */}}
{{- $replicas := (include "clew.settings" (dict "root" $ "name" "ingester") | fromYaml).replicas }}
{{- $pods := list }}
{{- range $set := $sets }}
{{- range until (int $replicas) }}
{{- $pods = append $pods (printf "%s-%d" $set .) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: {{ toJson $sets }}}
  - {apiGroups: [apps], resources: [statefulsets/status], verbs: [patch], resourceNames: {{ toJson $sets }}}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: {{ toJson $pods }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace | quote }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: rollout
spec:
  replicas: 1
  # The new controller is ready when the rollout is complete. The old one must not count as available meanwhile.
  strategy: {type: Recreate}
  progressDeadlineSeconds: 7200
  selector:
    matchLabels:
      {{- include "clew.selector" $ | nindent 6 }}
      app.kubernetes.io/component: rollout
  template:
    metadata:
      {{- with $v.pods.annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      labels:
        {{- include "clew.selector" $ | nindent 8 }}
        app.kubernetes.io/component: rollout
        {{- with $v.pods.labels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      {{- $placement := pick $v.pods "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- range $key, $value := set $placement "imagePullSecrets" $v.image.pullSecrets }}
      {{- if $value }}
      {{- dict $key $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      securityContext:
        {{- toYaml $v.pods.podSecurityContext | nindent 8 }}
      containers:
        - name: rollout
          image: {{ $own.image | default (include "clew.image" $) }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          command: [clew, rollout]
          args:
            - --namespace={{ $.Release.Namespace }}
            - --selector=app.kubernetes.io/name={{ include "clew.name" $ }},app.kubernetes.io/instance={{ $.Release.Name }},app.kubernetes.io/component=ingester
            - --checksum={{ . }}
            - --listen=:8081
            {{- toYaml $sets | nindent 12 }}
          ports:
            - {name: ready, containerPort: 8081, protocol: TCP}
          readinessProbe:
            httpGet: {path: /ready, port: ready}
            periodSeconds: 2
          resources:
            {{- $resources := dict "requests" (dict "cpu" "10m" "memory" "64Mi") "limits" (dict "memory" "256Mi") }}
            {{- mergeOverwrite $resources ($own.resources | default dict) | toYaml | nindent 12 }}
          securityContext:
            {{- toYaml $v.pods.securityContext | nindent 12 }}
{{- end }}
