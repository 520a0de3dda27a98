# One pod that the OpenShift console lists.
mode: single
multitenancy: true
gateway:
  enabled: true
  authDelegator: true
  tls: {openshift: true}
  service: {type: LoadBalancer}
  tenants:
    - {name: dev, openshift: {serviceAccount: traces-clew, redirectURL: "https://clew.example.com/openshift/dev/callback", cookieSecret: 0123456789abcdef0123456789abcdef}}
    - {name: robots, tokenReview: {}}
route: {enabled: true, host: clew.example.com}
openshiftConsole: {enabled: true}
