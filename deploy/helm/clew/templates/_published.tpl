{{/* These templates find the ways into Clew from outside the cluster that do not end at the gateway. */}}

{{- define "clew.checkWaysIn" -}}
{{- $v := .Values -}}
{{- range $key := list "ingress" "httpRoute" "route" -}}
{{- if and (get $v $key).enabled (not $v.gateway.enabled) -}}
{{- include "clew.checkPublished" (dict "root" $ "component" "frontend" "way" (printf "the %s" $key)) -}}
{{- end -}}
{{- end -}}
{{- range $component := list "distributor" "frontend" -}}
{{- $type := dig "service" "type" "ClusterIP" (get $v $component) -}}
{{- if ne $type "ClusterIP" -}}
{{- include "clew.checkPublished" (dict "root" $ "component" $component "way" (printf "the %s of %s.service" $type $component)) -}}
{{- end -}}
{{- end -}}
{{- range $doer := include "clew.components" . | fromYamlArray -}}
{{- $s := include "clew.settings" (dict "root" $ "name" $doer) | fromYaml -}}
{{- range $container := concat ($s.sidecars | default list) ($s.initContainers | default list) -}}
{{- range $container.ports -}}
{{- if .hostPort -}}
{{- include "clew.checkPort" (dict "root" $ "name" $doer "port" .containerPort "way" (printf "the hostPort of the container %s" $container.name)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range $i, $extra := $v.extraObjects -}}
{{- range regexSplit "(?m)^---" (include "clew.extraObject" (dict "root" $ "object" $extra)) -1 -}}
{{- include "clew.checkExtraObject" (dict "root" $ "object" (fromYaml .) "way" (printf "extraObjects[%d]" $i)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Checks a route to one of the chart's Services, or a Service of its pods. The arguments are root, object and way. */}}
{{- define "clew.checkExtraObject" -}}
{{- $spec := .object.spec | default dict -}}
{{- if regexMatch "^Ingress|Route$" (toString .object.kind) -}}
{{- range $component := list "distributor" "frontend" -}}
{{- if contains (printf "%s-%s" (include "clew.fullname" $.root) $component | quote) (toJson $spec) -}}
{{- include "clew.checkPublished" (dict "root" $.root "component" $component "way" $.way) -}}
{{- end -}}
{{- end -}}
{{- else if and (eq (toString .object.kind) "Service") $spec.selector (or $spec.externalIPs (has $spec.type (list "LoadBalancer" "NodePort"))) -}}
{{- range $doer := include "clew.components" .root | fromYamlArray -}}
{{- $own := (include "clew.settings" (dict "root" $.root "name" $doer) | fromYaml).labels | default dict -}}
{{- $labels := merge (dict "app.kubernetes.io/component" $doer) (include "clew.selector" $.root | fromYaml) $own -}}
{{- if deepEqual $labels (merge (dict) $spec.selector $labels) -}}
{{- range $spec.ports -}}
{{- include "clew.checkPort" (dict "root" $.root "name" $doer "port" (.targetPort | default .port) "way" $.way) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Checks a way to a port of a component's pods. The arguments are root, name, port (a name or a number) and way. */}}
{{- define "clew.checkPort" -}}
{{- range include "clew.ports" . | fromYamlArray -}}
{{- $component := .serve | default "frontend" -}}
{{- if and (has (toString $.port) (list .name (toString .port))) (ne $component "gateway") (ne .name "metrics") -}}
{{- include "clew.checkPublished" (dict "root" $.root "component" $component "way" $.way) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* An entry of extraObjects as YAML. The arguments are root and object. */}}
{{- define "clew.extraObject" -}}
{{- tpl (kindIs "string" .object | ternary .object (toYaml .object)) .root -}}
{{- end -}}
