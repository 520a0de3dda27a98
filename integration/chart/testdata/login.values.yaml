# One pod with a login, a certificate of its own, and a data source for one of its tenants.
mode: single
multitenancy: true
config: {distributor: {packet_tenant: shop}}
gateway:
  enabled: true
  authDelegator: true
  tls: {secretName: certificate}
  tenants: [{name: shop, tokenReview: {}}]
route: {enabled: true}
monitoring: {datasource: {enabled: true, tenant: shop}}
networkPolicy: {enabled: true, queryWithoutLogin: [{podSelector: {matchLabels: {app.kubernetes.io/name: grafana}}}]}
httpRoute: {enabled: true, parentRefs: [{name: public}], hostnames: [clew.example.com], caConfigMap: authorities}
rules: {shop: {objectives: [{service: checkout, target: 99%}]}}
