# One pod with a login and without multitenancy. Applications send without a header, and cannot query.
mode: single
gateway:
  enabled: true
  env: [{name: TOKEN_HASH, value: 5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8}]
  tenants:
    - name: shop
      tokens: [{subject: ann, sha256: "${TOKEN_HASH}"}]
networkPolicy:
  enabled: true
  senders: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}]
