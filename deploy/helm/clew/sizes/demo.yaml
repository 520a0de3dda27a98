# The preset size: demo, for evaluation. It keeps one replica of each span.
size: demo
# The configuration of all components of a cluster.
config: {ring: {replication_factor: 1}}
distributor: {replicas: 1, resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 512Mi}}}
frontend: {replicas: 1, resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 512Mi}}}
querier: {replicas: 1, resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {memory: 1Gi}}}
compactor: {replicas: 1, resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {memory: 1Gi}}}
gateway: {replicas: 1, resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}}
ingester:
  replicas: 1
  resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {memory: 1Gi}}
  persistence: {size: 10Gi}
  config: {ingester: {max_live_bytes: 384MiB, block: {max_bytes: 100MiB}, log: {max_bytes: 4GiB}}, storage: {cache_bytes: 128MiB}}
# Instead of the components above, with mode: single.
single:
  resources: {requests: {cpu: 250m, memory: 1Gi}, limits: {memory: 2Gi}}
  persistence: {size: 20Gi}
