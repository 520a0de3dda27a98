{{/* Turns numbers into text where a value is a name, such as the tag 20261230 or the zone 1. It changes
     .Values in place. Helm renders files in no documented order, so each file includes it first. */}}
{{- define "clew.normalize" -}}
{{- include "clew.normalizeMap" (dict "map" .Values "path" "" "texts" false) -}}
{{- end -}}

{{- define "clew.normalizeMap" -}}
{{- $names := list "tag" "name" "id" "tenant" "clusterID" "prefix" "bucket" "region" "container" "accountName" "value" "key"
  "nameOverride" "secretName" "tlsSecretName" "caConfigMap" "className" "storageClassName" "priorityClassName" -}}
{{- range $key, $value := .map -}}
{{- $path := printf "%s%s" $.path $key -}}
{{- if and (kindIs "map" $value) (not (has $key (list "config" "global"))) -}}
{{- include "clew.normalizeMap" (dict "map" $value "path" (printf "%s." $path) "texts" (has $key (list "labels" "annotations" "nodeSelector"))) -}}
{{- else if and (kindIs "slice" $value) (or (has $key (list "zones" "env" "tolerations")) (eq $path "gateway.tenants")) -}}
{{- range $i, $item := $value -}}
{{- include "clew.normalizeMap" (dict "map" $item "path" (printf "%s[%d]." $path $i) "texts" false) -}}
{{- end -}}
{{- else if and (has (kindOf $value) (list "float64" "int64" "int")) (or $.texts (has $key $names)) -}}
{{- include "clew.checkWhole" (dict "path" $path "value" $value) -}}
{{- $_ := set $.map $key (int64 $value | toString) -}}
{{- end -}}
{{- end -}}
{{- end -}}
