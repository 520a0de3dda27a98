# A cluster with logins, everything encrypted by cert-manager, and ways in by Ingress and
# Gateway API.
storage: {s3: {secretName: bucket}}
multitenancy: true
ring: {keySecret: {name: gossip}}
tls: {certManager: {issuerRef: {name: clew-internal}}}
gateway:
  enabled: true
  tls: {certManager: {issuerRef: {name: letsencrypt, kind: ClusterIssuer}, dnsNames: [clew.example.com]}}
  tenants:
    - name: shop
      id: single-tenant
      tokens: [{subject: collector, sha256: 5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8}]
  rbac:
    roles: [{name: shop, resources: [traces], tenants: [shop], permissions: [read, write]}]
    roleBindings: [{name: collectors, roles: [shop], subjects: [{kind: user, name: collector}]}]
  service: {type: LoadBalancer, loadBalancerClass: internal, loadBalancerSourceRanges: [10.0.0.0/8], annotations: {example.com/name: clew}}
tenantLimits:
  shop: {ingest: {rate_bytes: 30MB}, query: {concurrency: 4}, metrics: {attributes: [span.http.route]}}
retentionRules:
  tenants: {shop: [{query: '{ status = error }', retention: 90d}, {query: '{}', share: 5%, retention: 30d}]}
ingress:
  enabled: true
  className: nginx
  annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}
  host: clew.example.com
  tlsSecretName: clew-example-com
httpRoute:
  enabled: true
  annotations: {example.com/team: observability}
  parentRefs: [{name: public, namespace: gateways}]
  hostnames: [clew.example.com]
networkPolicy:
  enabled: true
  clients: [{namespaceSelector: {}}]
  monitoring: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
monitoring:
  serviceMonitor: {enabled: true, labels: {release: prometheus}}
rules:
  shop:
    objectives: [{service: checkout, target: 99.9%, faster_than: 300ms}]
