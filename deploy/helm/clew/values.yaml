# Values of the chart. docs/kubernetes.md has them by example; a key that is not here is
# an error.

# cluster: each component in pods of its own, which need a bucket. single: one pod that
# does everything, on its own disk or with a bucket.
mode: cluster

# How many pods there are, and what each may take: demo for trying out, small for 10,000
# spans a second, medium for 100,000, large for 1,000,000. What is set for a component
# below goes before it.
size: small

image:
  repository: clewtrace/clew
  tag: ""       # empty: the appVersion of the chart
  digest: ""    # goes before the tag
  pullPolicy: IfNotPresent
  pullSecrets: []

nameOverride: ""
fullnameOverride: ""

# Any key of Clew's configuration, for all components: docs/configuration.md has them.
config: {}
# What single tenants may do, as in limits.yaml of docs/limits.md. A change restarts nothing.
tenantLimits: {}
# Rules and objectives, as in docs/rules.md: files by name, or with multitenancy by tenant, each as
# YAML or as text (--set-file rules.slo=slo.yaml). Alertmanager is in config.ruler. A change restarts
# nothing, but for a new tenant.
#   rules: {slo: {objectives: [{service: checkout, target: 99.9%}]}}
# Where metrics out of spans are sent: targets as in docs/remote-write.md; or a Secret that has
# remote-write.yaml, and the files that this names. A change restarts nothing.
#   remoteWrite: {targets: [{name: prometheus, endpoint: "http://prometheus:9090/api/v1/write"}]}
#   remoteWrite: {secretName: clew-targets}

storage:
  # The name under which this cluster has its bucket. Empty: namespace and release.
  clusterID: ""
  # Folder of the bucket that is Clew's.
  prefix: ""
  s3:
    # A Secret with the keys bucket, endpoint, region, access_key_id, access_key_secret and
    # role_arn, as the Tempo operator has it. Each may be missing; what is set here goes
    # before it.
    secretName: ""
    bucket: ""
    endpoint: ""   # a URL; empty: Amazon S3
    region: ""
    # A role by web identity: where nothing sets it up by annotations of the service account.
    webIdentity:
      enabled: false
      roleARN: ""  # empty: role_arn of the Secret
      audience: sts.amazonaws.com
    # A ConfigMap whose ca.crt is trusted beside the authorities of the system.
    caConfigMap: ""

# Requests name their tenant (X-Scope-OrgID). The gateway needs it.
multitenancy: false

# The door for clients that log in: docs/gateway.md.
gateway:
  enabled: false
  # tenants and roles as in tenants.yaml and rbac.yaml; or a Secret that has these two files.
  tenants: []
  rbac:
    roles: []
    roleBindings: []
  secretName: ""
  # Lets the gateway ask Kubernetes whose a token is (tokenReview, openshift).
  authDelegator: false
  tls:
    secretName: ""       # of type kubernetes.io/tls
    certManager:         # makes that Secret
      issuerRef: {}      # {name: letsencrypt, kind: ClusterIssuer}
      dnsNames: []       # empty: those of the service, which no public issuer signs
    openshift: false     # the service CA of OpenShift makes it

# TLS between the components. It needs ring.keySecret.
tls:
  # With tls.crt, tls.key and ca.crt, for servers and clients, and the names of the services
  # of distributors and frontends.
  secretName: ""
  certManager:
    issuerRef: {}        # of an authority that signs nothing else

ring:
  # A Secret that has a key of gossip: openssl rand -base64 32.
  keySecret:
    name: ""
    key: key

# What all pods have. Each component may have the same keys with other values.
pods:
  annotations: {}
  labels: {}
  env: []
  envFrom: []
  args: []               # more arguments of clew, such as --set=log_level=debug
  volumes: []
  volumeMounts: []
  initContainers: []
  sidecars: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  # Pods of a component go to different nodes and zones where that is possible. A list here
  # takes the place of it.
  topologySpreadConstraints: []
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 65532     # null on OpenShift, which chooses one
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  securityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: {drop: [ALL]}

# Besides the keys of pods, each component has replicas, resources, config (keys of Clew's
# configuration for it alone), terminationGracePeriodSeconds and podDisruptionBudget. Those
# that clients speak to (distributor, frontend, gateway) have service:
#   service: {type: LoadBalancer, annotations: {}, loadBalancerClass: "", loadBalancerSourceRanges: []}
# and those that keep nothing have autoscaling; cpu is a percentage of what pods request, and
# metrics, as a HorizontalPodAutoscaler has them, take its place:
#   autoscaling: {enabled: true, minReplicas: 2, maxReplicas: 10, cpu: 70, metrics: [], behavior: {}}
distributor: {}
frontend: {}
querier: {}
compactor: {}
ingester:
  # Each zone is a StatefulSet, and replicas are spread over them. The replicas of a span are
  # in different zones. {name: a, nodeSelector: {topology.kubernetes.io/zone: eu-1a}} ties one
  # to a zone of the nodes.
  zones: [{name: a}, {name: b}, {name: c}]
  # size, storageClassName, annotations, and what becomes of the disks when pods go for good:
  # retention: {whenDeleted: Retain, whenScaled: Delete}
  persistence: {}
# The pod of mode: single.
single:
  persistence: {}

# Autoscaling by KEDA in place of HorizontalPodAutoscalers. With a URL of Prometheus that has
# Clew's metrics, queriers follow the parts of queries that wait, and compactors the blocks.
keda:
  enabled: false
  prometheus: ""

serviceAccount:
  create: true
  name: ""
  annotations: {}        # eks.amazonaws.com/role-arn: …

# The way in from outside: to the gateway if it is enabled, else to the UI, which has no login.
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
  # With gateway.tls: a ConfigMap whose ca.crt signed that certificate. Empty: a public one did.
  caConfigMap: ""
route:                   # OpenShift
  enabled: false
  host: ""
  annotations: {}

# Who may reach the pods of this release, besides themselves. Both lists are as "from" of a
# NetworkPolicy has them. What pods may reach is not limited.
networkPolicy:
  enabled: false
  # Who may send spans and ask: through the gateway alone if it is enabled. Empty: everybody.
  clients: []
  # Prometheus, and Grafana if it asks without a login: Tempo's API is on the port of metrics.
  # Empty: nobody.
  monitoring: []

monitoring:
  serviceMonitor: {enabled: false, interval: 30s, labels: {}}
  rules: {enabled: false, labels: {}}
  dashboards: {enabled: false, labels: {grafana_dashboard: "1"}, annotations: {}}
  # With multitenancy it is for one tenant.
  datasource: {enabled: false, labels: {grafana_datasource: "1"}, tenant: ""}

# More objects, as YAML or as text with templates.
extraObjects: []
