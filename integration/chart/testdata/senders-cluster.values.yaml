# A cluster with a login and without multitenancy, whose tenant is in a Secret.
storage: {s3: {secretName: bucket}}
size: demo
gateway: {enabled: true, secretName: tenants}
networkPolicy: {enabled: true, senders: [{namespaceSelector: {}}]}
