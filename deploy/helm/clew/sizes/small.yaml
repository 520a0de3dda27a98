# The preset size: small, for 10,000 spans per second. The figures are from docs/scaling.md.
size: small
distributor: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
frontend: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
querier: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
compactor: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
gateway: {replicas: 2, resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 512Mi}}}
ingester:
  replicas: 3
  zones: [{name: a}, {name: b}, {name: c}]
  resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
  # The disk and the WAL limit cover an object storage outage of one hour.
  persistence: {size: 20Gi}
  config: {ingester: {log: {max_bytes: 8GiB}}}
# Instead of the components above, with mode: single.
single:
  resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
  persistence: {size: 100Gi}
