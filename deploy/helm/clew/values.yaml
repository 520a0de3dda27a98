# The chart's default values. See docs/kubernetes.md and docs/chart.md for examples. Unknown keys are an error.
# Put text in quotes if YAML would read it as a number or a boolean, as in "007" and "no".

# cluster: each component runs in its own pods. This mode requires a bucket.
# single: one pod runs all components, and stores blocks on its disk or in a bucket.
mode: cluster

# A preset for replica counts and resources: demo for evaluation, small for 10,000 spans per
# second, medium for 100,000, large for 1,000,000. The folder sizes has their values.
# Component settings below override them.
size: small

image:
  repository: clewtrace/clew
  tag: ""       # empty: the appVersion of the chart
  digest: ""    # overrides the tag
  pullPolicy: IfNotPresent
  pullSecrets: []

nameOverride: ""
fullnameOverride: ""

# Clew configuration for all components. See docs/configuration.md for the keys.
# For example, this allows deleting traces (docs/delete.md): config: {deletion: {enabled: true}}
config: {}
# Per-tenant overrides, in the format of limits.yaml (docs/limits.md). Changes need no restart.
tenantLimits: {}
# Retention rules, in the format of their file (docs/retention.md). Changes need no restart.
#   retentionRules: {rules: [{query: '{ status = error }', retention: 90d}]}
# Rules and SLOs (docs/rules.md). Each key is a file name, or with multitenancy a tenant. Each
# value is YAML or text (--set-file rules.slo=slo.yaml). Configure Alertmanager in config.ruler.
# Changes need no restart, except for adding a tenant.
#   rules: {slo: {objectives: [{service: checkout, target: 99.9%}]}}
# Remote write of span metrics. Either list the targets (docs/remote-write.md), or name a Secret
# that contains remote-write.yaml and the files that it refers to. Changes need no restart.
#   remoteWrite: {targets: [{name: prometheus, endpoint: "http://prometheus:9090/api/v1/write"}]}
#   remoteWrite: {secretName: clew-targets}
# Notifications without Alertmanager (docs/notifications.md). secretName is a Secret whose keys the
# receivers can name as files. Without receivers and routes, it must also contain receivers.yaml.
# Changes need no restart.
#   notifications:
#     secretName: clew-receivers
#     receivers: [{name: team, slack: {url_file: slack-url}}]
#     routes: [{receivers: [team]}]

storage:
  # Identifies this cluster as the bucket's owner. Empty: derived from the namespace and release.
  clusterID: ""
  # The prefix of Clew's objects in the bucket.
  prefix: ""
  s3:
    # A Secret with the keys bucket, endpoint, region, access_key_id, access_key_secret and
    # role_arn, in the Tempo operator's format. Each key is optional, and the values below
    # override it.
    secretName: ""
    bucket: ""
    endpoint: ""   # a URL; empty: Amazon S3
    region: ""
    # Assumes a role by web identity. Use it if service account annotations do not set that up.
    webIdentity:
      enabled: false
      roleARN: ""  # empty: role_arn of the Secret
      audience: sts.amazonaws.com
    # A ConfigMap whose ca.crt is trusted in addition to the system's CAs.
    caConfigMap: ""
  # Azure Blob Storage, instead of s3.
  azure:
    # A Secret with the keys container, account_name and account_key, in the Tempo operator's
    # format, or with container and connection_string. The values below override it.
    secretName: ""
    container: ""
    accountName: ""
    endpoint: ""   # a URL; empty: https://ACCOUNT.blob.core.windows.net
    # Labels the pods for Microsoft Entra Workload ID, which then needs no key.
    workloadIdentity:
      enabled: false
      clientID: "" # empty: the service account's annotation azure.workload.identity/client-id
  # Google Cloud Storage, instead of s3.
  gcs:
    # A Secret with the keys bucketname and key.json, in the Tempo operator's format. Without
    # it, pods use the workload identity of their service account.
    secretName: ""
    bucket: ""     # empty: bucketname of the Secret

# Reads each request's tenant from the X-Scope-OrgID header. Without it, the gateway has one tenant.
multitenancy: false

# The gateway authenticates and authorizes clients. See docs/gateway.md.
gateway:
  enabled: false
  # Set tenants and rbac in the format of tenants.yaml and rbac.yaml, or set secretName to a
  # Secret that contains these two files. In both, ${NAME} is a variable of gateway.env or gateway.envFrom.
  tenants: []
  rbac:
    roles: []
    roleBindings: []
  secretName: ""
  # Lets the gateway validate tokens with the Kubernetes API (for tokenReview and openshift).
  authDelegator: false
  tls:
    secretName: ""       # of type kubernetes.io/tls
    certManager:         # cert-manager creates that Secret
      issuerRef: {}      # {name: letsencrypt, kind: ClusterIssuer}
      dnsNames: []       # empty: the Service's names, which no public issuer signs
    openshift: false     # the OpenShift service CA creates that Secret

# TLS between the components. It needs ring.keySecret.
tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for servers and
  # clients, and include the names of the distributor and frontend Services.
  secretName: ""
  certManager:
    issuerRef: {}        # use a CA that signs no other certificates

ring:
  # A Secret with the gossip encryption key. Generate one with: openssl rand -base64 32.
  keySecret:
    name: ""
    key: key

# Settings for all pods. Each component can override them with the same keys.
pods:
  annotations: {}
  labels: {}
  env: []
  envFrom: []
  args: []               # extra arguments for clew, such as --set=log_level=debug
  volumes: []
  volumeMounts: []
  initContainers: []
  sidecars: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  # By default, a component's pods are spread over nodes and zones where possible. A list
  # here replaces that default.
  topologySpreadConstraints: []
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 65532     # null on OpenShift, which assigns the UID
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  securityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: {drop: [ALL]}

# Each component accepts the keys of pods, and also replicas, resources, config (Clew
# configuration for that component only), terminationGracePeriodSeconds and podDisruptionBudget.
# Client-facing components (distributor, frontend, gateway) accept service:
#   service: {type: LoadBalancer, annotations: {}, loadBalancerClass: "", loadBalancerSourceRanges: []}
# service.trafficDistribution keeps clients in their zone or on their node: PreferClose (Kubernetes
# 1.31 or newer), or PreferSameZone or PreferSameNode (1.34 or newer).
# Stateless components accept autoscaling. cpu is a percentage of the pods' CPU request. metrics,
# in the HorizontalPodAutoscaler format, replaces cpu:
#   autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 10, cpu: 70, metrics: [], behavior: {}}
distributor:
  # Allows a LoadBalancer or NodePort, through which anyone can send spans as any tenant.
  publishWithoutLogin: false
frontend:
  # Allows a LoadBalancer or NodePort, or an ingress or route without the gateway, through which
  # anyone can read all traces.
  publishWithoutLogin: false
querier: {}
compactor: {}
ingester:
  # Each zone is a StatefulSet, and replicas are spread over them. The replicas of a span are
  # in different zones. {name: a, nodeSelector: {topology.kubernetes.io/zone: eu-1a}} pins a
  # zone to the nodes of an availability zone.
  zones: [{name: a}, {name: b}, {name: c}]
  # Accepts size, storageClassName, annotations and the PersistentVolumeClaim retention policy:
  # retention: {whenDeleted: Retain, whenScaled: Delete}
  persistence: {}
# The controller that updates ingesters one zone at a time. Without it, a failed upgrade stops all zones.
rollout:
  enabled: true
  image: ""              # REPOSITORY:TAG; empty: the image above
  resources: {}
# The pod of mode: single.
single:
  persistence: {}

# Autoscaling with KEDA instead of HorizontalPodAutoscalers. If prometheus is the URL of a server
# with Clew's metrics, queriers scale on shard queue time, and compactors on the compaction backlog.
keda:
  enabled: false
  prometheus: ""

serviceAccount:
  create: true
  name: ""
  annotations: {}        # eks.amazonaws.com/role-arn: …

# External access. It routes to the gateway, or without one to the UI if frontend.publishWithoutLogin is set.
ingress:
  enabled: false
  className: ""
  annotations: {}
  host: ""
  tlsSecretName: ""
httpRoute:               # Gateway API
  enabled: false
  annotations: {}
  parentRefs: []
  hostnames: []
  # With gateway.tls: a ConfigMap whose ca.crt signed that certificate. Empty: a public CA signed it.
  caConfigMap: ""
route:                   # OpenShift
  enabled: false
  host: ""
  annotations: {}

# Lists Clew in the OpenShift console. It needs gateway.tls.openshift and the Tempo operator's resource
# definitions. The gateway's certificate then names the Service tempo-NAME-gateway.
openshiftConsole:
  enabled: false
  tenants: []            # empty: those of gateway.tenants that have the key openshift

# Restricts ingress to this release's pods. The lists use the format of a NetworkPolicy's "from".
# Egress is not restricted.
networkPolicy:
  # true or false. null: on with the gateway, but an upgrade that would turn it on is refused.
  enabled: null
  # Who may send spans and queries, only through the gateway if it is enabled. Empty: everybody.
  clients: []
  # Who else may send spans as any tenant, without authentication. They cannot query. Empty: nobody.
  senders: []
  # Who else may read and administer every tenant, such as a Grafana that does not log in. Empty: nobody.
  queryWithoutLogin: []
  # Who may scrape metrics. With the gateway, they get port 3201, and empty means everybody.
  # Without it, they get port 3200, which also serves queries, and empty means nobody.
  monitoring: []

monitoring:
  serviceMonitor: {enabled: false, interval: 30s, labels: {}}
  rules: {enabled: false, labels: {}}
  dashboards: {enabled: false, labels: {grafana_dashboard: "1"}, annotations: {}}
  # A Grafana data source. With multitenancy, it queries the one tenant named here.
  datasource: {enabled: false, labels: {grafana_datasource: "1"}, tenant: ""}

# Extra Kubernetes objects, as YAML or as templated text.
extraObjects: []
