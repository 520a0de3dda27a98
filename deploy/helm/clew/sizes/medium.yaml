# The preset size: medium, for 100,000 spans per second. The figures are from docs/scaling.md.
size: medium
distributor: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
frontend: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
querier: {replicas: 2, resources: {requests: {cpu: "2", memory: 2Gi}, limits: {memory: 2Gi}}}
compactor: {replicas: 6, resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}}
gateway: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
ingester:
  replicas: 3
  zones: [{name: a}, {name: b}, {name: c}]
  resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
  # The disk and the WAL limit cover an object storage outage of one hour.
  persistence: {size: 60Gi}
  config: {ingester: {log: {max_bytes: 36GiB}}}
# Instead of the components above, with mode: single.
single:
  resources: {requests: {cpu: "4", memory: 8Gi}, limits: {memory: 8Gi}}
  persistence: {size: 1Ti}
  config: {ingester: {max_live_bytes: 4GiB}, storage: {cache_bytes: 2GiB}, distributor: {max_in_flight_bytes: 128MiB}}
