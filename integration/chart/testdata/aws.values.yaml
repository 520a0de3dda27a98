# A large cluster with a role for its bucket, tied to the zones of its nodes, with every
# knob of pods.
fullnameOverride: clew
size: large
image: {repository: registry.example.com/clew, digest: "sha256:5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8", pullSecrets: [{name: registry}]}
storage:
  clusterID: production
  prefix: clew
  s3:
    bucket: traces
    region: eu-central-1
    endpoint: https://s3.eu-central-1.amazonaws.com
    caConfigMap: authorities
    webIdentity: {enabled: true, roleARN: "arn:aws:iam::123456789012:role/clew"}
serviceAccount: {annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/clew"}}
pods:
  annotations: {example.com/team: observability}
  labels: {team: observability, cost-center: "20261230"}
  env: [{name: HTTPS_PROXY, value: http://proxy.example.com:3128}]
  envFrom: [{configMapRef: {name: environment}}]
  args: [--set=log_level=debug]
  nodeSelector: {kubernetes.io/arch: arm64}
  tolerations: [{key: dedicated, operator: Exists}]
  priorityClassName: observability
  volumes: [{name: scratch, emptyDir: {}}, {name: clients, secret: {secretName: authorities}}]
  volumeMounts: [{name: scratch, mountPath: /tmp}, {name: clients, mountPath: /etc/clew/clients}]
ingester:
  replicas: 10
  zones:
    - {name: a, nodeSelector: {topology.kubernetes.io/zone: eu-central-1a}}
    - {name: b, nodeSelector: {topology.kubernetes.io/zone: eu-central-1b}}
    - {name: eu-central-1c-with-a-name-that-is-too-long, nodeSelector: {topology.kubernetes.io/zone: eu-central-1c}}
  persistence: {size: 200Gi, storageClassName: local-ssd, annotations: {example.com/backup: "no"}, retention: {whenScaled: Delete}}
  terminationGracePeriodSeconds: 3600
rollout: {image: "registry.example.com/clew:1.2.3", resources: {limits: {cpu: 100m}}}
distributor:
  autoscaling:
    enabled: true
    behavior: {scaleDown: {stabilizationWindowSeconds: 600}}
    metrics: [{type: Resource, resource: {name: memory, target: {type: Utilization, averageUtilization: 80}}}]
  service: {type: LoadBalancer, trafficDistribution: PreferClose}
  publishWithoutLogin: true
frontend:
  autoscaling: {enabled: true, cpu: 50}
  podDisruptionBudget: {minAvailable: 1}
  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app.kubernetes.io/component: frontend}}}]}}
# Whoever is before it ends TLS.
multitenancy: true
gateway: {enabled: true, replicas: 3, tenants: [{name: shop, mTLS: {caPath: /etc/clew/clients/ca.crt}}]}
querier:
  config: {querier: {max_memory_bytes: 2GiB}}
  topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname, maxSkew: 2, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app.kubernetes.io/component: querier}}}]
  initContainers: [{name: first, image: busybox, securityContext: &restricted {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}}]
  sidecars: [{name: beside, image: busybox, securityContext: *restricted}]
networkPolicy: {enabled: false}
extraObjects:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: environment}, data: {AWS_REGION: eu-central-1}}
  - |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: "{{ .Release.Name }}-note"}
    data: {cluster: "{{ .Values.storage.clusterID }}"}
