{{/* Makes sure that no value changes on its way through YAML. A values file loses the spelling of 007, 1.10
     and no, so text must have quotes there. --set keeps whole numbers exactly, and they become text.
     It changes .Values in place. Helm renders files in no documented order, so each file includes it first. */}}
{{- define "clew.normalize" -}}
{{- include "clew.normalizeMap" (dict "map" .Values "path" "" "texts" false) -}}
{{- end -}}

{{/* The arguments are map, its path, and texts, which says that all of its values are text. */}}
{{- define "clew.normalizeMap" -}}
{{- range $key, $value := .map -}}
{{- $path := printf "%s%s" $.path $key -}}
{{- if kindIs "map" $value -}}
{{- if ne $path "global" -}}
{{- $texts := regexMatch "(^|_)(labels|annotations|nodeSelector|matchLabels|headers|tenant_names)$" $key -}}
{{- include "clew.normalizeMap" (dict "map" $value "path" (printf "%s." $path) "texts" $texts) -}}
{{- end -}}
{{- else if and (kindIs "slice" $value) (not (has $key (list "extraObjects" "supplementalGroups"))) -}}
{{- $items := list -}}
{{- range $i, $item := $value -}}
{{- $index := printf "[%d]" $i -}}
{{- $one := dict $index $item -}}
{{- include "clew.normalizeMap" (dict "map" $one "path" $path "texts" true) -}}
{{- $items = append $items (get $one $index) -}}
{{- end -}}
{{- $_ := set $.map $key $items -}}
{{- else if has (kindOf $value) (list "float64" "int64" "int" "bool") -}}
{{- $text := or $.texts (include "clew.isText" (dict "path" $path "key" $key "value" $value)) -}}
{{- include "clew.checkSpelling" (dict "path" $path "value" $value "text" $text) -}}
{{- if $text -}}{{- $_ := set $.map $key (toString $value) -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Whether a key takes text. The arguments are path, key and value. */}}
{{- define "clew.isText" -}}
{{- $named := regexMatch `(^|_)(tag|name|id|key|token|secret|password|username|subject|tenant|service|operation|environment|namespace|alert|prefix|bucket|region|zone|container|attribute|store)$|[a-z](Name|ID|Secret|Override|ConfigMap)$` .key -}}
{{- $variable := regexMatch `\.(env|tolerations)\[\d+\]\.value$` .path -}}
{{- /* The files with credentials have few numbers, so a number there is text unless it is listed. */ -}}
{{- $inFile := and (regexMatch `^(gateway\.(tenants|rbac)|notifications|remoteWrite)\b` .path) (not (kindIs "bool" .value)) -}}
{{- $other := has .key (list "limit" "window" "retryAfterMin" "retryAfterMax" "version" "max_series" "timeout" "ingesters_per_tenant" "single_tenant") -}}
{{- if and (or $named $variable $inFile) (not $other) -}}yes{{- end -}}
{{- end -}}
