# Everything that Prometheus, Grafana and KEDA take.
storage: {s3: {bucket: traces, region: eu-central-1}}
config: {frontend: {query_timeout: 20s}, ruler: {alertmanager: {urls: ["http://alertmanager.monitoring:9093"]}}}
distributor: {autoscaling: {enabled: true}}
frontend: {autoscaling: {enabled: true, minReplicas: 3, maxReplicas: 5, cpu: 60, behavior: {scaleDown: {stabilizationWindowSeconds: 600}}}}
querier: {autoscaling: {enabled: true, maxReplicas: 20}}
compactor: {autoscaling: {enabled: true}}
keda: {enabled: true, prometheus: http://prometheus.monitoring:9090}
monitoring:
  serviceMonitor: {enabled: true, interval: 15s}
  rules: {enabled: true, labels: {release: prometheus}}
  dashboards: {enabled: true, annotations: {grafana_folder: Clew}}
  datasource: {enabled: true}
networkPolicy: {enabled: true, monitoring: [{namespaceSelector: {}}]}
rules:
  slo: {objectives: [{service: checkout, target: 99.99, min_calls: 1000000}]}
  text: |
    groups:
      - name: shop
        rules:
          - {alert: Errors, expr: '{ status = error } | rate() > 1', annotations: {summary: '{{ $value }}'}}
notifications:
  receivers: [{name: team, webhook: {url: "http://127.0.0.1:1/hook"}}]
  routes: [{receivers: [team]}]
remoteWrite: {targets: [{name: prometheus, endpoint: "http://prometheus.monitoring:9090/api/v1/write"}]}
