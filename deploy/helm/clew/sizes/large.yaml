# The preset size: large, for 1,000,000 spans per second. The figures are from docs/scaling.md.
size: large
distributor: {replicas: 6, resources: {requests: {cpu: "2", memory: 1Gi}, limits: {memory: 1Gi}}}
frontend: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
querier: {replicas: 8, resources: {requests: {cpu: "4", memory: 8Gi}, limits: {memory: 8Gi}}, config: {storage: {cache_bytes: 2GiB}, querier: {counts_cache_bytes: 1GiB}}}
compactor: {replicas: 46, resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}}
gateway: {replicas: 6, resources: {requests: {cpu: "2", memory: 1Gi}, limits: {memory: 1Gi}}}
ingester:
  replicas: 9
  zones: [{name: a}, {name: b}, {name: c}]
  resources: {requests: {cpu: "3", memory: 4Gi}, limits: {memory: 4Gi}}
  # The disk and the WAL limit cover an object storage outage of one hour.
  persistence: {size: 180Gi}
  config: {ingester: {max_live_bytes: 2GiB, log: {max_bytes: 115GiB}}}
# Instead of the components above, with mode: single.
single:
  resources: {requests: {cpu: "8", memory: 16Gi}, limits: {memory: 16Gi}}
  persistence: {size: 4Ti}
  config: {ingester: {max_live_bytes: 8GiB}, storage: {cache_bytes: 4GiB}, distributor: {max_in_flight_bytes: 256MiB}}
