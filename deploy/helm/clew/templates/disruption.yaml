{{- /* Allows one disrupted pod per component. The pod of mode: single can always be evicted. */}}
{{- include "clew.normalize" . }}
{{- range $name := include "clew.components" . | fromYamlArray }}
{{- if ne $name "single" }}
{{- $s := include "clew.settings" (dict "root" $ "name" $name) | fromYaml }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "clew.fullname" $ }}-{{ $name }}
  labels:
    {{- include "clew.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $name }}
spec:
  {{- toYaml ($s.podDisruptionBudget | default (dict "maxUnavailable" 1)) | nindent 2 }}
  {{- /* Unready pods must not block a drain. But an unready ingester may be replaying spans that queries need. */}}
  {{- if ne $name "ingester" }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels:
      {{- include "clew.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $name }}
{{- end }}
{{- end }}
