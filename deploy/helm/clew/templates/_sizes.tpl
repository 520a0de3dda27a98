{{/* The preset that the value size names. Each is a values file in the folder sizes. */}}
{{- define "clew.size" -}}
{{- .Files.Get (printf "sizes/%s.yaml" .Values.size) -}}
{{- end -}}

{{/* A component's merged settings: the pods values, the size preset and the component's own values. */}}
{{- define "clew.settings" -}}
{{- $size := include "clew.size" .root | fromYaml -}}
{{- $s := mergeOverwrite (dict "replicas" 1) (deepCopy .root.Values.pods) (get $size .name) (deepCopy (get .root.Values .name)) -}}
{{- /* The one pod also needs the variables of the gateway's files. */ -}}
{{- range $key, $more := pick .root.Values.gateway "env" "envFrom" -}}
{{- if and (eq $.name "single") $.root.Values.gateway.enabled -}}{{- $_ := set $s $key (concat (get $s $key | default list) $more) -}}{{- end -}}
{{- end -}}
{{- toYaml $s -}}
{{- end -}}

{{/* The fewest pods of an autoscaled component. By default these are its replicas, up to maxReplicas. */}}
{{- define "clew.minReplicas" -}}
{{- .autoscaling.minReplicas | default (min .replicas (.autoscaling.maxReplicas | default .replicas)) -}}
{{- end -}}
