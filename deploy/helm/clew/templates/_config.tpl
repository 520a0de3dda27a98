{{/* A component's configuration. From lowest to highest precedence: the chart's own settings,
     the size preset, the top-level config, and the component's config. */}}
{{- define "clew.config" -}}
{{- $root := .root -}}
{{- $v := $root.Values -}}
{{- $name := include "clew.fullname" $root -}}
{{- $c := dict "target" (ternary "all" .name (eq .name "single")) "data_dir" "/var/lib/clew" "listen_host" "0.0.0.0" "multitenancy" $v.multitenancy -}}
{{- if or (eq .name "gateway") (and (eq .name "single") $v.gateway.enabled) -}}
{{- $g := dict "tenants_file" "/etc/clew/gateway/tenants.yaml" "rbac_file" "/etc/clew/gateway/rbac.yaml" -}}
{{- if include "clew.gatewayTLS" $root -}}
{{- $_ := set $g "tls" (dict "cert_file" "/etc/clew/gateway-tls/tls.crt" "key_file" "/etc/clew/gateway-tls/tls.key") -}}
{{- end -}}
{{- if eq .name "gateway" -}}
{{- $_ := set $g "upstreams" (dict "otlp_grpc" (printf "%s-distributor:4317" $name) "otlp_http" (printf "%s-distributor:4318" $name) "jaeger" (printf "%s-frontend:16686" $name) "tempo" (printf "%s-frontend:3200" $name)) -}}
{{- $_ := set $g "peers" (list (printf "%s-gateway-peers:8081" $name)) -}}
{{- if not $v.multitenancy -}}{{- $_ := set $g "single_tenant" true -}}{{- end -}}
{{- end -}}
{{- $_ := set $c "gateway" $g -}}
{{- /* As in a cluster, it is the network policy that decides who needs no login: helm test, for one. */ -}}
{{- if eq .name "single" -}}{{- $_ := set $c "unauthenticated_access" "all" -}}{{- end -}}
{{- end -}}
{{- /* In one pod, the port for Zipkin's spans would let senders query. */ -}}
{{- if and (eq .name "single") (include "clew.networkPolicy" $root) $v.networkPolicy.senders -}}
{{- $_ := set $c "frontend" (dict "zipkin_queries" false) -}}
{{- end -}}
{{- if ne .name "single" -}}
{{- $_ := set $c "self_tracing" (dict "endpoint" (printf "%s-distributor:4317" $name)) -}}
{{- end -}}
{{- if not (has .name (list "single" "gateway")) -}}
{{- $ring := dict "enabled" true "name" "${POD_NAME}" "advertise_host" "${POD_IP}" "join" (list (printf "%s-ingester:7946" $name)) -}}
{{- if $v.ring.keySecret.name -}}{{- $_ := set $ring "keys" (list "${RING_KEY}") -}}{{- end -}}
{{- $_ := set $c "ring" $ring -}}
{{- end -}}
{{- if and (include "clew.tls" $root) (ne .name "single") -}}
{{- $_ := set $c "tls" (dict "cert_file" "/etc/clew/tls/tls.crt" "key_file" "/etc/clew/tls/tls.key" "ca_file" "/etc/clew/tls/ca.crt") -}}
{{- end -}}
{{- if $v.tenantLimits -}}{{- $_ := set $c "limits" (dict "file" "/etc/clew/config/limits.yaml") -}}{{- end -}}
{{- if $v.retentionRules -}}{{- $_ := set $c "compactor" (dict "retention_rules_file" "/etc/clew/config/retention.yaml") -}}{{- end -}}
{{- if has .name (list "single" "frontend") -}}
{{- $ruler := dict "external_url" (include "clew.uiURL" $root) -}}
{{- if include "clew.rules" . -}}{{- $_ := set $ruler "path" "/etc/clew/rules" -}}{{- end -}}
{{- if include "clew.notifications" . -}}{{- $_ := set $ruler "receivers_file" "/etc/clew/notifications/receivers.yaml" -}}{{- end -}}
{{- range $tenant := $v.gateway.tenants -}}
{{- if and $v.gateway.enabled $tenant.id -}}{{- $ruler = merge $ruler (dict "tenant_names" (dict (toString $tenant.id) $tenant.name)) -}}{{- end -}}
{{- end -}}
{{- $_ := set $c "ruler" $ruler -}}
{{- end -}}
{{- /* Components read no tenants file. With this name, they apply the settings under it. */ -}}
{{- if and $v.gateway.enabled (not (has .name (list "single" "gateway"))) -}}
{{- range $tenant := $v.gateway.tenants -}}
{{- if or (not $v.multitenancy) (eq (toString $tenant.id) "single-tenant") -}}
{{- $c = merge $c (dict "ruler" (dict "tenant_names" (dict "single-tenant" $tenant.name))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if include "clew.remoteWrite" . -}}{{- $_ := set $c "remote_write" (dict "file" "/etc/clew/remote-write/remote-write.yaml") -}}{{- end -}}
{{- $storage := dict "cluster_id" ($v.storage.clusterID | default (printf "%s-%s" $root.Release.Namespace $root.Release.Name)) -}}
{{- $backend := and (include "clew.needsBucket" .) (include "clew.hasBucket" $root) -}}
{{- if eq $backend "azure" -}}
{{- $s := $v.storage.azure -}}
{{- $azure := dict "container" ($s.container | default "${AZURE_CONTAINER}") -}}
{{- range $key, $value := dict "account_name" $s.accountName "endpoint" $s.endpoint "client_id" $s.workloadIdentity.clientID -}}
{{- if $value -}}{{- $_ := set $azure $key $value -}}{{- end -}}
{{- end -}}
{{- if $s.secretName -}}
{{- $azure = merge $azure (dict "account_name" "${AZURE_ACCOUNT_NAME:-}") -}}
{{- if not $s.workloadIdentity.enabled -}}
{{- $azure = merge $azure (dict "account_key" "${AZURE_ACCOUNT_KEY:-}" "connection_string" "${AZURE_CONNECTION_STRING:-}") -}}
{{- end -}}
{{- end -}}
{{- $storage = merge $storage (dict "backend" "azure" "prefix" $v.storage.prefix "azure" $azure) -}}
{{- else if eq $backend "gcs" -}}
{{- $gcs := dict "bucket" ($v.storage.gcs.bucket | default "${GCS_BUCKET}") -}}
{{- if $v.storage.gcs.secretName -}}{{- $_ := set $gcs "credentials_file" "/etc/clew/gcs/key.json" -}}{{- end -}}
{{- $storage = merge $storage (dict "backend" "gcs" "prefix" $v.storage.prefix "gcs" $gcs) -}}
{{- else if $backend -}}
{{- $s := $v.storage.s3 -}}
{{- $s3 := dict "bucket" ($s.bucket | default "${S3_BUCKET}") -}}
{{- range $key, $from := dict "endpoint" "S3_ENDPOINT" "region" "S3_REGION" -}}
{{- if or (get $s $key) $s.secretName -}}{{- $_ := set $s3 $key (get $s $key | default (printf "${%s:-}" $from)) -}}{{- end -}}
{{- end -}}
{{- if and $s.secretName (not $s.webIdentity.enabled) -}}
{{- $_ := set $s3 "access_key_id" "${S3_ACCESS_KEY_ID:-}" -}}
{{- $_ := set $s3 "secret_access_key" "${S3_ACCESS_KEY_SECRET:-}" -}}
{{- end -}}
{{- if $s.caConfigMap -}}{{- $_ := set $s3 "ca_file" "/etc/clew/s3-ca/ca.crt" -}}{{- end -}}
{{- $storage = merge $storage (dict "backend" "s3" "prefix" $v.storage.prefix "s3" $s3) -}}
{{- end -}}
{{- $_ := set $c "storage" $storage -}}
{{- $size := include "clew.size" $root | fromYaml -}}
{{- $ofSize := get $size .name -}}
{{- $all := ternary (dict) (get $size "config" | default dict) (eq .name "single") -}}
{{- $c = mergeOverwrite $c $all (get $ofSize "config" | default dict) (deepCopy $v.config) (get (get $v .name) "config" | default dict | deepCopy) -}}
{{- $hosts := include "clew.publishedHosts" $root | fromYamlArray -}}
{{- if and $hosts (has .name (list "single" "frontend")) -}}
{{- $_ := set $c "allowed_hosts" (concat ($c.allowed_hosts | default list) $hosts | uniq) -}}
{{- end -}}
{{- toYaml $c -}}
{{- end -}}

{{/* The host names under which the UI is published without the gateway. A route without a name gets one
     from the cluster, and its router passes on no others. */}}
{{- define "clew.publishedHosts" -}}
{{- $v := .Values -}}
{{- $hosts := list -}}
{{- if $v.ingress.enabled -}}{{- $hosts = append $hosts $v.ingress.host -}}{{- end -}}
{{- if $v.httpRoute.enabled -}}{{- $hosts = concat $hosts ($v.httpRoute.hostnames | default (list "*")) -}}{{- end -}}
{{- if $v.route.enabled -}}{{- $hosts = append $hosts ($v.route.host | default "*") -}}{{- end -}}
{{- ternary list $hosts $v.gateway.enabled | toYaml -}}
{{- end -}}

{{/* The value of storage.backend, or nothing if no bucket is configured. */}}
{{- define "clew.hasBucket" -}}
{{- $s := .Values.storage -}}
{{- $named := list -}}
{{- range $backend, $key := dict "s3" "bucket" "azure" "container" "gcs" "bucket" -}}
{{- $of := get $s $backend | default dict -}}
{{- if or (get $of $key) $of.secretName -}}{{- $named = append $named $backend -}}{{- end -}}
{{- end -}}
{{- join " and " $named -}}
{{- end -}}

{{/* Frontends need it for stored rules, saved queries, deletion requests, and the state of rules and remote write. */}}
{{- define "clew.needsBucket" -}}
{{- if has .name (list "single" "ingester" "querier" "compactor" "frontend") -}}yes{{- end -}}
{{- end -}}

{{/* Whether a component evaluates the rules of the values. */}}
{{- define "clew.rules" -}}
{{- if and .root.Values.rules (has .name (list "single" "frontend")) -}}yes{{- end -}}
{{- end -}}

{{/* Whether a component has a receivers file. */}}
{{- define "clew.notifications" -}}
{{- $n := .root.Values.notifications | default dict -}}
{{- if and (or $n.receivers $n.secretName) (has .name (list "single" "frontend")) -}}yes{{- end -}}
{{- end -}}

{{/* The Secret with the targets of a component's remote write, if it has any. */}}
{{- define "clew.remoteWrite" -}}
{{- $w := .root.Values.remoteWrite | default dict -}}
{{- if and (or $w.targets $w.secretName) (has .name (list "single" "frontend")) -}}
{{- $w.secretName | default (printf "%s-remote-write" (include "clew.fullname" .root)) -}}
{{- end -}}
{{- end -}}

{{/* The UI's external URL: that of the ingress or route, or else the one in NOTES.txt. */}}
{{- define "clew.uiURL" -}}
{{- $v := .Values -}}
{{- $host := or (and $v.route.enabled $v.route.host) (and $v.httpRoute.enabled (first $v.httpRoute.hostnames)) -}}
{{- if $v.ingress.enabled -}}
{{- ternary "http" "https" (not $v.ingress.tlsSecretName) }}://{{ $v.ingress.host -}}
{{- else -}}
{{- $local := ternary (printf "%s://localhost:8080" (ternary "http" "https" (not (include "clew.gatewayTLS" .)))) "http://localhost:16686" $v.gateway.enabled -}}
{{- ternary $local (printf "https://%v" $host) (not $host) -}}
{{- end -}}
{{- /* A gateway with one tenant redirects to it, so its name may stay in a Secret. */ -}}
{{- ternary "/api/traces/v1/{tenant}" "" (and $v.gateway.enabled $v.multitenancy) -}}
{{- end -}}

