{{/* Values that are each in order, and cannot work together. */}}
{{- define "clew.check" -}}
{{- $v := .Values -}}
{{- $cluster := eq $v.mode "cluster" -}}
{{- $out := or $v.ingress.enabled $v.httpRoute.enabled $v.route.enabled -}}
{{- if and $cluster (not (include "clew.hasBucket" .)) -}}
{{- fail "storage.s3: the pods of a cluster share their blocks in a bucket: set storage.s3.secretName or storage.s3.bucket, or mode=single" -}}
{{- end -}}
{{- if and $v.storage.s3.webIdentity.enabled (not $v.storage.s3.webIdentity.roleARN) (not $v.storage.s3.secretName) -}}
{{- fail "storage.s3.webIdentity.roleARN: name the role, or set storage.s3.secretName to a Secret with role_arn" -}}
{{- end -}}
{{- if and $v.gateway.enabled (not $v.multitenancy) -}}
{{- fail "multitenancy: the gateway passes on the tenant of each request: set multitenancy=true" -}}
{{- end -}}
{{- if and $v.gateway.enabled (not $v.gateway.tenants) (not $v.gateway.secretName) -}}
{{- fail "gateway.tenants: say who may log in, or set gateway.secretName to a Secret with tenants.yaml and rbac.yaml" -}}
{{- end -}}
{{- range $tenant := $v.gateway.tenants -}}
{{- range $way := list "tokenReview" "openshift" -}}
{{- if and $v.gateway.enabled (not $v.gateway.authDelegator) (hasKey $tenant $way) (not (dig "kubeconfig" "" (get $tenant $way | default dict))) -}}
{{- fail (printf "gateway.authDelegator: tenant %s has %s, for which the gateway must ask Kubernetes: set gateway.authDelegator=true" $tenant.name $way) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and (include "clew.tls" .) (not $cluster) -}}
{{- fail "tls: it is for the components of a cluster, and mode=single has none: clients have gateway.tls" -}}
{{- end -}}
{{- if and (include "clew.tls" .) (not $v.ring.keySecret.name) -}}
{{- fail "ring.keySecret.name: gossip is encrypted with a key of its own, which tls needs" -}}
{{- end -}}
{{- if and (include "clew.tls" .) $v.gateway.enabled (not (include "clew.gatewayTLS" .)) -}}
{{- fail "gateway.tls: the gateway's clients need TLS too where the components have it" -}}
{{- end -}}
{{- if and (include "clew.tls" .) (not $v.gateway.enabled) $out -}}
{{- fail "gateway.enabled: with tls the frontends let in other components alone; what comes from outside needs the gateway" -}}
{{- end -}}
{{- if and $v.ingress.enabled (not $v.ingress.host) -}}
{{- fail "ingress.host: name the host under which Clew is reached" -}}
{{- end -}}
{{- if and $v.httpRoute.enabled (not $v.httpRoute.parentRefs) -}}
{{- fail "httpRoute.parentRefs: name the Gateway that the route is for" -}}
{{- end -}}
{{- if and $v.networkPolicy.enabled $v.monitoring.serviceMonitor.enabled (not $v.networkPolicy.monitoring) -}}
{{- fail "networkPolicy.monitoring: say where Prometheus is, or it reaches no metrics" -}}
{{- end -}}
{{- if and $v.monitoring.datasource.enabled $v.multitenancy (not $v.monitoring.datasource.tenant) -}}
{{- fail "monitoring.datasource.tenant: with multitenancy a data source is for one tenant" -}}
{{- end -}}
{{- if and $v.monitoring.datasource.enabled (include "clew.tls" .) -}}
{{- fail "monitoring.datasource: with tls Grafana needs a login at the gateway, which the chart does not have: docs/connect.md has such a data source" -}}
{{- end -}}
{{- if and ($v.remoteWrite).targets ($v.remoteWrite).secretName -}}
{{- fail "remoteWrite: the targets are in the values or in a Secret: set targets or secretName" -}}
{{- end -}}
{{- if $cluster -}}
{{- $config := include "clew.config" (dict "root" . "name" "distributor") | fromYaml -}}
{{- $replicas := dig "ring" "replication_factor" 3 $config | int -}}
{{- $zones := min (len $v.ingester.zones) (include "clew.settings" (dict "root" . "name" "ingester") | fromYaml).replicas | int -}}
{{- if lt $zones (add (div $replicas 2) 1 | int) -}}
{{- fail (printf "ingester: replicas of a span are in different zones, and with config.ring.replication_factor=%d ingesters in %d zones cannot take any: set more zones and replicas, or a lower factor" $replicas $zones) -}}
{{- end -}}
{{- end -}}
{{- end -}}
