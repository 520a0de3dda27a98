{{/* The size presets from docs/scaling.md, for 10,000, 100,000 and 1,000,000 spans per second.
     The key "all" holds the configuration for every component. */}}
{{- define "clew.sizes" -}}
demo:
  all: {ring: {replication_factor: 1}}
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
  single:
    replicas: 1
    resources: {requests: {cpu: 250m, memory: 1Gi}, limits: {memory: 2Gi}}
    persistence: {size: 20Gi}
small:
  distributor: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
  frontend: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
  querier: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
  compactor: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
  gateway: {replicas: 2, resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 512Mi}}}
  ingester:
    replicas: 3
    resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
    persistence: {size: 20Gi}
  single:
    replicas: 1
    resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
    persistence: {size: 100Gi}
medium:
  distributor: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
  frontend: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
  querier: {replicas: 2, resources: {requests: {cpu: "2", memory: 2Gi}, limits: {memory: 2Gi}}}
  compactor: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
  gateway: {replicas: 2, resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 512Mi}}}
  ingester:
    replicas: 3
    resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
    persistence: {size: 60Gi}
    config: {ingester: {log: {max_bytes: 36GiB}}}
  single:
    replicas: 1
    resources: {requests: {cpu: "4", memory: 8Gi}, limits: {memory: 8Gi}}
    persistence: {size: 1Ti}
    config: {ingester: {max_live_bytes: 4GiB}, storage: {cache_bytes: 2GiB}, distributor: {max_in_flight_bytes: 128MiB}}
large:
  distributor: {replicas: 6, resources: {requests: {cpu: "2", memory: 1Gi}, limits: {memory: 1Gi}}}
  frontend: {replicas: 2, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
  querier: {replicas: 8, resources: {requests: {cpu: "4", memory: 8Gi}, limits: {memory: 8Gi}}, config: {storage: {cache_bytes: 2GiB}}}
  compactor: {replicas: 11, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 1Gi}}}
  gateway: {replicas: 6, resources: {requests: {cpu: "2", memory: 1Gi}, limits: {memory: 1Gi}}}
  ingester:
    replicas: 9
    resources: {requests: {cpu: "3", memory: 4Gi}, limits: {memory: 4Gi}}
    persistence: {size: 180Gi}
    config: {ingester: {max_live_bytes: 2GiB, log: {max_bytes: 115GiB}}}
  single:
    replicas: 1
    resources: {requests: {cpu: "8", memory: 16Gi}, limits: {memory: 16Gi}}
    persistence: {size: 4Ti}
    config: {ingester: {max_live_bytes: 8GiB}, storage: {cache_bytes: 4GiB}, distributor: {max_in_flight_bytes: 256MiB}}
{{- end -}}

{{/* A component's merged settings: the pods values, the size preset and the component's own values. */}}
{{- define "clew.settings" -}}
{{- $size := get (include "clew.sizes" .root | fromYaml) .root.Values.size -}}
{{- mergeOverwrite (deepCopy .root.Values.pods) (get $size .name) (deepCopy (get .root.Values .name)) | toYaml -}}
{{- end -}}
