{{/* These templates read the running release. Under helm template they find nothing. */}}

{{/* Refuses a change of a StatefulSet's volume template. Kubernetes refuses it too, but only after Helm has
     applied the other objects. The arguments are root, name, key (of the values) and persistence. */}}
{{- define "clew.checkVolumes" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name -}}
{{- range dig "spec" "volumeClaimTemplates" list $live -}}
{{- $want := $.persistence -}}
{{- $advice := printf "Kubernetes cannot change the volumes of the StatefulSet %s. Keep them with" $.name -}}
{{- $guide := "or see \"Resize volumes\" in docs/kubernetes.md" -}}
{{- $size := .spec.resources.requests.storage -}}
{{- if ne (include "clew.bytes" $size) (include "clew.bytes" $want.size) -}}
{{- fail (printf "size: the values ask for volumes of %v instead of %v. %s %s.persistence.size=%v, %s" $want.size $size $advice $.key $size $guide) -}}
{{- end -}}
{{- $class := .spec.storageClassName | default "" -}}
{{- if ne $class ($want.storageClassName | default "") -}}
{{- fail (printf "%s %s.persistence.storageClassName=%q, %s" $advice $.key $class $guide) -}}
{{- end -}}
{{- $annotations := .metadata.annotations | default dict | toJson -}}
{{- if ne $annotations ($want.annotations | default dict | toJson) -}}
{{- fail (printf "%s %s.persistence.annotations=%s, %s" $advice $.key $annotations $guide) -}}
{{- end -}}
{{- else -}}
{{- if lt (include "clew.bytes" .persistence.size | int64) 1048576 -}}
{{- fail (printf "%s.persistence.size: %v is less than a MiB: add a unit, as in 60Gi" .key .persistence.size) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Whether the release may be running with programs that do not use a gateway. Argo CD renders every sync as
     an installation. It shows by the kinds of the cluster, which it passes on although lookup finds nothing. */}}
{{- define "clew.mayBeUnguarded" -}}
{{- $name := include "clew.fullname" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $blind := and (.Capabilities.APIVersions.Has "v1/Service") (not (lookup "v1" "Service" $namespace "")) -}}
{{- $runs := or .Release.IsUpgrade $blind (lookup "v1" "Service" $namespace (printf "%s-members" $name)) -}}
{{- if and $runs (not (lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace (printf "%s-gateway" $name))) -}}yes{{- end -}}
{{- end -}}

{{/* Refuses a change of mode, after which no pod would read the volumes. */}}
{{- define "clew.checkMode" -}}
{{- $others := ternary (include "clew.ingesterSets" .) (include "clew.fullname" .) (eq .Values.mode "single") -}}
{{- range splitList " " $others -}}
{{- if lookup "apps/v1" "StatefulSet" $.Release.Namespace . -}}
{{- fail (printf "mode: with mode=%s, no pod would read the spans on the volumes of the StatefulSet %s. Keep the mode, or see \"Change the mode\" in docs/kubernetes.md" $.Values.mode .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A quantity in bytes. Kubernetes respells quantities, such as 1024Gi as 1Ti. */}}
{{- define "clew.bytes" -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) -}}
{{- mulf (toString . | trimSuffix $unit) (get $units $unit) | printf "%.0f" -}}
{{- end -}}

{{/* The replicas of an autoscaled Deployment, or nothing if the manifest can leave them to the autoscaler.
     Removing the field from a manifest resets it to 1, so the running count stays in the manifest until
     server-side apply has given the field to the autoscaler. The arguments are root, name and least. */}}
{{- define "clew.keptReplicas" -}}
{{- $namespace := .root.Release.Namespace -}}
{{- $live := lookup "apps/v1" "Deployment" $namespace .name -}}
{{- if $live -}}
{{- $scaler := or (lookup "autoscaling/v2" "HorizontalPodAutoscaler" $namespace .name) (lookup "autoscaling/v2" "HorizontalPodAutoscaler" $namespace (printf "keda-hpa-%s" .name)) -}}
{{- $inManifest := or (not $scaler) (dig "metadata" "annotations" "clew.autoscaling/replicas-kept" "" $live) -}}
{{- range $live.metadata.managedFields -}}
{{- $fields := dig "fieldsV1" "f:spec" dict . -}}
{{- if and (eq .operation "Apply") (hasKey $fields "f:selector") -}}
{{- $inManifest = hasKey $fields "f:replicas" -}}
{{- end -}}
{{- end -}}
{{- if $inManifest -}}{{ max $live.spec.replicas .least }}{{- end -}}
{{- end -}}
{{- end -}}
