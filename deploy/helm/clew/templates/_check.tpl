{{/* Rejects combinations of values that are valid individually but cannot work together. */}}
{{- define "clew.check" -}}
{{- $v := .Values -}}
{{- $cluster := eq $v.mode "cluster" -}}
{{- $out := or $v.ingress.enabled $v.httpRoute.enabled $v.route.enabled -}}
{{- if and $cluster (not (include "clew.hasBucket" .)) -}}
{{- fail "storage.s3: the pods of a cluster share their blocks in a bucket: set storage.s3.secretName or storage.s3.bucket, the same for storage.azure or storage.gcs, or mode=single" -}}
{{- end -}}
{{- if contains " and " (include "clew.hasBucket" .) -}}
{{- fail (printf "storage: %s each name a bucket: keep one" (include "clew.hasBucket" .)) -}}
{{- end -}}
{{- if and (eq (include "clew.hasBucket" .) "azure") (not $v.storage.azure.secretName) (not $v.storage.azure.accountName) -}}
{{- fail "storage.azure.accountName: name the storage account, or set storage.azure.secretName to a Secret with account_name" -}}
{{- end -}}
{{- if and $v.storage.s3.webIdentity.enabled (not $v.storage.s3.webIdentity.roleARN) (not $v.storage.s3.secretName) -}}
{{- fail "storage.s3.webIdentity.roleARN: name the role, or set storage.s3.secretName to a Secret with role_arn" -}}
{{- end -}}
{{- if and $v.gateway.enabled (not $v.multitenancy) -}}
{{- range $i, $tenant := $v.gateway.tenants -}}
{{- if or $i (ne (toString ($tenant.id | default "single-tenant")) "single-tenant") -}}
{{- fail "multitenancy: without it, the gateway serves one tenant, whose id is single-tenant: list one tenant without an id, or set multitenancy=true. Data that was stored without it stays in the tenant single-tenant: to keep reaching it, give its tenant id: single-tenant. Data that was stored with it needs multitenancy, and the same ids" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and $v.gateway.enabled (not $v.gateway.tenants) (not $v.gateway.secretName) -}}
{{- fail "gateway.tenants: list the tenants, or set gateway.secretName to a Secret with tenants.yaml and rbac.yaml" -}}
{{- end -}}
{{- range $tenant := $v.gateway.tenants -}}
{{- range $way := list "tokenReview" "openshift" -}}
{{- if and $v.gateway.enabled (not $v.gateway.authDelegator) (hasKey $tenant $way) (not (dig "kubeconfig" "" (get $tenant $way | default dict))) -}}
{{- fail (printf "gateway.authDelegator: tenant %s has %s, which requires access to the Kubernetes API: set gateway.authDelegator=true" $tenant.name $way) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and (include "clew.tls" .) (not $cluster) -}}
{{- fail "tls: it encrypts traffic between components, which mode=single does not have: for clients, use gateway.tls" -}}
{{- end -}}
{{- if and (include "clew.tls" .) (not $v.ring.keySecret.name) -}}
{{- fail "ring.keySecret.name: tls requires a Secret with the gossip encryption key" -}}
{{- end -}}
{{- if and (include "clew.tls" .) $v.gateway.enabled (not (include "clew.gatewayTLS" .)) -}}
{{- fail "gateway.tls: when tls is set, the gateway must also use TLS for its clients" -}}
{{- end -}}
{{- if and (include "clew.tls" .) (not $v.gateway.enabled) $out -}}
{{- fail "gateway.enabled: with tls, frontends accept only other components, so external access requires the gateway" -}}
{{- end -}}
{{- if and $v.ingress.enabled (not $v.ingress.host) -}}
{{- fail "ingress.host: set the host name at which users reach Clew" -}}
{{- end -}}
{{- if and $v.httpRoute.enabled (not $v.httpRoute.parentRefs) -}}
{{- fail "httpRoute.parentRefs: name the Gateway that the route is for" -}}
{{- end -}}
{{- $policy := include "clew.networkPolicy" . -}}
{{- if and $v.gateway.enabled (not (kindIs "bool" $v.networkPolicy.enabled)) (include "clew.mayBeUnguarded" .) -}}
{{- fail "networkPolicy.enabled: the gateway turns the network policy on, which would cut off every program that reaches a running Clew without a login. Set networkPolicy.enabled=true, and list those that must go on in networkPolicy.senders and networkPolicy.queryWithoutLogin. Prometheus then scrapes port 3201. Or set networkPolicy.enabled=false, which lets every pod go around the login" -}}
{{- end -}}
{{- /* --reuse-values also keeps the defaults of the previous chart, so a newer default is missing. */ -}}
{{- if and $v.gateway.enabled (not $policy) (not (hasKey $v.networkPolicy "queryWithoutLogin")) -}}
{{- fail "networkPolicy.enabled: --reuse-values carries over an earlier default, false, which lets every pod go around the login. Upgrade with --reset-then-reuse-values instead, and set networkPolicy.enabled to true or false" -}}
{{- end -}}
{{- if and $policy $v.gateway.enabled $v.monitoring.datasource.enabled (not $v.networkPolicy.queryWithoutLogin) -}}
{{- fail "networkPolicy.queryWithoutLogin: the data sources of monitoring.datasource do not log in: list Grafana here, or see docs/connect.md to create ones that use the gateway" -}}
{{- end -}}
{{- if and $policy (not $v.gateway.enabled) $v.monitoring.serviceMonitor.enabled (not $v.networkPolicy.monitoring) -}}
{{- fail "networkPolicy.monitoring: list Prometheus here, or the policy blocks its scrapes" -}}
{{- end -}}
{{- if and (eq $v.mode "single") $policy $v.networkPolicy.senders (dig "frontend" "zipkin_queries" true (include "clew.config" (dict "root" . "name" "single") | fromYaml)) -}}
{{- fail "networkPolicy.senders: with mode=single, they could query on Zipkin's port: leave out config.frontend.zipkin_queries" -}}
{{- end -}}
{{- if and $v.monitoring.datasource.enabled $v.multitenancy (not $v.monitoring.datasource.tenant) -}}
{{- fail "monitoring.datasource.tenant: with multitenancy, set the tenant that the data source queries" -}}
{{- end -}}
{{- if and $v.monitoring.datasource.enabled (include "clew.tls" .) -}}
{{- fail "monitoring.datasource: with tls, Grafana needs gateway credentials, which the chart does not have: see docs/connect.md to create the data source" -}}
{{- end -}}
{{- if ne (empty ($v.notifications).receivers) (empty ($v.notifications).routes) -}}
{{- fail "notifications: set both receivers and routes, or put both into the receivers.yaml of secretName" -}}
{{- end -}}
{{- if and ($v.remoteWrite).targets ($v.remoteWrite).secretName -}}
{{- fail "remoteWrite: set either targets or secretName, not both" -}}
{{- end -}}
{{- if and $v.gateway.enabled (not $v.gateway.secretName) -}}
{{- include "clew.checkVariables" (dict "root" . "key" "gateway" "value" (pick $v.gateway "tenants" "rbac") "component" "gateway") -}}
{{- end -}}
{{- range $key := list "notifications" "remoteWrite" -}}
{{- include "clew.checkVariables" (dict "root" $ "key" $key "value" (get $v $key) "component" "frontend") -}}
{{- end -}}
{{- if ($v.openshiftConsole).enabled -}}
{{- if not (and $v.gateway.enabled $v.gateway.tls.openshift) -}}
{{- fail "openshiftConsole: the console calls the gateway, and trusts the OpenShift service CA: set gateway.enabled=true and gateway.tls.openshift=true" -}}
{{- end -}}
{{- if not (include "clew.consoleTenants" . | fromYamlArray) -}}
{{- fail "openshiftConsole.tenants: list the tenants that log in with OpenShift, or give a tenant in gateway.tenants the key openshift" -}}
{{- end -}}
{{- end -}}
{{- if $cluster -}}
{{- $sets := include "clew.ingesterSets" . | splitList " " -}}
{{- if ne (len $sets) (len (uniq $sets)) -}}
{{- fail "ingester.zones: the names must differ in more than case and punctuation" -}}
{{- end -}}
{{- $config := include "clew.config" (dict "root" . "name" "distributor") | fromYaml -}}
{{- $replicas := dig "ring" "replication_factor" 3 $config | int -}}
{{- $zones := min (len $v.ingester.zones) (include "clew.settings" (dict "root" . "name" "ingester") | fromYaml).replicas | int -}}
{{- if lt $zones (add (div $replicas 2) 1 | int) -}}
{{- fail (printf "ingester: the replicas of a span must be in different zones, so with config.ring.replication_factor=%d ingesters in %d zones cannot form a quorum: add zones and replicas, or lower the factor" $replicas $zones) -}}
{{- end -}}
{{- end -}}
{{- $format := get (get ($v.config | default dict) "storage" | default dict) "block_format" | int -}}
{{- if and (gt $format 0) (lt $format 7) -}}
{{- fail "config.storage.block_format: formats before 7 are no longer written: check your retention rules and remove the key while the pods still run the previous release; see docs/upgrade.md" -}}
{{- end -}}
{{- include "clew.checkMode" . -}}
{{- include "clew.checkWaysIn" . -}}
{{- end -}}

{{/* Rejects text whose spelling is lost, and a number beyond 2^53, which is rounded. The arguments are path,
     value and text. */}}
{{- define "clew.checkSpelling" -}}
{{- $rounded := and (not (kindIs "bool" .value)) (ge (maxf .value (subf 0 .value)) 9007199254740992.0) -}}
{{- if ternary (has (kindOf .value) (list "float64" "bool")) $rounded (not (not .text)) -}}
{{- fail (printf "put the value of %s in quotes, or use --set-string: YAML reads it as %v, which may not be what you wrote" .path .value) -}}
{{- end -}}
{{- end -}}

{{/* Rejects a way to a component that has no login, unless the values ask for it. The arguments are root,
     component, and way, which names what leads there. */}}
{{- define "clew.checkPublished" -}}
{{- if not (get .root.Values .component).publishWithoutLogin -}}
{{- $can := ternary "send spans as any tenant" "read all traces" (eq .component "distributor") -}}
{{- fail (printf "anyone who reaches %s could %s without a login: set gateway.enabled=true and publish the gateway instead, or allow it with %s.publishWithoutLogin=true" .way $can .component) -}}
{{- end -}}
{{- end -}}

{{/* Rejects a variable that a pod would not have: a password may contain ${ by chance. The arguments are
     root, key and value (of a file that expands variables), and the component that reads the file. */}}
{{- define "clew.checkVariables" -}}
{{- $doer := include "clew.doer" (dict "root" .root "name" .component) -}}
{{- $s := include "clew.settings" (dict "root" .root "name" $doer) | fromYaml -}}
{{- $known := list "POD_NAME" "POD_IP" -}}
{{- range $s.env -}}{{- $known = append $known .name -}}{{- end -}}
{{- range regexFindAll `\$\{[A-Za-z_]\w*\}` (toJson .value | replace "$${" "") -1 -}}
{{- if not (or $s.envFrom (has (trimAll "${}" .) $known)) -}}
{{- fail (printf "the pods have no variable for %s in %s: add it to %s.env or %s.envFrom, or write $%s to keep the text" . $.key $doer $doer .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Rejects the bounds of an autoscaler that Kubernetes would refuse in the middle of an upgrade. */}}
{{- define "clew.checkReplicas" -}}
{{- if gt .least .most -}}
{{- fail (printf "minReplicas of %s.autoscaling is %d, which is more than maxReplicas, %d" .name .least .most) -}}
{{- end -}}
{{- end -}}
