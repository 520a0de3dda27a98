# One pod with a bucket, whose role is in the Secret, behind an Ingress without a login.
mode: single
nameOverride: traces
storage: {s3: {secretName: bucket, bucket: other, webIdentity: {enabled: true}}}
serviceAccount: {create: false}
ingress: {enabled: true, host: clew.example.com}
route: {enabled: true}
httpRoute: {enabled: true, parentRefs: [{name: public}], hostnames: [traces.example.com]}
frontend: {publishWithoutLogin: true}
networkPolicy: {enabled: true}
