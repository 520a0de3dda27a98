# One pod with a login, for clients within the cluster alone.
mode: single
size: small
multitenancy: true
gateway:
  enabled: true
  authDelegator: true
  tls: {certManager: {issuerRef: {name: internal}}}
  tenants: [{name: shop, tokenReview: {}}]
notifications: {secretName: receivers}
remoteWrite: {secretName: clew-targets}
