{{- /* The stateful pods: the ingesters of each zone, or the pod of mode: single. */}}
{{- include "clew.normalize" . }}
{{- $kind := ternary "single" "ingester" (eq .Values.mode "single") }}
{{- $s := include "clew.settings" (dict "root" . "name" $kind) | fromYaml }}
{{- $zones := ternary (list (dict)) .Values.ingester.zones (eq $kind "single") }}
{{- $checksum := include "clew.rolloutChecksum" . }}
{{- range $i, $zone := $zones }}
{{- $name := include "clew.fullname" $ }}
{{- with $zone.name }}
{{- $name = include "clew.ingesterSet" (dict "root" $ "zone" .) }}
{{- end }}
{{- include "clew.checkVolumes" (dict "root" $ "name" $name "key" $kind "persistence" $s.persistence) }}
{{- /* If the replicas do not divide evenly, the first zones get one more each. */}}
{{- $replicas := div (sub (add $s.replicas (len $zones)) (add $i 1)) (len $zones) }}
{{- $own := deepCopy $s }}
{{- with $zone.nodeSelector }}
{{- $_ := set $own "nodeSelector" (mergeOverwrite (dict) ($own.nodeSelector | default dict) .) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $kind }}
  {{- with $checksum }}
  annotations:
    clew.rollout/checksum: {{ quote . }}
  {{- end }}
spec:
  replicas: {{ $replicas }}
  serviceName: {{ include "clew.fullname" $ }}-{{ ternary "members" "ingester" (eq $kind "single") }}
  # Ring members become ready only after they have found each other.
  podManagementPolicy: Parallel
  {{- if $checksum }}
  # Kubernetes updates no pod below the partition. The rollout controller does, one zone at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 10000}}
  {{- end }}
  {{- $retention := $s.persistence.retention | default dict }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: {{ $retention.whenDeleted | default "Retain" }}, whenScaled: {{ $retention.whenScaled | default "Retain" }}}
  selector:
    matchLabels:
      {{- include "clew.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $kind }}
      {{- with $zone.name }}
      clew.zone: {{ quote . }}
      {{- end }}
  template:
    {{- include "clew.pod" (dict "root" $ "name" $kind "settings" $own "zone" $zone.name) | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- with $s.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $s.persistence.storageClassName }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ $s.persistence.size }}}}
{{- end }}
